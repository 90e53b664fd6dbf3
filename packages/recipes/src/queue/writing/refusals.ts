/** The errors with which the ensemble refuses a transaction that is no conflict. */
import { CoordinationError } from '@conclave/core'
import { codeOf } from '../../support/error-codes.ts'

/** Returns true if a transaction that adds less might be accepted. */
export function isAboutSize(error: unknown): boolean {
  return codeOf(error) === 'LIMIT_EXCEEDED' || codeOf(error) === 'QUOTA_EXCEEDED'
}

/** Such a refusal names one of many operations, which is not to blame, and may belong to another call. This names the queue instead. */
export function withoutOperation(error: unknown, path: string): unknown {
  if (!isAboutSize(error)) return error
  const { code, message, limit } = error as CoordinationError
  const reason = message.replace(/^operation \d+ of the transaction, .*? was refused: /, '')
  return new CoordinationError(code, reason, { path, ...(limit && { limit }) })
}
