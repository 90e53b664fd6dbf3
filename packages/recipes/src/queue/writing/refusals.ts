/** The errors with which the ensemble refuses a transaction that is no conflict. */
import { CoordinationError } from '@conclave/core'
import { isAboutSize } from '../../support/error-codes.ts'

/** A refusal for size names one of many operations, which is not to blame, and may belong to another call. This names the queue instead. */
export function withoutOperation(error: unknown, path: string): unknown {
  if (!isAboutSize(error)) return error
  const { code, message, reason = message, limit } = error as CoordinationError
  return new CoordinationError(code, reason, { path, ...(limit && { limit }) })
}
