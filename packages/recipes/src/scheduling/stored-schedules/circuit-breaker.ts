/**
 * A circuit breaker for stored schedules: detects a process in which the callback fails for every schedule. Such
 * a process fails fast and always has free slots, so without a breaker it would take the backlog of the healthy ones
 * and use up the retry attempts of those schedules.
 */

/**
 * The breaker trips when this many different schedules fail in a row. One schedule with bad data says nothing about the
 * process.
 */
const tripCount = 3

export class CircuitBreaker {
  /** The number of trial runs since the breaker has tripped. */
  trialCount = 0
  /** The schedules that have failed since the last success, at most `tripCount`. */
  readonly #failed = new Set<string>()
  #failedMs = -Infinity
  #trial: { readonly path: string; readonly startedMs: number } | undefined

  /** When the breaker last opened, at a failure or at the start of a trial run; `-Infinity` if it has not tripped. */
  get openedMs(): number {
    if (this.#failed.size < tripCount) return -Infinity
    return Math.max(this.#failedMs, this.#trial?.startedMs ?? -Infinity)
  }

  onSuccess(): void {
    this.#failed.clear()
    this.trialCount = 0
  }

  onFailure(path: string, nowMs: number): void {
    if (this.#failed.size < tripCount) this.#failed.add(path)
    this.#failedMs = nowMs
  }

  /** Records the start of a trial run. A tripped breaker opens again, so that no second trial starts meanwhile. */
  onTrial(path: string, startedMs: number): void {
    this.#trial = { path, startedMs }
    if (this.#failed.size >= tripCount) this.trialCount += 1
  }

  /** Ends the trial, if `path` was its schedule. If another process took that run, the next trial can start at once. */
  onEnded(path: string): void {
    if (this.#trial?.path === path) this.#trial = undefined
  }
}
