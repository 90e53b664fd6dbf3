/** The check of a recipe's function. `@conclave/runtime` has those of options. */
import { CoordinationError, type Call } from '@conclave/core'
import { show } from '@conclave/core/internal'
import { callKeys, checkCallOptions, isRecord } from '@conclave/runtime'

/** Throws `BAD_ARGUMENT` unless the value is a function. `what` says what needs it. */
export function checkFunction(value: unknown, what: string): void {
  if (typeof value === 'function') return
  throw new CoordinationError('BAD_ARGUMENT', `${what} got ${show(value)}: expected a function`)
}

/**
 * Separates the `signal` and `timeoutMs` of a call from the options of what it opens, whose keys are `known`. As in any call, the
 * options can be an owner or a context. Throws `BAD_OPTION`.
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
