/** The time before an app closes, in which its calls and runs may finish, and no other run of a job begins. */
import type { Clock } from './clock.ts'
import { Wakeup } from './wakeup.ts'

export class Grace {
  readonly #clock: Clock
  readonly #wakeup: Wakeup
  #runningCount = 0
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
      if (this.hasBegun && this.#runningCount === 0) this.#wakeup.wake()
    }
  }

  /** Resolves when none lasts, or `ms` after the first call. */
  give(ms: number): Promise<void> {
    this.#over ??=
      this.#runningCount === 0 ? Promise.resolve() : this.#wakeup.wait(this.#clock.now() + ms)
    return this.#over
  }
}
