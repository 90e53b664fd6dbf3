/** The error of a call whose function has returned, although it may not have been the only owner. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'

/** `what` names the ownership, such as `lock invoice/7`. `result` is what the function has returned. */
export function lostError(what: string, cause: unknown, result: unknown): CoordinationError {
  const message = `${what} was lost before its function had ended, so another owner may have run at the same time: ${messageOf(cause)}; check what the function has done before you repeat it. The field result of this error has what it returned`
  return new CoordinationError('LOCK_LOST', message, { outcome: 'unknown', cause, result })
}

/** Returns the error at the end of an `await using` block whose lock was lost. */
export function lostHandleError(what: string, cause: unknown): CoordinationError {
  const message = `${what} was lost before the end of its block, so another owner may have run at the same time: ${messageOf(cause)}; check what the block has done before you repeat it`
  return new CoordinationError('LOCK_LOST', message, { outcome: 'unknown', cause })
}
