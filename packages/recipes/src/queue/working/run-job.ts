/** Calls the worker's function for one claim, and decides how the attempt has ended. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { recordedError, type RecordedError } from '../../jobs/runs/run-record.ts'
import { link, type LinkedSignal } from '../../support/abort-signals.ts'
import { Binding } from '../../support/calls/binding.ts'
import { packValue, unpackValue } from '../../support/encoding/message-pack.ts'
import { attempt, type Ending } from '../../support/ownership/attempt.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { checkLongTime, ownId, type WorkerRules } from '../arguments.ts'
import { formatPlace } from '../format/layout.ts'
import type { QueueState } from '../queue-state.ts'
import { backoffMsOf, type End } from '../transitions.ts'
import type { QueueJob } from '../types.ts'
import type { Claim } from './claims.ts'

/** An error is stored in its parcel, which each claim and end of 31 other jobs writes again. */
const maxErrorBytes = 2_048
const maxProgressBytes = 1_024

/** What the attempts of a worker share. */
export interface RunContext {
  readonly state: QueueState
  readonly rules: WorkerRules
  readonly fn: (job: QueueJob) => unknown
  readonly supervisor: Supervisor
  /** The bindings of the functions that are running. */
  readonly bindings: WeakSet<Binding>
  readonly onProgress: (claim: Claim) => void
  readonly update: (claim: Claim, data: unknown) => Promise<void>
}

/** What `job.fatal` returns. */
class Fatal extends Error {
  override readonly name = 'FatalJobError'
}

/** What `job.later` returns. */
class Later extends Error {
  override readonly name = 'PostponedJob'
  readonly ms: number

  constructor(ms: number) {
    super(`the job runs again in ${ms} ms, if its function throws this`)
    this.ms = ms
  }
}

const fatal = (cause: unknown): Error => new Fatal(messageOf(cause), { cause })
const later = (ms: number): Error => new Later(checkLongTime(ms, 'ms of later()'))

export function idOf({ job, place }: Pick<Claim, 'job' | 'place'>): string {
  return job.id ?? formatPlace(place)
}

/** Runs a claimed job. Never rejects. */
export async function runJob(claim: Claim, context: RunContext): Promise<End> {
  const { state, rules, supervisor } = context
  const { session, certain, stopping } = claim.shift
  const id = idOf(claim)
  const name = `job ${id} of ${state.what}`
  const signal = (claim.signal = link(certain))
  const binding = new Binding(name, { session, signal })
  context.bindings.add(binding)
  const onError = (error: unknown): void => {
    if (!(error instanceof Later)) supervisor.onError(causeOf(error), name)
  }
  const invocation = {
    name,
    kind: 'run',
    session,
    binding,
    signal,
    stopping,
    limits: rules,
    rerun: 'add it again',
    isRepeatable: claim.rules.attempts > 1,
    onError,
  } as const
  let hasAborted = false
  let couldStopEarly: boolean | undefined
  signal.onRelease(() => (hasAborted = true))
  const ending = await attempt(supervisor, invocation, async () => {
    claim.value = await context.fn(jobOf(id, claim, signal, context))
    // A function that has blocked the event loop returns before its signal has had a chance to abort.
    couldStopEarly = (hasAborted && signal.isExposed) || binding.hasRefused
  })
  if (rules.abandonAfterMs === undefined) binding.end()
  signal.release()
  const isLateEnd = ending.abort === 'lost' && couldStopEarly === false
  return ending.state === 'done' || isLateEnd ? { type: 'done' } : endOf(ending, claim, context)
}

function jobOf(id: string, claim: Claim, signal: LinkedSignal, context: RunContext): QueueJob {
  const { layout, what } = context.state
  const job: QueueJob & { readonly [ownId]: string } = {
    id,
    [ownId]: id,
    data: unpackValue(claim.data as Uint8Array),
    attempt: claim.job.attempts ?? 1,
    plannedAt: new Date(claim.plannedMs),
    // A getter, to detect whether the function uses its signal. If it does not, an abort cannot have cut it short.
    get signal() {
      return signal.signal
    },
    token: BigInt(claim.zxid),
    proof: { path: layout.worker(claim.shift.name), version: 0 },
    progress(value) {
      const remedy = 'report less, such as a number'
      const to = { what: `the progress of a job of ${what}`, maxBytes: maxProgressBytes, remedy }
      const text = Buffer.from(packValue(value, to)).toString('base64')
      if (claim.end !== undefined) return
      claim.progress = text
      context.onProgress(claim)
    },
    update: (data) => context.update(claim, data),
    fatal,
    later,
  }
  return job
}

/** Returns the end of an attempt that is not done. */
function endOf(
  ending: Exclude<Ending<unknown>, { readonly state: 'done' }>,
  { job, rules, signal }: Claim,
  { state }: RunContext,
): End {
  const { error: thrown } = ending
  const nowMs = Math.ceil(state.clock.latestMs)
  if (thrown instanceof Later) return { type: 'released', dueMs: nowMs + thrown.ms }
  if (thrown instanceof Fatal) return { type: 'failed', error: storedError(thrown.cause) }
  const isInterrupted = ending.state === 'interrupted'
  if (isInterrupted && ending.abort === 'stopped' && rules.attempts > 1) return { type: 'released' }
  const error = storedError(isInterrupted ? interruptionOf(signal?.reason ?? thrown) : thrown)
  if (job.isLast === true) return { type: 'failed', error }
  const fraction = state.host.sessions.entropy.fraction()
  return { type: 'failed', error, retryMs: nowMs + backoffMsOf(job.attempts ?? 1, rules, fraction) }
}

function interruptionOf(cause: unknown): CoordinationError {
  return new CoordinationError('ABORTED', `the job was interrupted: ${messageOf(cause)}`)
}

function causeOf(error: unknown): unknown {
  return error instanceof Fatal ? error.cause : error
}

/** Returns what is stored of an error. The farthest causes go first, and then the end of the message. */
export function storedError(thrown: unknown): RecordedError {
  let error = recordedError(thrown)
  while (Buffer.byteLength(JSON.stringify(error)) > maxErrorBytes) {
    const { causes = [], ...own } = error
    if (causes.length > 1) error = { ...own, causes: causes.slice(0, -1) }
    else if (causes.length === 1) error = own
    else {
      const message = own.message.slice(0, own.message.length / 2)
      error = { ...own, name: own.name.slice(0, 100), message }
    }
  }
  return error
}
