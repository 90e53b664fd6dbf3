/** Calls functions that the application has given for its errors. If they fail, the recipe must continue. */
import { emitWarning } from 'node:process'
import { messageOf, textPropertyOf } from '@conclave/core/internal'

const minorErrors = new WeakSet<object>()

/** Marks an error that only a function of the application receives: it is no reason for a warning of the process. */
export function asMinor<E extends Error>(error: E): E {
  minorErrors.add(error)
  return error
}

/** Reports an error that no caller can receive, unless the application has given a function for that. */
export function warnOfError(error: unknown, work: string): void {
  if (minorErrors.has(error as object)) return
  const text = textPropertyOf(error, 'stack') ?? messageOf(error)
  emitWarning(`${work} failed: ${text}`, 'ConclaveWarning')
}

/**
 * Returns a function that calls `report` and never throws. If `report` throws or rejects, that becomes a warning of the
 * process. `name` is the option that `report` was given as.
 */
export function safely<Args extends readonly unknown[]>(
  name: string,
  report: (...args: Args) => unknown,
): (...args: Args) => void {
  const call = async (args: Args): Promise<void> => {
    await report(...args)
  }
  return (...args) => {
    call(args).catch((error: unknown) => {
      emitWarning(`the function ${name} has failed: ${messageOf(error)}`, 'ConclaveWarning')
    })
  }
}
