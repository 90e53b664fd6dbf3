/** Makes calls at a steady rate, and records how each has ended. */
import type { CoordinationError } from 'conclave'

export interface Ended<Result = unknown> {
  readonly beganMs: number
  readonly endedMs: number
  readonly result?: Result
  readonly error?: CoordinationError
}

export async function timed<Result>(call: () => Promise<Result>): Promise<Ended<Result>> {
  const beganMs = performance.now()
  const end = await call().then(
    (result) => ({ result }),
    (error: unknown) => ({ error: error as CoordinationError }),
  )
  return { ...end, beganMs, endedMs: performance.now() }
}

/** Returns a function that stops the calls, and returns all of them in their order. */
export function repeat<Result>(
  everyMs: number,
  call: (number: number) => Promise<Result>,
): () => Promise<readonly Ended<Result>[]> {
  const calls: Promise<Ended<Result>>[] = []
  const timer = setInterval(() => calls.push(timed(() => call(calls.length))), everyMs)
  return () => {
    clearInterval(timer)
    return Promise.all(calls)
  }
}

/** Returns the duration that this share of the calls has kept to, in ms. */
export function durationOf(calls: readonly Ended[], share = 1): number {
  const sorted = calls.map(({ beganMs, endedMs }) => endedMs - beganMs).sort((a, b) => a - b)
  return Math.round(sorted[Math.ceil(share * sorted.length) - 1] ?? 0)
}

export function failedOf(calls: readonly Ended[]): readonly Ended[] {
  return calls.filter(({ error }) => error !== undefined)
}
