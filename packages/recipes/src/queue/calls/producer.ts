/** Implements the calls of a queue that add jobs. */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf, showType } from '@conclave/core/internal'
import {
  badSecretOption,
  callKeys,
  checkCallOptions,
  isOwner,
  isRecord,
  refuseUnknownKeys,
  withCaller,
} from '@conclave/runtime'
import { orAborted } from '../../support/abort-signals.ts'
import { asPendingWrite, housekeeping } from '../../support/calls/binding.ts'
import { remainingLimits } from '../../support/calls/deadline.ts'
import type { Destination } from '../../support/encoding/plain-data.ts'
import { codeOf } from '../../support/error-codes.ts'
import { checkJob, destinationOf, jobKeys, type CheckedJob } from '../arguments.ts'
import { refuseBullMqOptions, refuseJobName } from '../bullmq-habits.ts'
import { inSendSpan } from '../traces.ts'
import type {
  AddAllError,
  AddCall,
  AddedJob,
  AddOptions,
  InsertedJob,
  NewJob,
  SqlTransaction,
} from '../types.ts'
import { releaseResult, type PlacedJob } from '../writing/changes.ts'
import { nextPartOf } from '../writing/writer.ts'
import type { QueueLink } from './queue-link.ts'
import { readIn } from './read-in.ts'
import { resultOf } from './result.ts'

const runKeys = [...jobKeys, ...callKeys]
const addKeys = [...runKeys, 'tx']
const addAllKeys = [...callKeys, 'tx']
const newJobKeys = ['data', ...jobKeys]
const noOptions: AddOptions = {}
/** From this size on, a result that `run` has returned is worth a write that deletes it at once. */
const largeResultBytes = 8_192

export class Producer {
  readonly #link: QueueLink
  readonly #what: string
  readonly #adding: string
  readonly #destination: Destination

  constructor(link: QueueLink) {
    this.#link = link
    this.#what = link.state.what
    this.#adding = `add() of ${this.#what}`
    this.#destination = destinationOf(`the data for ${this.#what}`)
  }

