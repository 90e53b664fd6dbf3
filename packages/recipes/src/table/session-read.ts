/** Runs a read of a table in the app's session, in the order of that session's other requests. */
import type { Session } from '@conclave/core'
import { orAborted } from '../support/abort-signals.ts'
import type { PendingCall } from '../support/calls/call-timeouts.ts'
import { inSession } from '../support/calls/sessions.ts'
import { certainty } from '../support/ownership/ownership.ts'
import type { TableReader } from './table-reader.ts'

export type SessionRead<T> = (session: Session, signal: AbortSignal) => Promise<T>

/** Runs `read` in a session with a valid lease, retrying across sessions, and settles the call with the result. */
export function readInSession<T>(
  { context: { sessions }, layout }: TableReader,
  call: PendingCall<T>,
  read: SessionRead<T>,
): void {
  if (call.isSettled) return
  sessions
    .during(call.what, { signal: call.over.signal }, (signal) =>
      inSession(sessions, signal, async (session) => {
        await certainty(session, signal)
        return orAborted(read(session, signal), signal)
      }),
    )
    .then(
      (result) => call.resolve(result),
      (error: unknown) => call.reject(layout.redact(error)),
    )
}
