/** Checks that the argument of an adapter or store is an `App`. */
import { CoordinationError, showType } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'

/** Returns true for an `App`, even if another copy of this package created it. */
export function isApp(source: unknown): source is App {
  return typeof (source as Partial<App> | null | undefined)?.jobStats === 'function'
}

/** Throws `BAD_ARGUMENT` unless the value is an app. `what` names the public function, for the message. */
export function requireApp(value: unknown, what: string): void {
  if (isApp(value)) return
  const message = `${what} got ${showType(value)}: expected the app that join() resolves with`
  throw new CoordinationError('BAD_ARGUMENT', message)
}
