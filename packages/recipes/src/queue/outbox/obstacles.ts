/** Remembers what keeps rows in the table, for `health()`, and reports what lasts. */
import { localMsOf, type Clock } from '../../support/clock.ts'

/** A lost connection or a short burst needs no report. */
export const patienceMs = 2_000

interface Obstacle {
  readonly sinceMs: number
  error: unknown
  isReported: boolean
}

export class Obstacles {
  readonly #clock: Clock
  readonly #onError: (error: unknown, work: string) => void
  /** By the name of the work. There is at most one for each queue that has rows. */
  readonly #obstacles = new Map<string, Obstacle>()

  constructor(clock: Clock, onError: (error: unknown, work: string) => void) {
    this.#clock = clock
    this.#onError = onError
  }

  get current(): { readonly name: string; readonly error: unknown }[] {
    return Array.from(this.#obstacles, ([name, { error }]) => ({ name, error }))
  }

  isReported(name: string): boolean {
    return this.#obstacles.get(name)?.isReported === true
  }

  /** Notes the error of the work's latest attempt; `undefined` if that has succeeded. */
  note(name: string, error: unknown): void {
    if (error === undefined) {
      this.#obstacles.delete(name)
      return
    }
    const nowMs = localMsOf(this.#clock)
    const obstacle = this.#obstacles.getOrInsert(name, { sinceMs: nowMs, error, isReported: false })
    obstacle.error = error
    if (obstacle.isReported || nowMs < obstacle.sinceMs + patienceMs) return
    obstacle.isReported = true
    this.#onError(error, name)
  }

  /** Forgets the obstacles of all other work. */
  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#obstacles.keys()) if (!names.has(name)) this.#obstacles.delete(name)
  }
}
