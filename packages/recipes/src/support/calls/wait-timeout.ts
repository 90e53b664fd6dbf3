/**
 * Builds the `TIMEOUT` errors of waits. They say whether another holder or an unresponsive ensemble was the cause. They
 * name no option, because the limit may be a default.
 */
import { CoordinationError } from '@conclave/core'
import { withNote, type Clock } from '../clock.ts'
import { codeOf } from '../error-codes.ts'
import type { StorageWitness } from './storage-outage.ts'

/** The `TIMEOUT` of a wait for a lock, a leadership or `once`. */
export interface WaitTimeout extends CoordinationError {
  /** `holder`: another owner blocked the call. `quorum`: the ensemble has not answered in time. */
  readonly waitedFor: 'holder' | 'quorum'
  /** The `id` of that owner; `undefined` with `quorum`. */
  readonly holder: string | undefined
}

/** The usual reason why an ensemble does not answer. */
export const noQuorum = 'the ensemble has no quorum, or this process cannot reach it'

/** A call with a default limit waits this long for the app's first session, and its limit then begins. A first deploy takes about 15 s. */
export const maxStartMs = 30_000
export const stillStarting = 'the app is still starting, and waits for its first session'

/** A replica names the cause once its writes have paused for some seconds. */
const seeLogs =
  "If this lasts, the replicas' logs say why, in CONCLAVE_PAUSED or CONCLAVE_BACKUP_FAILED"

/** The call that has waited. */
export interface Wait {
  readonly what: string
  readonly timeoutMs: number | undefined
  readonly path: string
  readonly clock: Clock
}

/** Says why a call has got no answer. `reason` applies unless the storage is known to fail. */
export function explainSilence(
  { storageTrouble, isStarting = false }: StorageWitness,
  outcome: CoordinationError['outcome'],
  reason = isStarting
    ? stillStarting
    : `${noQuorum}, or it is overloaded, or its shared storage is down`,
): string {
  if (isStarting)
    return `${reason}; await app.ready() first, or try again later. If this lasts, onWait or the warning CONCLAVE_WAITING says why`
  if (storageTrouble === undefined) return `${reason}; try again later. ${seeLogs}`
  const result = outcome === 'unknown' ? 'The call may still take effect' : 'The call had no effect'
  return `the service waits for its shared storage, and continues when that is back. ${result}. The service ${storageTrouble.cause}`
}

/** When a call has given up: after a limit in ms, at once for 0, or `early`, after a moment that no option has set. */
export type Waited = number | 'early'

/** Says how a call has ended without an answer. */
export function gaveUp(what: string, ms: Waited | undefined): string {
  if (ms === 'early') return `${what} gave up early, because an answer is unlikely now`
  return ms === 0
    ? `${what} was refused`
    : `${what} got no answer within ${String(ms)} ms and gave up`
}

/** Returns the error for a wait behind `holder`. `ownId` is that of the caller, if a former session of it could be the holder. */
export function heldError(
  { what, timeoutMs, path, clock }: Wait,
  holder: string,
  outcome: CoordinationError['outcome'] = 'not-applied',
  ownId?: string,
): WaitTimeout {
  const own =
    holder === ownId
      ? ', which is this process: another of its calls, or a session that it has lost, until that expires'
      : ''
  const message = `${what} was cancelled after ${String(timeoutMs)} ms: ${holder} has it${own}; try again, or wait longer`
  const error = new CoordinationError('TIMEOUT', withNote(clock, message), { path, outcome })
  return Object.assign(error, { waitedFor: 'holder', holder } as const)
}

/** Returns the error for a wait without an answer. With the outcome `unknown`, the call may have left a znode. */
export function silenceError(
  { what, timeoutMs, path, clock }: Wait,
  details: Pick<CoordinationError, 'outcome' | 'cause'>,
  witness: StorageWitness,
  reason?: string,
): WaitTimeout {
  const rest =
    details.outcome === 'unknown'
      ? '. Until the ensemble answers, this call may still block others'
      : ''
  const message = `${gaveUp(what, timeoutMs)}: ${explainSilence(witness, details.outcome, reason)}${rest}`
  const error = new CoordinationError('TIMEOUT', withNote(clock, message), { ...details, path })
  return Object.assign(error, { waitedFor: 'quorum', holder: undefined } as const)
}

/** Rethrows the error, and turns a plain `TIMEOUT` into a `WaitTimeout`. Pass it to `catch` of a write. */
export function asWaitTimeout(error: unknown): never {
  if (codeOf(error) !== 'TIMEOUT' || isWaitTimeout(error)) throw error
  throw Object.assign(error as CoordinationError, { waitedFor: 'quorum', holder: undefined })
}

/** Returns true for the error of a wait that has timed out. Its `waitedFor` says why. */
export function isWaitTimeout(error: unknown): error is WaitTimeout {
  return codeOf(error) === 'TIMEOUT' && 'waitedFor' in (error as object)
}