  async add(
    data: unknown,
    options?: AddOptions,
    surplus?: unknown,
  ): Promise<AddedJob | InsertedJob> {
    refuseJobName(this.#adding, [data, options, surplus], addKeys)
    const job = this.#check(this.#adding, data, options, addKeys)
    if (options?.tx !== undefined)
      return (await this.#insert(this.#adding, options.tx, [job], options))[0] as InsertedJob
    const { id, isNew } = await this.#addOne(this.#adding, job, options)
    return { id, isNew }
  }

  addAll(jobs: readonly NewJob[], call: AddCall | undefined): Promise<AddedJob[] | InsertedJob[]> {
    if (call?.tx !== undefined) return this.#insertAll(call.tx, jobs, call)
    const { pendingWrites } = this.#link.state.host.sessions
    return asPendingWrite(pendingWrites, () => this.#addInParts(jobs, call))
  }

  async run(data: unknown, options: AddOptions | undefined): Promise<unknown> {
    const [link, what] = [this.#link, `run() of ${this.#what}`]
    const { sessions } = link.state.host
    if (options?.tx !== undefined) {
      const advice = 'run() would wait for a job that starts only after the commit; call add()'
      throw badSecretOption('tx', options.tx, advice)
    }
    const job = this.#check(what, data, options, runKeys)
    const terms = { ...job.terms, isAwaited: true } as const
    const call = { signal: options?.signal, timeoutMs: options?.timeoutMs }
    const limits = remainingLimits(call, sessions.clock)
    const added = await this.#addOne(what, { ...job, terms }, call)
    const onRead = (bytes: number): void => {
      // Several calls can wait for a job that has an id.
      if (bytes < largeResultBytes || terms.id !== undefined) return
      // If this fails, the result stays for its minute.
      housekeeping(async () => link.submit(what, releaseResult(added.place), undefined)).catch(
        () => undefined,
      )
    }
    return sessions.during(what, limits(), (signal) => {
      const result = readIn(link, signal, (reading) => resultOf(reading, this.#what, added, onRead))
      return orAborted(result, signal).catch((error: unknown) => {
        if (!signal.aborted) throw error
        const cause: unknown = signal.reason
        const why =
          codeOf(cause) === 'TIMEOUT'
            ? `after ${String(call.timeoutMs)} ms`
            : `(${messageOf(cause)})`
        const message = `${what} has stopped waiting ${why}, but job ${added.id} is stored, and still runs: do not add it again`
        throw new CoordinationError(codeOf(cause) ?? 'ABORTED', message, {
          cause,
          outcome: 'unknown',
        })
      })
    })
  }

  #check(what: string, data: unknown, options: AddOptions | undefined, keys: string[]): CheckedJob {
    refuseBullMqOptions(options)
    checkCallOptions(options, keys)
    this.#link.checkMemory(what)
    return checkJob(data, options ?? noOptions, this.#destination, this.#link.defaultRetry)
  }

  #checkAll(what: string, jobs: readonly NewJob[]): CheckedJob[] {
    if (!Array.isArray(jobs)) {
      const message = `${what} got ${showType(jobs)}: expected an array such as [{ data }]`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    this.#link.checkMemory(what)
    return Array.from(jobs, (job: NewJob, at) => {
      try {
        if (!isRecord(job) || !('data' in job))
          throw new CoordinationError('BAD_ARGUMENT', 'it has no field data: write { data }')
        refuseBullMqOptions(job)
        refuseUnknownKeys({ ...job }, newJobKeys)
        return checkJob(job.data, job, this.#destination, this.#link.defaultRetry)
      } catch (cause) {
        const message = `${what} has added nothing, because the job at index ${at} is invalid: ${messageOf(cause)}`
        throw new CoordinationError(codeOf(cause) ?? 'BAD_ARGUMENT', message, { cause })
      }
    })
  }

  async #addInParts(jobs: readonly NewJob[], call: Call | undefined): Promise<AddedJob[]> {
    const what = `addAll() of ${this.#what}`
    const added: AddedJob[] = []
    let count = 0
    try {
      checkAddAllCall(call)
      const checked = this.#checkAll(what, jobs)
      const limits = remainingLimits(call, this.#link.state.host.sessions.clock)
      count = checked.length
      return await inSendSpan(this.#link.state.name, checked, async (traced) => {
        while (added.length < count) {
          const part = nextPartOf(traced, added.length)
          const { placed, refusal } = await this.#link.submitAdd(what, part, limits())
          for (const { id, isNew } of placed) added.push({ id, isNew })
          this.#link.noWorkerWarning.onAdded()
          if (refusal !== undefined) throw refusal
        }
        return added
      })
    } catch (error) {
      throw addAllError(error, added, count)
    }
  }

  async #insertAll(
    tx: SqlTransaction,
    jobs: readonly NewJob[],
    call: Call,
  ): Promise<InsertedJob[]> {
    const what = `addAll() of ${this.#what}`
    try {
      checkAddAllCall(call)
      return await this.#insert(what, tx, this.#checkAll(what, jobs), call)
    } catch (error) {
      throw codeOf(error) === undefined ? error : addAllError(error, [], 0)
    }
  }

  async #insert(
    what: string,
    tx: SqlTransaction,
    jobs: readonly CheckedJob[],
    { signal, timeoutMs }: Call,
  ): Promise<InsertedJob[]> {
    const { outbox } = this.#link
    if (outbox === undefined) {
      const advice =
        "it needs the transaction's PostgreSQL database as the ensemble. Set ENSEMBLE to that postgres:// URL, in development too, and pass join() those options or their peer. Without tx, the job is stored at once"
      throw badSecretOption('tx', tx, advice)
    }
    if (jobs.length === 0) return []
    const call = { what, queue: this.#link.state.name, signal, timeoutMs }
    const added = await inSendSpan(call.queue, jobs, (traced) => outbox.add(call, tx, traced))
    this.#link.noWorkerWarning.onAdded()
    return added
  }

  #addOne(what: string, job: CheckedJob, call: Call | undefined): Promise<PlacedJob> {
    return inSendSpan(this.#link.state.name, [job], async (traced) => {
      const { placed, refusal } = await withCaller(this.#link.submitAdd(what, traced, call))
      if (refusal !== undefined) throw refusal
      this.#link.noWorkerWarning.onAdded()
      return placed[0] as PlacedJob
    })
  }
}

function addAllError(error: unknown, added: readonly AddedJob[], count: number): AddAllError {
  const { outcome, limit, path } = Object(error) as Partial<CoordinationError>
  const rest = outcome === 'unknown' ? ', and perhaps some more' : ''
  const stored = `; the first ${added.length} of the ${count} jobs are stored${rest} (error.added)`
  const message = messageOf(error) + (count === 0 ? '' : stored)
  const details = {
    cause: error,
    ...(outcome && { outcome }),
    ...(limit && { limit }),
    ...(path && { path }),
  }
  const wrapped = new CoordinationError(codeOf(error) ?? 'ABORTED', message, details)
  // Not enumerable, so that logs omit it.
  return Object.defineProperty(wrapped, 'added', { value: added }) as AddAllError
}

/** Throws `BAD_OPTION`. To leave out a job's option, the usual advice, would change what the jobs do. */
function checkAddAllCall(call: unknown): void {
  if (isRecord(call) && !isOwner(call)) {
    const key = jobKeys.find((one) => call[one] !== undefined)
    if (key !== undefined)
      throw badSecretOption(key, call[key], `give it to each job, as in [{ data, ${key} }]`)
  }
  checkCallOptions(call, addAllKeys)
}
