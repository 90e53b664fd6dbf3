/** What each process of the line `backlog` does, whichever system it uses: adds due jobs, and then runs them. */
import { answerRequests } from '../../../test/support/processes/ipc.ts'

/** The default of `app.schedules`. */
export const concurrency = 10
const addingCount = 32

/** One queue, or the stored schedules of one function. */
export interface Backlog {
  add(key: string): Promise<unknown>
  /** Begins to run empty jobs. */
  work(onDone: (key: string) => void): void
  close(): Promise<unknown>
}

/** `isRemoving`: a finished job is deleted. Otherwise its record stays. */
export type OpenBacklog = (name: string, isRemoving: boolean) => Backlog

export type BacklogRequest<Options = never> =
  | { readonly type: 'connect'; readonly options: Options }
  | {
      readonly type: 'add'
      readonly name: string
      readonly isRemoving: boolean
      readonly count: number
    }
  /** `count` answers with the number of finished jobs, and `close` with their keys. */
  | { readonly type: 'work' | 'count' | 'close' }

export function serveBacklog(connect: (options: never) => Promise<OpenBacklog>): void {
  let open: OpenBacklog | undefined
  let backlog: Backlog | undefined
  const done: string[] = []
  answerRequests(async (request: BacklogRequest): Promise<unknown> => {
    switch (request.type) {
      case 'connect':
        open = await connect(request.options)
        return 'ready'
      case 'add': {
        backlog = open?.(request.name, request.isRemoving)
        let left = request.count
        const addRest = async (): Promise<void> => {
          while (left > 0) await backlog?.add(`job-${process.pid}-${(left -= 1)}`)
        }
        return Promise.all(Array.from({ length: addingCount }, addRest))
      }
      case 'work':
        return backlog?.work((key) => done.push(key))
      case 'count':
        return done.length
      case 'close':
        await backlog?.close()
        return done.splice(0)
    }
  })
}
