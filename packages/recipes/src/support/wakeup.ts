/** Lets a loop sleep until there is something to do. */
import { link } from './abort-signals.ts'
import type { Clock } from './clock.ts'

/** A shared abort reason. Without a reason, each abort would allocate a `DOMException` with a stack trace. */
const woken = new Error('the loop was woken')

/** An auto-reset event with a single waiter. */
export class Wakeup {
  readonly #clock: Clock
  #isDue = false
  #wake: () => void = () => undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Wakes the loop. If it is busy, its next wait ends at once. */
  readonly wake = (): void => {
    this.#isDue = true
    this.#wake()
  }

  /** Resolves after the next `wake()`, or when the clock reaches `untilMs`. */
  async wait(untilMs: number): Promise<void> {
    const timer = link()
    if (!this.#isDue) {
      await new Promise<void>((resolve, reject) => {
        this.#wake = resolve
        if (untilMs === Infinity) return
        const leftMs = Math.max(0, untilMs - this.#clock.now())
        this.#clock.sleep(leftMs, timer.signal).then(resolve, (error: unknown) => {
          // A test clock rejects when it shuts down. Pass on its error unchanged.
          // oxlint-disable-next-line typescript/prefer-promise-reject-errors
          if (!timer.aborted) reject(error)
        })
      })
    }
    timer.abort(woken)
    this.#isDue = false
  }
}
