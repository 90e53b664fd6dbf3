/**
 * Checks for the options of all recipes. An error names the option, the given value, and what to give instead.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { show, showType } from '@conclave/core/internal'

/** Returns a `BAD_OPTION` error. `advice` says what to give instead. */
export function badOption(key: string, value: unknown, advice: string): CoordinationError {
  return new CoordinationError('BAD_OPTION', `option ${key} is ${show(value)}: ${advice}`)
}

export { show }

/** Throws `BAD_OPTION` unless `options` is missing or an object that has only known keys. */
export function checkOptions(options: unknown, known: readonly string[], where: string): void {
  if (options === undefined) return
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new CoordinationError(
      'BAD_OPTION',
      `the options of ${where} are ${showType(options)}: give an object`,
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

/** Throws `BAD_OPTION` unless `signal` and `timeoutMs` are missing or valid. */
export function checkCall(call: Call | undefined): void {
  if (call === undefined) return
  const { signal, timeoutMs } = call as { signal?: unknown; timeoutMs?: unknown }
  // Checks the members: the class `AbortSignal` of jsdom differs from the platform's.
  const { aborted, addEventListener } = (signal ?? {}) as Partial<AbortSignal>
  if (signal !== undefined && !(typeof aborted === 'boolean' && addEventListener !== undefined)) {
    throw badOption('signal', signal, 'give an AbortSignal')
  }
  if (timeoutMs === undefined || (typeof timeoutMs === 'number' && timeoutMs > 0)) return
  throw badOption('timeoutMs', timeoutMs, 'give a number of ms above 0, or leave it out to wait')
}

/** Throws `BAD_OPTION` unless `options` is missing, or has only a valid `signal` and `timeoutMs`, and `read`. */
export function checkReadOptions(options: Call | undefined, where: string): void {
  checkOptions(options, readKeys, where)
  checkCall(options)
}

/** Returns the value if it is an integer within the bounds, or throws `BAD_OPTION`. */
export function integerOption(
  value: unknown,
  key: string,
  bounds: { readonly min: number; readonly max: number; readonly what: string },
): number {
  const { min, max, what } = bounds
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) {
    return value as number
  }
  throw badOption(key, value, `give ${what}, an integer from ${String(min)} to ${String(max)}`)
}

/** Returns the value if it is one of the words, or throws `BAD_OPTION`. */
export function wordOption<W extends string>(value: unknown, key: string, words: readonly W[]): W {
  const word = words.find((one) => one === value)
  if (word !== undefined) return word
  throw badOption(key, value, `give ${words.map((one) => `'${one}'`).join(' or ')}`)
}

/** Throws `BAD_ARGUMENT` unless the value is a function. `what` says what needs it. */
export function checkFunction(value: unknown, what: string): void {
  if (typeof value === 'function') return
  throw new CoordinationError('BAD_ARGUMENT', `${what} got ${show(value)}: give a function`)
}
