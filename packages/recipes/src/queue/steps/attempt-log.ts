/** A job's step log, as one attempt reads and extends it. */
import { CoordinationError, type Session } from '@conclave/core'
import type { Job } from '../format/job-batch.ts'
import { keyOf, logLimits, savedCountOf, type StepLog } from '../format/step-log.ts'
import { saveEntry, timeOut, type Author, type LogChange } from './changes.ts'
import type { Entry, LogCopy } from './log-copy.ts'
import type { LogSizes } from './log-sizes.ts'
import type { StepHost } from './step-host.ts'

/** What steps need of a claim. */
export interface StepClaim extends Author {
  readonly job: Job
  readonly workerSession: {
    readonly name: string
    readonly session: Session
    readonly index: { readonly logSizes: LogSizes } | undefined
  }
}

export class AttemptLog {
  /** Set until the entries of earlier attempts are read. */
  loading: Promise<void> | undefined
  readonly #host: StepHost
  readonly #claim: StepClaim
  readonly #copy: LogCopy
  /** As of the claim, or of this attempt's last write. */
  #summary: StepLog | undefined
  /** The steps, sleeps and waits that are saved or have begun. */
  #reservedCount: number
  #unsavedBytes = 0

  constructor(host: StepHost, claim: StepClaim) {
    const { log } = claim.job
    this.#host = host
    this.#claim = claim
    this.#summary = log
    this.#reservedCount = savedCountOf(log)
    this.#copy = host.takeCopy(claim.workerSession.session, log)
    if (log === undefined) return
    this.loading = this.#catchUp(log).then(() => (this.loading = undefined))
    // The call that has begun the read may fail before it awaits this.
    this.loading.catch(() => undefined)
  }

  /** The number of entries that the job's function has saved, in all attempts. */
  get savedCount(): number {
    return savedCountOf(this.#summary)
  }

  get(key: string): Entry | undefined {
    return this.#copy.get(key)
  }

  /** Returns false for a sleep that is over whatever the clock says. */
  maySleep({ index }: Entry): boolean {
    return index >= (this.#summary?.sleeps?.from ?? Infinity)
  }

  /** Returns how the wait with this digest has ended, as far as that is known. */
  outcomeOf(digest: string): 'signal' | 'timeout' | undefined {
    if (this.#summary?.signals?.includes(digest) === true) return 'signal'
    return this.#summary?.timeouts?.includes(digest) === true ? 'timeout' : undefined
  }

  /** Returns the entry of a signal that has come, perhaps during this attempt. */
  async signal(name: string): Promise<Entry> {
    await this.#catchUp(this.#summary as StepLog)
    return this.#copy.get(keyOf('signal', name)) as Entry
  }

  /** Throws `LIMIT_EXCEEDED` unless the log can take one more entry. Call this before a step runs. */
  reserveEntry(key: string): void {
    if ((this.#reservedCount += 1) <= logLimits.stepCount) return
    const message = `${key} is one too many: a job has at most ${logLimits.stepCount} steps, sleeps and waits; let it add a job that continues its work`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }

  /** Throws `LIMIT_EXCEEDED` unless the log can take this data. Call this before `save`. */
  reserveBytes(key: string, data: Uint8Array): void {
    const bytes = (this.#summary?.bytes ?? 0) + this.#unsavedBytes + data.length
    if (bytes > logLimits.bytes) {
      const message = `${key} cannot be saved: the results and signals of its job would have ${bytes} bytes, and the limit is ${logLimits.bytes}; store them elsewhere, and return references`
      throw new CoordinationError('LIMIT_EXCEEDED', message)
    }
    this.#unsavedBytes += data.length
  }

  /** `wakeMs` is the deadline of a sleep. */
  async save(key: string, data: Uint8Array, wakeMs?: number): Promise<Entry> {
    const { count } = await this.#write(key, saveEntry(this.#claim, data, wakeMs))
    this.#unsavedBytes -= data.length
    return this.#copy.add(count - 1, data)
  }

  /** Ends a wait, unless its signal has come. */
  async timeOut(key: string, digest: string): Promise<void> {
    await this.#write(key, timeOut(this.#claim, digest))
  }

  /** Leaves the entries to the job's next attempt in this worker. */
  keep(): void {
    const { session } = this.#claim.workerSession
    if (this.#summary !== undefined) this.#host.keepCopy(session, this.#summary, this.#copy)
  }

  async #write(key: string, change: LogChange): Promise<StepLog> {
    const summary = await this.#host.write(change)
    if (summary !== undefined) return (this.#summary = summary)
    const message = `${key} was not saved: the job was removed, or another attempt has taken it over`
    throw new CoordinationError('NO_NODE', message, { outcome: 'not-applied' })
  }

  #catchUp(summary: StepLog): Promise<void> {
    return this.#copy.catchUp(this.#host.owner.state, this.#claim.workerSession.session, summary)
  }
}
