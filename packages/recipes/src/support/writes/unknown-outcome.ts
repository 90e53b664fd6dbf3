/** Ends the wait for a write that an abort cannot take back. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { orAborted, type Abortable } from '../abort-signals.ts'
import { codeOf } from '../error-codes.ts'

/**
 * Like `orAborted`, for a task that may have sent a write: the error of an abort has the outcome `unknown`. `what` is
 * for its message, such as `setting /a`.
 */
export async function orUnknown<T>(
  what: string,
  writing: Promise<T>,
  signal: Abortable,
): Promise<T> {
  try {
    return await orAborted(writing, signal)
  } catch (error) {
    if (!signal.aborted) throw error
    const cause: unknown = signal.reason
    const why =
      codeOf(cause) === 'TIMEOUT' ? ', because the ensemble has not confirmed it in time' : ''
    const message = `${what} may or may not take effect${why}: ${messageOf(cause)}`
    throw new CoordinationError(codeOf(cause) ?? 'ABORTED', message, { cause, outcome: 'unknown' })
  }
}
