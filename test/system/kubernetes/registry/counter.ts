/** Runs in each pod, beside the job of service.mjs: increments a counter under a lock, and prints each turn for judge.ts. */
import type { App } from 'conclave/recipes'
import { sleep } from '../../../support/processes/waiting.ts'

/** One ownership of the lock. */
export interface Turn {
  readonly token: string
  readonly fromMs: number
  /** When the callback ended or its signal aborted, whichever came first. */
  readonly toMs: number
  /** The value that was written, if the write was acknowledged. */
  readonly count: number | undefined
}

/** On a busy machine, a change of leader can outlast the default. That shows as a pause. */
const timeoutMs = 30_000

/** All pods share this machine's monotonic clock. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

export async function keepCounting(app: App): Promise<void> {
  const isStopping = (): boolean => app.shutdownSignal.aborted
  const counts = app.map<number>('counts')
  const increment = async (signal: AbortSignal): Promise<number> => {
    // Not atomic, so that two owners would write the same value.
    const count = ((await counts.get('turns', { signal, timeoutMs })) ?? 0) + 1
    await sleep(100)
    await counts.set('turns', count, { signal, timeoutMs })
    return count
  }
  while (!isStopping()) {
    try {
      await app.lock('counter', async ({ token, signal }) => {
        const fromMs = nowMs()
        let lostMs: number | undefined
        let count: number | undefined
        signal.addEventListener('abort', () => (lostMs = nowMs()))
        try {
          count = await increment(signal)
        } finally {
          const turn: Turn = { token: String(token), fromMs, toMs: lostMs ?? nowMs(), count }
          console.log(`turn ${JSON.stringify(turn)}`)
        }
      })
    } catch (error) {
      if (!isStopping()) console.log(`failed call: ${String(error)}`)
      await sleep(100)
    }
  }
}
