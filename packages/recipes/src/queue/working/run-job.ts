/** Calls the worker's function for one claim, and decides how the attempt has ended. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { recordedError, type RecordedError } from '../../jobs/runs/run-record.ts'
import { asNotice } from '../../support/application-callbacks.ts'
import { Binding } from '../../support/calls/binding.ts'
import { packValue } from '../../support/encoding/message-pack.ts'
import { isRevoked } from '../../support/error-codes.ts'
import { attempt, type Ending } from '../../support/ownership/attempt.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { destinationOf, type WorkerRules } from '../arguments.ts'
import { attemptOf, idOf } from '../format/job-batch.ts'
import { backoffMsOf, isRepeatable, type End } from '../transitions.ts'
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
  /** Notes that a stop of the worker has aborted a job that may run again. */
  readonly onStopped: (claim: Claim) => void
}

const done: End = { type: 'done' }

/** Names a claim in reports, such as `job order-7 of queue mails`. */
export function nameOf(claim: Pick<Claim, 'job' | 'place'>, what: string): string {
  return `${claim.job.hook === undefined ? '' : 'onFailed of '}job ${idOf(claim)} of ${what}`
}

/** Runs a claimed job, or its hook. Never rejects. */
export async function runJob(claim: Claim, context: RunContext): Promise<End> {
  const { state, rules, supervisor } = context
  const { session, stopping } = claim.workerSession
  const name = nameOf(claim, state.what)
  const signal = (claim.signal = claim.workerSession.newSignal())
  if (signal.aborted) return { type: 'returned' }
  const binding = (claim.binding = new Binding(name, { session, signal }))
  let isReported = false
  const onError = (error: unknown): void => {
    isReported = true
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
    isRepeatable: isRepeatable(claim.rules),
    onError,
  } as const
  let hasAborted = false
  let couldStopEarly: boolean | undefined
  let completion = done
  signal.onRelease(() => {
    hasAborted = signal.wasAborted
    if (hasAborted && signal.why === 'stopped' && invocation.isRepeatable) context.onStopped(claim)
  })
  const ending = await attempt(supervisor, invocation, async () => {
    const { hook, error } = claim.job
    const job = new RunningJob(claim, signal, context)
    const returned =
      hook === undefined ? context.fn(job) : rules.onFailed?.(job, error as RecordedError)
    const value: unknown =
      typeof (returned as PromiseLike<unknown> | undefined)?.then === 'function'
        ? await returned
        : returned
    if (value instanceof Fatal || value instanceof Later) throw value
    completion = completionOf(claim, hook === undefined ? value : undefined, context)
    // A function that has blocked the event loop returns before its signal has had a chance to abort.
    couldStopEarly = (hasAborted && signal.isExposed) || binding.hasRefused
  })
  if (rules.abandonAfterMs === undefined) binding.endAfterWrites()
  signal.release()
  if (ending.writes !== undefined) await ending.writes
  if (ending.state === 'done' || (ending.abort === 'lost' && couldStopEarly === false))
    return completion
  const end = endOf(ending, claim, context)
  // The worker reports the crash that fails the job.
  if (
    end.type === 'interrupted' &&
    claim.job.isLast !== true &&
    !isRevoked(signal) &&
    !(isReported as boolean)
  )
    onError(
      asNotice(
        new CoordinationError(
          'ABORTED',
          `${end.error.message}; it runs again, and this counts as a crash. If it blocks the event loop, move that work to a thread`,
          { cause: signal.reason },
        ),
      ),
    )
  return end
}

/** Encodes the result at once, because the function may reuse the value for its next job. */
function completionOf({ job }: Claim, value: unknown, { state }: RunContext): End {
  const { keep } = state.settings.value
  const keepMs = keep === false ? undefined : keep.ms
  // A call of `run` can still join a job that has an id.
  const mayBeRead = (job.keepMs ?? keepMs ?? job.isAwaited ?? job.id) !== undefined
  if (!mayBeRead) return done
  if (value === undefined) return { type: 'done', keepMs }
  try {
    const to = destinationOf(`the result of a job of ${state.what}`, state.host.sessions)
    return { type: 'done', keepMs, result: packValue(value, to) }
  } catch (error) {
    return { type: 'done', keepMs, error: storedError(error) }
  }
}

/** Returns the end of an attempt that is not done. */
function endOf(
  ending: Exclude<Ending<unknown>, { readonly state: 'done' }>,
  { job, rules, signal }: Claim,
  { state }: RunContext,
): End {
  const { error: thrown } = ending
  const nowMs = Math.ceil(state.clock.latestMs)
  if (thrown instanceof Later) return { type: 'postponed', dueMs: nowMs + thrown.ms }
  if (thrown instanceof Fatal) return { type: 'failed', error: storedError(thrown.cause) }
  if (ending.state === 'interrupted') {
    if (ending.abort === 'stopped' && isRepeatable(rules)) return { type: 'released' }
    const message = `the job was interrupted: ${messageOf(signal?.reason ?? thrown)}`
    return { type: 'interrupted', error: storedError(new CoordinationError('ABORTED', message)) }
  }
  const error = storedError(thrown)
  if (attemptOf(job) >= rules.attempts) return { type: 'failed', error }
  const fraction = state.host.sessions.entropy.fraction()
  return { type: 'failed', error, retryMs: nowMs + backoffMsOf(attemptOf(job), rules, fraction) }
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
