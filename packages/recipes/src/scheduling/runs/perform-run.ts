/** Executes one already claimed attempt of a job or a stored schedule: calls the callback, and stores the outcome. */
import { CoordinationError } from '@conclave/core'
import { attempt } from '../../support/ownership/attempt.ts'
import { SaveWait } from '../../support/calls/save-wait.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { Owner } from '../../support/ownership/owner.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { describeFailure, endedRecord, isLost, type StoredRun } from './run-record.ts'
import { uncounted, type RunRules } from './run-rules.ts'
import type { Run, RunZnode } from './run-znode.ts'

/** What the function of a job gets: the proof that it owns this run, and the run's scheduled time. */
export interface JobRun extends Owner {
  /**
   * The scheduled time, or that of the call of `runNow()`. It is the same in all attempts. The function starts after
   * this time, although the local clock may disagree.
   */
  readonly plannedAt: Date
  /** The number of this attempt, from 1. */
  readonly attempt: number
  /** True if `runNow()` has asked for this run. */
  readonly isManual: boolean
}

/** The function of a job. */
export type JobFunction = (run: JobRun) => unknown

/**
 * A member runs no jobs if its clock differs from the leader's by more than this. Otherwise a clock that is a day ahead
 * would stall a job for a day, because times before the last run are never run.
 */
const maxClockErrorMs = 30 * 60_000

/**
 * Returns an error if this machine's clock is too far ahead, or behind if `aheadMs` is negative. `subject` names the
 * job in the message, such as `the job at /a`.
 */
export function clockErrorOf(
  subject: string,
  path: string,
  aheadMs: number,
): CoordinationError | undefined {
  if (Math.abs(aheadMs) <= maxClockErrorMs) return undefined
  const seconds = String(Math.round(Math.abs(aheadMs) / 1_000))
  const message = `${subject} cannot run here: the clock of this machine is ${seconds} s ${aheadMs > 0 ? 'ahead of' : 'behind'} that of the ensemble's leader; set the clocks of both`
  return new CoordinationError('BAD_ARGUMENT', message, { path })
}

/** What an attempt needs. */
export interface RunContext {
  /** For reports, such as `schedule invoices`. */
  readonly name: string
  /** For messages, such as `the job at /shop/jobs/invoices`. */
  readonly subject: string
  readonly rules: RunRules
  readonly supervisor: Supervisor
  /** Aborts when the job is stopped. */
  readonly stopping: AbortSignal
  /** The record to restore if the callback does not start. */
  readonly before: StoredRun
  /** Receives each error of the attempt. Never throws. */
  readonly onFailure: (error: unknown) => void
  /** Receives the record of the attempt before it is stored. */
  readonly onEnded: (stored: StoredRun) => void
}

/** Calls the function of a run that has begun, and ends the run. Returns an error if this machine's clock is wrong. */
export async function performRun(
  znode: RunZnode,
  run: Run,
  fn: JobFunction,
  context: RunContext,
): Promise<CoordinationError | undefined> {
  const { name, subject, rules, supervisor, stopping, onFailure } = context
  const { ownership, stored } = run
  const { startedMs = 0, plannedMs = 0, requestedMs, attempt: number = 1 } = stored
  const wrongClock = clockErrorOf(subject, znode.path, startedMs - run.leaderMs)
  if (wrongClock !== undefined || ownership.hasEnded || stopping.aborted) {
    // Roll back the claim, so that any member can still run this time or request.
    await znode.end(run, context.before)
    return wrongClock
  }
  if (rules.durable && !(await saveClaim(znode, run, context))) return undefined
  const reasonOf = (cause: unknown): Error =>
    new CoordinationError('ABORTED', `${subject} was stopped`, { cause })
  const { token, proof } = ownership
  const given = {
    // A getter, to detect whether the callback uses its signal. If it does not, an abort cannot have cut it short.
    get signal() {
      return ownership.signal
    },
    token,
    proof,
    plannedAt: new Date(requestedMs ?? plannedMs),
    attempt: number,
    isManual: requestedMs !== undefined,
  }
  const rerun = 'call runNow() to run it again'
  const { session } = znode
  const invocation = {
    name,
    kind: 'run',
    session,
    signal: ownership.ending,
    stopping,
    reasonOf,
    rerun,
    isRepeatable: rules.attempts > 1,
  } as const
  const ending = await attempt(
    supervisor,
    { ...invocation, limits: rules, onError: onFailure },
    () => fn(given),
  )
  let ended = endedRecord(stored, ending, supervisor.clock.now())
  // An attempt that `close()` or `stop()` has interrupted does not count toward `retry.attempts`.
  if (ending.state === 'interrupted' && ending.abort === 'stopped') ended = uncounted(ended)
  if (ending.state === 'interrupted' && ending.hasReturned) {
    // The callback returned after its signal aborted. That counts as success if the cause was the deletion of its
    // schedule, which callbacks often do themselves. Otherwise report the run, unless a retry follows.
    const isGone = codeOf(ending.error) === 'NO_NODE' && !(await znode.exists())
    if (isGone) ended = { ...ended, state: 'done' }
    else if (isLost(ended)) {
      onFailure(lossError(subject, ended, ending.error))
      ended = { ...ended, isReported: true }
    }
  }
  context.onEnded(ended)
  if (ending.writes !== undefined) await ending.writes
  await znode.end(run, ended)
  // Until its end is saved too, a crash makes the run look interrupted. Nothing needs to wait for that.
  if (rules.durable) session.saved({ signal: stopping }).catch(() => undefined)
  return undefined
}

/** Waits until the bucket has the claim. Rolls it back and returns false if the run may no longer start. */
async function saveClaim(
  znode: RunZnode,
  run: Run,
  { name, supervisor, stopping, before }: RunContext,
): Promise<boolean> {
  const { ownership, stored } = run
  const isOver = (): boolean => ownership.hasEnded || stopping.aborted
  const failure = await new SaveWait(name, supervisor)
    .in(znode.session, [ownership.ending, stopping])
    .then(
      () => undefined,
      (error: unknown) => (isOver() ? undefined : { error }),
    )
  if (failure === undefined && !isOver()) return true
  // Retries and manual runs keep `plannedMs`, and are never too late.
  const { plannedMs } = stored
  const isScheduled = plannedMs !== undefined && plannedMs !== before.plannedMs
  await znode.end(run, isScheduled ? { ...before, owedMs: plannedMs } : before)
  if (failure !== undefined) throw failure.error
  return false
}

/** Returns the error for a run that was interrupted, and that no attempt follows. */
export function lossError(subject: string, stored: StoredRun, cause?: unknown): CoordinationError {
  const plannedAt = new Date(stored.requestedMs ?? stored.plannedMs ?? 0).toISOString()
  const message = `${subject} ${describeFailure(stored)}: its work for ${plannedAt} may be incomplete, because that process has died, lost its session or shut down; call runNow() or set retry, and give a shutdown a longer graceMs`
  return new CoordinationError('ABORTED', message, { cause, outcome: 'unknown' })
}
