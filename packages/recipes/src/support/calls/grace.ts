/** The time before an app closes, in which its calls and runs may finish, and no other run of a job begins. */
import type { Clock } from '../clock.ts'
import { Wakeup } from '../wakeup.ts'

/**
 * Time between two checks of the grace. Calls that only wait for a lock keep it open this long, because one may be about to get
 * its lock.
 */
const pollMs = 250

export class Grace {
  readonly #clock: Clock
  readonly #wakeup: Wakeup
  #runningCount = 0
  /** How many of those only wait for another owner. */
  #waitingCount = 0
  /** The number of times that a call or a run has ended, or has begun to wait. */
  #changeCount = 0
  #over: Promise<void> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#wakeup = new Wakeup(clock)
  }

  /** True if no run may begin any more. */
  get hasBegun(): boolean {
    return this.#over !== undefined
  }

  /** Performs a call or a run, from its first write to its last. */
  async during<T>(run: () => Promise<T>): Promise<T> {
    this.#runningCount += 1
    try {
      return await run()
    } finally {
      this.#runningCount -= 1
      this.#changeCount += 1
      if (this.hasBegun && this.#runningCount === 0) this.#wakeup.wake()
    }
  }

  /**
   * Notes that a call of `during` is blocked on another owner, until the returned function is called. A call with its own
   * `timeoutMs` has said how long it wants to wait, so it counts as running.
   */
  beginWait(timeoutMs = Infinity): () => void {
    if (timeoutMs !== Infinity) return () => undefined
    this.#waitingCount += 1
    this.#changeCount += 1
    return () => (this.#waitingCount -= 1)
  }

  /** Resolves when no call is running or all are blocked, when `cannotFinish` returns true, or at the `untilMs` of the first call. */
  give(untilMs: number, cannotFinish: () => boolean): Promise<void> {
    this.#over ??= this.#wait(untilMs, cannotFinish)
    return this.#over
  }

  async #wait(untilMs: number, cannotFinish: () => boolean): Promise<void> {
    while (this.#runningCount > 0 && this.#clock.now() < untilMs && !cannotFinish()) {
      const changeCount = this.#changeCount
      await this.#wakeup.wait(Math.min(untilMs, this.#clock.now() + pollMs))
      if (this.#waitingCount === this.#runningCount && this.#changeCount === changeCount) return
    }
  }
}
