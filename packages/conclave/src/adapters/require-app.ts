/** Checks the first argument of a store. */
import { CoordinationError, showType } from '@conclave/core/internal'
import { isApp } from './job-metrics.ts'

/** Throws `BAD_ARGUMENT` unless the value is an app. `what` is the function that the application has called. */
export function requireApp(value: unknown, what: string): void {
  if (isApp(value)) return
  const message = `${what} got ${showType(value)}: expected the app that join() resolves with`
  throw new CoordinationError('BAD_ARGUMENT', message)
}
