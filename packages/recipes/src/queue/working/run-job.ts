/** Calls the worker's function for one claim, and decides how the attempt has ended. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { recordedError, type RecordedError } from '../../jobs/runs/run-record.ts'
import type { LinkedSignal } from '../../support/abort-signals.ts'
import { Binding } from '../../support/calls/binding.ts'
import { isRevoked } from '../../support/error-codes.ts'
import { attempt, type Ending } from '../../support/ownership/attempt.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import type { WorkerRules } from '../arguments.ts'
import { formatPlace } from '../format/layout.ts'
import { backoffMsOf, type End } from '../transitions.ts'
import type { QueueJob } from '../types.ts'
import type { Claim } from './claims.ts'
import { Fatal, Later, RunningJob, type JobHost } from './running-job.ts'

/** An error is stored in its batch, which each claim and end of 31 other jobs writes again. */
const maxErrorBytes = 2_048

/** What the attempts of a worker share. */
export interface RunContext extends JobHost {
  readonly rules: WorkerRules
  readonly fn: (job: QueueJob) => unknown
  readonly supervisor: Supervisor
}

export function idOf({ job, place }: Pick<Claim, 'job' | 'place'>): string {
  return job.id ?? formatPlace(place)
}

/** Runs a claimed job. Never rejects. */
export async function runJob(claim: Claim, context: RunContext): Promise<End> {
  const { state, rules, supervisor } = context
  const { session, stopping } = claim.workerSession
  const id = idOf(claim)
  const name = `job ${id} of ${state.what}`
  const signal = (claim.signal = claim.workerSession.newSignal())
  if (signal.aborted) return { type: 'released' }
  const binding = (claim.binding = new Binding(name, { session, signal }))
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
    claim.value = await context.fn(new RunningJob(id, claim, signal, context))
    if (claim.value instanceof Fatal || claim.value instanceof Later) throw claim.value
    // A function that has blocked the event loop returns before its signal has had a chance to abort.
    couldStopEarly = (hasAborted && signal.isExposed) || binding.hasRefused
  })
  if (rules.abandonAfterMs === undefined) binding.endAfterWrites()
  signal.release()
  if (ending.writes !== undefined) await ending.writes
  const isLateEnd = ending.abort === 'lost' && couldStopEarly === false
  return ending.state === 'done' || isLateEnd ? { type: 'done' } : endOf(ending, claim, context)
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
  if (job.isLast === true)
    return {
      type: 'failed',
      error,
      isInterrupted: isInterrupted && !isRevoked(signal as LinkedSignal),
    }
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
