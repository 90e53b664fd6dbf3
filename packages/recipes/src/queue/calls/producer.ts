/** Implements the calls of a queue that add jobs. */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf, showType } from '@conclave/core/internal'
import {
  callKeys,
  checkCallOptions,
  isRecord,
  refuseUnknownKeys,
  withCaller,
} from '@conclave/runtime'
import { remainingLimits } from '../../support/calls/deadline.ts'
import type { Destination } from '../../support/encoding/plain-data.ts'
import { codeOf } from '../../support/error-codes.ts'
import { orAborted } from '../../support/abort-signals.ts'
import { checkJob, destinationOf, jobKeys, type CheckedJob } from '../arguments.ts'
import { readIn } from './queue-control.ts'
import type { QueueLink } from './queue-link.ts'
import { resultOf } from './result.ts'
import type { AddAllError, AddedJob, AddOptions, NewJob } from '../types.ts'
import { refuseBullMqOptions, refuseJobName } from '../bullmq-habits.ts'
import { addJobs, releaseResult, type PlacedJob } from '../writing/changes.ts'
import { transactionLimits } from '../writing/writer.ts'
import { asPendingWrite, housekeeping } from '../../support/calls/binding.ts'

const addKeys = [...jobKeys, ...callKeys]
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
    this.#destination = destinationOf(`the data for ${this.#what}`, link.state.host.sessions)
  }

  async add(data: unknown, options?: AddOptions, surplus?: unknown): Promise<AddedJob> {
    refuseJobName(this.#adding, [data, options, surplus], addKeys)
    const job = this.#check(this.#adding, data, options)
    const { id, isNew } = await this.#addOne(this.#adding, job, options)
    return { id, isNew }
  }

  addAll(jobs: readonly NewJob[], call: Call | undefined): Promise<AddedJob[]> {
    const { pendingWrites } = this.#link.state.host.sessions
    return asPendingWrite(pendingWrites, () => this.#addInParts(jobs, call))
  }

  async run(data: unknown, options: AddOptions | undefined): Promise<unknown> {
    const [link, what] = [this.#link, `run() of ${this.#what}`]
    const { sessions } = link.state.host
    const job = this.#check(what, data, options)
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

  #check(what: string, data: unknown, options: AddOptions | undefined): CheckedJob {
    refuseBullMqOptions(options)
    checkCallOptions(options, addKeys)
    this.#link.checkMemory(what)
    return checkJob(data, options ?? noOptions, this.#destination)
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
        return checkJob(job.data, job, this.#destination)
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
      checkCallOptions(call)
      const checked = this.#checkAll(what, jobs)
      const limits = remainingLimits(call, this.#link.state.host.sessions.clock)
      for (count = checked.length; added.length < count;) {
        const change = addJobs(nextPartOf(checked, added.length))
        const { placed, refusal } = await this.#link.submit(what, change, limits())
        for (const { id, isNew } of placed) added.push({ id, isNew })
        this.#link.noWorkerWarning.onAdded()
        if (refusal !== undefined) throw refusal
      }
      return added
    } catch (error) {
      throw addAllError(error, added, count)
    }
  }

  async #addOne(what: string, job: CheckedJob, call: Call | undefined): Promise<PlacedJob> {
    const { placed, refusal } = await withCaller(this.#link.submit(what, addJobs([job]), call))
    if (refusal !== undefined) throw refusal
    this.#link.noWorkerWarning.onAdded()
    return placed[0] as PlacedJob
  }
}

/** Returns the jobs from `from` on that fit into one transaction. */
function nextPartOf(jobs: readonly CheckedJob[], from: number): CheckedJob[] {
  const part = jobs.slice(from, from + transactionLimits.jobCount)
  let bytes = 0
  const end = part.findIndex(({ data }) => (bytes += data.length) > transactionLimits.bytes)
  return end === -1 ? part : part.slice(0, Math.max(1, end))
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
