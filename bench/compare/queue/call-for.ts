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
