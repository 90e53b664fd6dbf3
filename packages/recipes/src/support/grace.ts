/** The time before an app closes, in which its calls and runs may finish, and no other run of a job begins. */
import type { Clock } from './clock.ts'
import { Wakeup } from './wakeup.ts'

const lookMs = 250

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

  /** Resolves when none lasts, when `isInVain` says that the rest cannot finish, or `ms` after the first call. */
  give(ms: number, isInVain: () => boolean): Promise<void> {
    this.#over ??= this.#wait(this.#clock.now() + ms, isInVain)
    return this.#over
  }

  async #wait(untilMs: number, isInVain: () => boolean): Promise<void> {
    while (this.#runningCount > 0 && this.#clock.now() < untilMs && !isInVain()) {
      await this.#wakeup.wait(Math.min(untilMs, this.#clock.now() + lookMs))
    }
  }
}
