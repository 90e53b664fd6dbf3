/** Real time for programs that watch other processes: a clock, and waiting with a deadline. */

/** Returns a time that can be compared between the processes of one machine. */
export function nowMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

/**
 * Polls until the condition holds. Fails after the deadline, and names what it waited
 * for.
 */
export async function until(
  what: string,
  holds: () => Promise<boolean> | boolean,
  deadlineMs = 60_000,
): Promise<void> {
  const end = nowMs() + deadlineMs
  while (!(await holds())) {
    if (nowMs() > end) throw new Error(`not true after ${deadlineMs / 1_000} s: ${what}`)
    await sleep(20)
  }
}
