/** Argument checks for recipes. The general option checks are in `@conclave/runtime`. */
import { CoordinationError, type Call } from '@conclave/core'
import { show } from '@conclave/core/internal'
import { callKeys, checkCallOptions, isRecord } from '@conclave/runtime'

/** Throws `BAD_ARGUMENT` unless the value is a function. `what` says what needs it. */
export function checkFunction(value: unknown, what: string): void {
  if (typeof value === 'function') return
  throw new CoordinationError('BAD_ARGUMENT', `${what} got ${show(value)}: expected a function`)
}

/**
 * Splits mixed options into the call's `signal` and `timeoutMs`, and the recipe's own options, whose keys are `known`.
 * As in any call, `options` may be an `Owner`. Throws `BAD_OPTION`.
 */
export function splitCall<Options extends Call>(
  options: Options,
  known: readonly string[],
): { readonly call: Call | undefined; readonly own: Options } {
  const { signal, timeoutMs }: Call = isRecord(options) ? options : {}
  if (signal === undefined && timeoutMs === undefined) return { call: undefined, own: options }
  const bag = checkCallOptions(options, [...known, ...callKeys])
  const own = Object.fromEntries(known.flatMap((key) => (key in bag ? [[key, bag[key]]] : [])))
  return { call: { signal, timeoutMs }, own: own as Call as Options }
}
