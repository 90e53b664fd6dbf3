/**
 * Remembers the jobs that were stored after their `add` had rejected, until the caller repeats it. By then the job may be done,
 * and its id free. Only an add with the same id and data counts as the repeat, and only once, so that no other job is lost.
 */
import { hash } from 'node:crypto'
import { textPropertyOf } from '@conclave/core/internal'
import type { PendingCall } from '../../support/calls/call-timeouts.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { CheckedJob } from '../arguments.ts'
import type { Change } from './change.ts'
import { addJobs, type Admitted, type FindRepeated, type PlacedJob } from './changes.ts'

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

  /** Returns true if one of the ids is that of such a job. */
  hasAny(ids: readonly string[] = []): boolean {
    return ids.some((id) => this.#adds.has(id))
  }

  /** Returns the change for a call that adds jobs. */
  changeFor(jobs: readonly CheckedJob[]): Change<Admitted> {
    const onStored = ({ placed }: Admitted, call: PendingCall<unknown>): void => {
      if (this.isEmpty && !call.isSettled) return
      for (const [at, job] of placed.entries())
        this.#note(jobs[at] as CheckedJob, job, !call.isSettled)
      // A caller that has cancelled does not repeat its add, so the next one with that id is a new job.
      call.promise.catch((error: unknown) => {
        if (isCancellation(error)) for (const { id } of placed) this.forget(id)
      })
    }
    return { ...addJobs(jobs, this.#repeated), onStored }
  }

  readonly #repeated: FindRepeated = ({ terms: { id }, data, replaces }) => {
    const add = id === undefined || replaces ? undefined : this.#adds.get(id)
    return add !== undefined && add.digest === digestOf(data) ? add.placed : undefined
  }

  #note(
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

/** Returns true if a signal has aborted the call, other than one of `AbortSignal.timeout()`. */
function isCancellation(error: unknown): boolean {
  if (codeOf(error) !== 'ABORTED') return false
  return textPropertyOf((error as Error).cause, 'name') !== 'TimeoutError'
}
