/**
 * Checks for the options of all recipes. An error names the option, the given value, and what to give instead.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { show, showType } from '@conclave/core/internal'
import { checkCall } from '@conclave/runtime'

/** Throws `BAD_OPTION` unless `options` is missing or an object that has only known keys. */
export function checkOptions(options: unknown, known: readonly string[], where: string): void {
  if (options === undefined) return
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new CoordinationError(
      'BAD_OPTION',
      `the options of ${where} are ${showType(options)}: expected an object`,
    )
  }
  for (const [key, value] of Object.entries(options)) {
    if (known.includes(key) || value === undefined) continue
    // Not the value: an unknown option can be a secret.
    const advice = `${where} has no such option; known are ${known.join(', ')}`
    throw new CoordinationError('BAD_OPTION', `option ${key} is ${showType(value)}: ${advice}`)
  }
}

/** The options that `checkCall` checks. */
export const callKeys = ['signal', 'timeoutMs'] as const
const readKeys = [...callKeys, 'read']

/** Throws `BAD_OPTION` unless `options` is missing, or has only a valid `signal` and `timeoutMs`, and `read`. */
export function checkReadOptions(options: Call | undefined, where: string): void {
  checkOptions(options, readKeys, where)
  checkCall(options)
}

/** Throws `BAD_ARGUMENT` unless the value is a function. `what` says what needs it. */
export function checkFunction(value: unknown, what: string): void {
  if (typeof value === 'function') return
  throw new CoordinationError('BAD_ARGUMENT', `${what} got ${show(value)}: expected a function`)
}
