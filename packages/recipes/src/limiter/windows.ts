/** Refuses a second window for the name of a limiter: both would count the takes of the other. */
import { badOption, wholeMs } from '@conclave/runtime'
import type { LimiterOptions } from './limiter.ts'

/** An app uses at most 1,000 limiters of each kind at a time. Beyond that, the oldest name is forgotten. */
const maxNameCount = 2_000

/** The window of each limiter of one app. */
export class Windows {
  readonly #perMs = new Map<string, number>()

  /** Throws `BAD_OPTION` if the app has used the name with another window. The two kinds of limiter share no takes. */
  claim(name: string, options: LimiterOptions): void {
    const [perMs, { exact = true }] = [wholeMs(options.perMs), options]
    const id = `${String(exact)} ${name}`
    const firstMs = this.#perMs.get(id) ?? perMs
    if (firstMs !== perMs) {
      const advice = `limiter ${name} already has a window of ${String(firstMs)} ms in this app; give each window its own name`
      throw badOption('perMs', perMs, advice)
    }
    this.#perMs.set(id, perMs)
    if (this.#perMs.size > maxNameCount) this.#perMs.delete(this.#perMs.keys().next().value ?? '')
  }
}
