/**
 * Tells `onWait` why an `App` has no session when opening one keeps failing. A session source reports a slow attempt
 * itself, but cannot see the app's retry loop.
 */
import type { Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { deduplicationKey, warn } from '@conclave/runtime'
import { safely } from '../support/application-callbacks.ts'
import { localMsOf, systemClock, type Clock } from '../support/clock.ts'
import type { OpeningOptions } from './session-source.ts'

type Opener = (options: OpeningOptions) => Promise<Session>

const reportAfterMs = 5_000
/** Bounds the set of reported reasons: a custom source can reject with a different message each time. */
const maxReasons = 16

/** Wraps `open`, and passes `onWait` to it. After 5 s of rejections, reports each distinct reason once. */
export function reportingOpener(
  open: Opener,
  path: string,
  { clock, onWait }: { readonly clock: Clock; readonly onWait: OpeningOptions['onWait'] },
): Opener {
  // Do not warn under a test clock: tests cause failures on purpose.
  const report = safely('onWait', onWait ?? (clock === systemClock ? warnOfWait : () => undefined))
  const reported = new Set<string>()
  let failingSinceMs: number | undefined
  return async (options) => {
    const fromMs = localMsOf(clock)
    try {
      const session = await open(onWait === undefined ? options : { ...options, onWait })
      failingSinceMs = undefined
      reported.clear()
      return session
    } catch (error) {
      // Do not report the first rejection, which the caller of `join` may receive.
      const isRepeated = failingSinceMs !== undefined && options.signal?.aborted !== true
      failingSinceMs ??= fromMs
      const waitedMs = localMsOf(clock) - failingSinceMs
      const key = deduplicationKey(messageOf(error))
      const isNew = !reported.has(key) && reported.size < maxReasons
      if (isRepeated && waitedMs >= reportAfterMs && isNew) {
        reported.add(key)
        const seconds = String(Math.round(waitedMs / 1_000))
        report(`the app at ${path} has waited ${seconds} s for a session: ${messageOf(error)}`)
      }
      throw error
    }
  }
}

function warnOfWait(message: string): void {
  warn('CONCLAVE_WAITING', message)
}
