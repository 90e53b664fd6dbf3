/** Calls functions that the application has given for its errors. If they fail, the recipe must go on. */
import { emitWarning } from 'node:process'
import { messageOf } from '@conclave/core/internal'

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
