/** Runs the callback of an app's lock. */
import type { Session } from '@conclave/core'
import type { CheckedHoldCall } from '../lock/contend.ts'
import { link, type LinkedSignal } from '../support/abort-signals.ts'
import { attempt, type Ending } from '../support/ownership/attempt.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'

interface Locked {
  readonly name: string
  /** A handle has none here: it may never be released, so it must not keep its session open. */
  readonly session: Session | undefined
  readonly signal: LinkedSignal
  readonly limits: CheckedHoldCall
}

/** The callback's signal also aborts at shutdown, and, if the caller passed an `Owner` as the options, when that ownership ends. */
export function attemptLocked<T>(
  { calls, closing }: ReconnectingSession,
  { name, session, signal, limits }: Locked,
  fn: () => T | PromiseLike<T>,
): Promise<Ending<T>> {
  const { ownerSignal } = limits
  const either = ownerSignal && link(closing, ownerSignal)
  const kind = session === undefined ? 'handle' : 'call'
  const invocation = { name, kind, session, signal, stopping: either ?? closing, limits } as const
  const ended = attempt(calls, invocation, fn)
  return either === undefined ? ended : ended.finally(() => either.release())
}
