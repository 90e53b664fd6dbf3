/** The process of one phase of bucket.bench.ts: opens a standalone peer, fills it, rewrites its values, and closes it. */
import { randomBytes } from 'node:crypto'
import { open } from 'conclave'
import { answerRequests } from '../test/support/processes/ipc.ts'
import { runLoad } from './load.ts'

export interface Phase {
  readonly dir: string
  readonly backup?: string
  readonly dataMib: number
  readonly seconds: number
}

export interface PhaseFigures {
  readonly readySeconds: number
  readonly perSecond: number
  readonly closeSeconds: number
}

const callers = 64
/** Hex digits, which compress to about half, as JSON does. */
const text = Buffer.from(randomBytes(2 ** 20).toString('hex'))
const valueAt = (index: number): Buffer => text.subarray((index % 2_000) * 1_024).subarray(0, 1_024)

answerRequests(async ({ dataMib, seconds, ...options }: Phase): Promise<PhaseFigures> => {
  const openedMs = performance.now()
  const peer = await open({ id: 1, ensemble: 'standalone', ...options })
  const session = await peer.session()
  const readySeconds = (performance.now() - openedMs) / 1_000
  const count = dataMib * 1_024
  let next = 0
  const fill = async (): Promise<void> => {
    while (next < count) await session.create(`/${next}`, valueAt(next++))
  }
  await Promise.all(Array.from({ length: callers }, fill))
  const load = await runLoad(callers, seconds, () =>
    session.set(`/${next % count}`, valueAt(next++)),
  )
  const closingMs = performance.now()
  await peer.close()
  return {
    readySeconds,
    perSecond: load.operations / load.seconds,
    closeSeconds: (performance.now() - closingMs) / 1_000,
  }
})
