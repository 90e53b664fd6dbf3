/** Counts consecutive callback failures per partition, so that an unhealthy process can give up its partitions. */
import type { Clock } from '../support/clock.ts'
import type { Problem } from '../support/problem.ts'
import type { RunResult } from './partition-run.ts'

/** A restarted callback counts as recovered once it has run this long without failing. */
const recoveredMs = 60_000
/** After this many consecutive failures, a partition counts as persistently failing. */
const persistentCount = 3

interface Failure {
  /** The number of failures in a row. */
  readonly count: number
  readonly error: unknown
  /** When the function began again; `undefined` while it does not run. */
  readonly retriedMs?: number
}

/** Needs no size limit: there is at most one entry per configured partition. */
export class Failures {
  readonly #clock: Clock
  readonly #entries = new Map<string, Failure>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The error of a function that has not recovered. */
  get problem(): Problem | undefined {
    const failure = [...this.#entries.values()].find((one) => this.#countOf(one) > 0)
    return failure && { type: 'failing', error: failure.error }
  }

  onBegun(partition: string): void {
    const failure = this.#entries.get(partition)
    if (failure === undefined) return
    this.#entries.set(partition, { ...failure, retriedMs: this.#clock.now() })
  }

  onEnded(partition: string, { failure }: RunResult): void {
    const count = this.#countOf(this.#entries.get(partition)) + 1
    if (failure === undefined) this.#entries.delete(partition)
    else this.#entries.set(partition, { count, error: failure.error })
  }

  /** Forgets all partitions except these. */
  keep(partitions: readonly string[]): void {
    const kept = new Set(partitions)
    for (const partition of this.#entries.keys()) {
      if (!kept.has(partition)) this.#entries.delete(partition)
    }
  }

  /** Returns true if there are partitions, and each of them keeps failing. */
  keepFailing(partitions: readonly string[]): boolean {
    const keepsFailing = (one: string): boolean =>
      this.#countOf(this.#entries.get(one)) >= persistentCount
    return partitions.length > 0 && partitions.every(keepsFailing)
  }

  #countOf(failure: Failure | undefined): number {
    if (failure === undefined) return 0
    const { count, retriedMs = Infinity } = failure
    return this.#clock.now() - retriedMs >= recoveredMs ? 0 : count
  }
}
