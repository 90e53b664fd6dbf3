/** Knows which calls of a queue may be waiting for the outbox table, so that only the adds that depend on them wait too. */
import type { CheckedJob } from '../arguments.ts'

export class HeldCalls {
  /** The number of unsettled calls by their id. Adds count as `undefined`. */
  readonly #counts = new Map<string | undefined, number>()

  /** Returns true if the jobs must stay behind a call for one of their ids, or behind an earlier add that does. */
  precede(jobs: readonly CheckedJob[]): boolean {
    const counts = this.#counts
    if (counts.size === 0 || counts.has(undefined)) return counts.size > 0
    return jobs.some(({ terms }) => counts.has(terms.id))
  }

  note<T>(call: Promise<T>, id: string | undefined): Promise<T> {
    const counts = this.#counts
    counts.set(id, (counts.get(id) ?? 0) + 1)
    return call.finally(() => {
      const count = (counts.get(id) ?? 0) - 1
      if (count > 0) counts.set(id, count)
      else counts.delete(id)
    })
  }
}
