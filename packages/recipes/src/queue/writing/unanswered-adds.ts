/**
 * Remembers the jobs that were stored after their `add` had rejected, until the caller repeats it. By then the job may be done,
 * and its id free. Only an add with the same id and data counts as the repeat, and only once, so that no other job is lost.
 */
import { hash } from 'node:crypto'
import type { CheckedJob } from '../arguments.ts'
import type { PlacedJob } from './changes.ts'

const limits = { ms: 600_000, count: 10_000 }

interface UnansweredAdd {
  readonly placed: PlacedJob
  readonly digest: string
  /** A local time. */
  readonly untilMs: number
}

export class UnansweredAdds {
  readonly #times: { readonly localMs: number }
  /** By id, the oldest first. */
  readonly #adds = new Map<string, UnansweredAdd>()

  constructor(times: { readonly localMs: number }) {
    this.#times = times
  }

  get isEmpty(): boolean {
    for (const [id, { untilMs }] of this.#adds) {
      if (untilMs > this.#times.localMs) return false
      this.#adds.delete(id)
    }
    return true
  }

  /** Returns the job that this one repeats, if it does. */
  find({ terms: { id }, data, replaces }: CheckedJob): PlacedJob | undefined {
    const add = id === undefined || replaces ? undefined : this.#adds.get(id)
    return add !== undefined && add.digest === digestOf(data) ? add.placed : undefined
  }

  /** Notes that the add of a job has taken effect. */
  onApplied(
    { terms: { id }, data, replaces }: CheckedJob,
    placed: PlacedJob,
    isAnswered: boolean,
  ): void {
    if (id === undefined) return
    this.forget(id)
    if (isAnswered || replaces) return
    if (this.#adds.size === limits.count) this.forget(this.#adds.keys().next().value ?? '')
    this.#adds.set(id, { placed, digest: digestOf(data), untilMs: this.#times.localMs + limits.ms })
  }

  forget(id: string): void {
    this.#adds.delete(id)
  }

  /** Call this if the jobs may have gone without having run. */
  forgetAll(): void {
    this.#adds.clear()
  }
}

function digestOf(data: Uint8Array): string {
  return hash('sha256', data, 'base64')
}
