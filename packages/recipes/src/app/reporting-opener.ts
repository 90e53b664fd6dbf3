/**
 * Reports why an `App` has no session. A source reports its own waits. This file adds the wait that only the app knows:
 * the source rejects each time, and the app tries again.
 */
import type { Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { emitWarning } from 'node:process'
import { safely } from '../support/application-callbacks.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import type { OpeningOptions } from './session-source.ts'

type Opener = (options: OpeningOptions) => Promise<Session>

const reportAfterMs = 5_000
/** A function of the application can reject with ever new messages. */
const maxReasons = 16

/** Returns `open` with the handler among its options. After 5 s of rejections, each reason is reported once. */
export function reportingOpener(
  open: Opener,
  path: string,
  { clock, onWait }: { readonly clock: Clock; readonly onWait: OpeningOptions['onWait'] },
): Opener {
  // A test in virtual time causes its failures on purpose.
  const report = safely('onWait', onWait ?? (clock === systemClock ? warn : () => undefined))
  const reported = new Set<string>()
  let failingSinceMs: number | undefined
  return async (options) => {
    const fromMs = clock.now()
    try {
      const session = await open(onWait === undefined ? options : { ...options, onWait })
      failingSinceMs = undefined
      reported.clear()
      return session
    } catch (error) {
      // The first rejection may go to the caller of `join`.
      const isRepeated = failingSinceMs !== undefined && options.signal?.aborted !== true
      failingSinceMs ??= fromMs
      const waitedMs = clock.now() - failingSinceMs
      const key = messageOf(error).replace(/\d+/g, '')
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

function warn(message: string): void {
  emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_WAITING' })
}
