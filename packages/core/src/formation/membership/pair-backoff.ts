/**
 * Keeps a process that stalls again and again from pausing the other voter of a pair each time. After it has lost its vote, it
 * waits 2 s for the next, and twice as long after each further loss. A process that has just started waits for nothing.
 */
import { pairBackoffMs } from '../support/timing.ts'

export class PairBackoff {
  #last: { readonly boot: number; readonly atMs: number; readonly waitMs: number } | null = null

  /** `boot` is the boot id of the process that has lost its vote. */
  onLoss(boot: number, nowMs: number): void {
    const { first, max, forgotten } = pairBackoffMs
    const last = this.#last
    const isRepeat = last?.boot === boot && nowMs - last.atMs < forgotten
    this.#last = { boot, atMs: nowMs, waitMs: isRepeat ? Math.min(2 * last.waitMs, max) : first }
  }

  delays(boot: number | undefined, nowMs: number): boolean {
    const last = this.#last
    return last !== null && last.boot === boot && nowMs < last.atMs + last.waitMs
  }
}
