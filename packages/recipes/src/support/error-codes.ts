/**
 * Classifies errors by their fields. `instanceof` is unreliable, because an application can load `CoordinationError`
 * twice.
 */
import type { CoordinationError, ErrorCode } from '@conclave/core'
import { textPropertyOf } from '@conclave/core/internal'
import type { Abortable, LinkedSignal } from './abort-signals.ts'

/** Returns the code of a `CoordinationError`, and `undefined` for any other error. */
export function codeOf(error: unknown): ErrorCode | undefined {
  return isCoordinationError(error) ? error.code : undefined
}

/** Returns a `catch` handler that swallows errors with this code, and rethrows all others. */
export function ignoring(code: ErrorCode): (error: unknown) => undefined {
  return (error) => {
    if (codeOf(error) !== code) throw error
  }
}

/** Returns true if the error leaves open whether the write took effect. */
export function isOutcomeUnknown(error: unknown): boolean {
  return isCoordinationError(error) && error.outcome === 'unknown'
}

/** Returns true if the leader has refused the write because the replicas' memory is full. */
export function isMemoryFull(error: unknown): boolean {
  return isCoordinationError(error) && error.limit === 'memory'
}

const endings = ['SESSION_EXPIRED', 'SESSION_CLOSED', 'PEER_CLOSED', 'PEER_FAILED']

/** Returns true if the error says that the session is over. */
export function isEnding(error: unknown): boolean {
  return endings.includes(codeOf(error) ?? '')
}

/** axios uses `CanceledError`. */
const abortNames = ['AbortError', 'CanceledError']
/** No signal aborts with one of these codes. */
const refusals = ['BAD_ARGUMENT', 'BAD_OPTION', 'LIMIT_EXCEEDED']
/** Causes can form a cycle. */
const maxCauseCount = 8

/**
 * Returns true if the error, or one of its causes, may be the abort of a signal that is not at hand. Conclave's own signals abort with
 * a `CoordinationError`. A reason of the application's is not recognized, nor is a `TimeoutError`, which mostly tells of a slow source.
 */
export function isAbort(error: unknown): boolean {
  for (let [cause, count] = [error, 0]; count <= maxCauseCount; count += 1) {
    const name = textPropertyOf(cause, 'name')
    if (name === undefined) return false
    if (abortNames.includes(name)) return true
    if (isCoordinationError(cause) && !refusals.includes(cause.code)) return true
    cause = (cause as Error).cause
  }
  return false
}

/** Returns true if the signal has aborted, and the error results from that abort. */
export function isCausedBy(signal: Abortable, error: unknown): boolean {
  return signal.aborted && isAbortFor(signal.reason, error)
}

/** Like `isCausedBy`, for a signal that has aborted with this reason. */
export function isAbortFor(reason: unknown, error: unknown): boolean {
  if (error === reason || abortNames.includes(textPropertyOf(error, 'name') ?? '')) return true
  if (!isCoordinationError(error)) return false
  // Recipes wrap the caller's abort reason in their own `ABORTED` error, so follow the chain of causes.
  const isNested = error.code === 'ABORTED' && isCoordinationError(error.cause)
  return error.cause === reason || (isNested && isAbortFor(reason, error.cause))
}

function isCoordinationError(error: unknown): error is CoordinationError {
  return textPropertyOf(error, 'name') === 'CoordinationError'
}

/** Returns true if an owner's signal has aborted because somebody has deleted its znode, as `forceRelease` does. */
export function isRevoked(signal: LinkedSignal): boolean {
  return signal.aborted && signal.why === 'lost' && codeOf(signal.reason) === 'NO_NODE'
}

/** Returns true if a write was refused for a limit or a quota, so that one that adds less might be accepted. */
export function isAboutSize(error: unknown): boolean {
  return codeOf(error) === 'LIMIT_EXCEEDED' || codeOf(error) === 'QUOTA_EXCEEDED'
}
