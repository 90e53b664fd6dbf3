/** The check of a recipe's function. `@conclave/runtime` has those of options. */
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'

/** Throws `BAD_ARGUMENT` unless the value is a function. `what` says what needs it. */
export function checkFunction(value: unknown, what: string): void {
  if (typeof value === 'function') return
  throw new CoordinationError('BAD_ARGUMENT', `${what} got ${show(value)}: expected a function`)
}
