/** Measures several columns in one run, so that each meets the same moods of the machine. */
import { median } from './harness.ts'

/** Returns the median of each column's samples. The columns take turns, and the first three turns only warm up. */
export async function byTurns(
  turnCount: number,
  columns: readonly (() => Promise<number[]>)[],
): Promise<number[]> {
  const all = columns.map((measure) => ({ measure, samples: [] as number[] }))
  for (let turn = -3; turn < turnCount; turn += 1) {
    for (const { measure, samples } of turn % 2 === 0 ? all : all.toReversed()) {
      const measured = await measure()
      if (turn >= 0) samples.push(...measured)
    }
  }
  return all.map(({ samples }) => median(samples))
}

/** Lets each caller make one call after the other for this time, and returns the number of all calls. */
export async function callFor(
  forMs: number,
  callerCount: number,
  call: (caller: number) => Promise<unknown>,
): Promise<number> {
  const untilMs = performance.now() + forMs
  let count = 0
  const repeat = async (_: unknown, caller: number): Promise<void> => {
    for (; performance.now() < untilMs; count += 1) await call(caller)
  }
  await Promise.all(Array.from({ length: callerCount }, repeat))
  return count
}
