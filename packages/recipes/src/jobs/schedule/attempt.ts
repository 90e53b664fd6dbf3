/** One call of a job's function: its time limit, and what the record says about it afterwards. */
import { CoordinationError } from '@conclave/core'
import { onAbort } from '@conclave/runtime'
import { follow } from '../../support/abort-signals.ts'
import type { Clock } from '../../support/clock.ts'
import { isCausedBy } from '../../support/error-codes.ts'
import type { Owner } from '../../support/owner.ts'
import { recordedError, type StoredRun } from '../runs/run-record.ts'
import type { Run } from '../runs/run-znode.ts'
import type { RunRules } from './run-rules.ts'

/** What the function of a job gets: the proof that it owns this run, and the time that it runs for. */
export interface JobRun extends Owner {
  /**
   * The scheduled time, or that of the call of `runNow()`. It is the same in all attempts. The function begins after it,
   * and its member's clock can differ.
   */
  readonly plannedAt: Date
  /** The number of this attempt, from 1. */
  readonly attempt: number
  /** True if `runNow()` has asked for this run. */
  readonly isManual: boolean
}

/** The function of a job. */
export type JobFunction = (run: JobRun) => unknown

/** What an attempt needs. */
export interface AttemptContext {
  readonly path: string
  readonly rules: RunRules
  readonly clock: Clock
  /** Aborts when the job is stopped. */
  readonly stopping: AbortSignal
  /** Receives each error with the record at that time. Never throws. */
  readonly onFailure: (error: unknown, stored: StoredRun) => void
}

/** Calls the function, and waits until it has settled or is abandoned. Returns the record for the end of the run. */
export async function attempt(
  fn: JobFunction,
  { ownership, stored }: Run,
  { path, rules, clock, stopping, onFailure }: AttemptContext,
): Promise<StoredRun> {
  const { signal, token, proof } = ownership
  const over = follow()
  const after = (ms: number | undefined, then: () => void): void => {
    if (ms === undefined || over.aborted) return
    clock.sleep(ms, over.signal).then(
      () => over.aborted || then(),
      () => undefined,
    )
  }
  const release = onAbort(stopping, () => {
    const message = `the job at ${path} was stopped`
    ownership.end(new CoordinationError('ABORTED', message, { cause: stopping.reason }))
  })
  let timeout: CoordinationError | undefined
  after(rules.maxRunMs, () => {
    if (signal.aborted) return
    const message = `the run of the job at ${path} has lasted ${String(rules.maxRunMs)} ms (maxRunMs), so its signal aborted; make it faster, or raise that`
    timeout = new CoordinationError('TIMEOUT', message, { path })
    ownership.end(timeout)
    onFailure(timeout, stored)
  })
  const abandoned = new Promise<never>((_, reject) => {
    const abandon = (): void => reject(abandonedError(path, rules, signal))
    onAbort(signal, () => after(rules.abandonAfterMs, abandon))
  })
  const { plannedMs = 0, requestedMs, attempt = 1 } = stored
  const plannedAt = new Date(requestedMs ?? plannedMs)
  const run = { signal, token, proof, plannedAt, attempt, isManual: requestedMs !== undefined }
  try {
    await Promise.race([fn(run), abandoned])
    return { ...stored, endedMs: clock.now(), state: 'done' }
  } catch (error) {
    const isExpected = isCausedBy(signal, error)
    const ended = { ...stored, endedMs: clock.now() }
    const last: StoredRun =
      signal.aborted && timeout === undefined
        ? { ...ended, state: 'interrupted' }
        : { ...ended, state: 'failed', error: recordedError(isExpected ? timeout : error) }
    // The end of a function because of its signal is no news. Other errors matter: this time may never run again.
    if (!isExpected) onFailure(error, last)
    return last
  } finally {
    release()
    over.abort(undefined)
  }
}

function abandonedError(path: string, rules: RunRules, signal: AbortSignal): CoordinationError {
  const message = `the run of the job at ${path} was abandoned: its function still runs ${String(rules.abandonAfterMs)} ms (abandonAfterMs) after its signal aborted; let it end when that happens`
  // The reason is not the cause: `isCausedBy` would take this for the usual end.
  const reason = recordedError(signal.reason).message
  return new CoordinationError('TIMEOUT', `${message} (${reason})`, { path })
}
