/** What each process of the lines `fan-out-…` does, whichever system it uses. */
import { answerRequests } from '../../../test/support/processes/ipc.ts'

/** The fan-outs of one round, in one process. */
interface FanOuts {
  /** Adds a parent with so many children, and returns its result. */
  run(count: number): Promise<number>
  close(): Promise<unknown>
}

export type FanOutRequest =
  /** Starts the workers of two new queues, for the parents and for the children. */
  | { readonly type: 'open'; readonly name: string; readonly slots: number }
  | { readonly type: 'fan-out'; readonly count: number }
  | { readonly type: 'close' }

type Open = (name: string, slots: number) => Promise<FanOuts>

export function serveFanOuts(connect: (options: never) => Promise<Open>): void {
  let open: Open
  let fanOuts: FanOuts
  answerRequests(async (request: FanOutRequest | { type: 'connect'; options: never }) => {
    switch (request.type) {
      case 'connect':
        open = await connect(request.options)
        return 'ready'
      case 'open':
        fanOuts = await open(request.name, request.slots)
        return 'open'
      case 'fan-out':
        return fanOuts.run(request.count)
      case 'close':
        await fanOuts.close()
        return 'closed'
    }
  })
}
