/** Answers the pings `pendingPing` and `spreadPing`, outside the order of the session's other replies. */
import { zeroZxid } from '@conclave/core/internal'
import { wireErrors, xids } from '../messages/headers.ts'
import type { ClientConnection } from './client-connection.ts'
import type { ClientSession } from './client-session.ts'

/** The connections with an unanswered spread ping. Each may have one, which bounds the peer's memory. */
const waiting = new WeakSet<ClientConnection>()

export function answerPendingPing(
  { host }: ClientSession,
  connection: ClientConnection,
  path: string,
): void {
  const isPending = host.propagation.isPending(path)
  connection.beginReply(xids.pendingPing, zeroZxid, wireErrors.ok).bool(isPending)
  connection.end()
}

export function answerSpreadPing(session: ClientSession, connection: ClientConnection): void {
  if (waiting.has(connection)) return connection.destroy()
  waiting.add(connection)
  const answer = (): void => {
    waiting.delete(connection)
    if (session.connection !== connection) return
    connection.beginReply(xids.spreadPing, zeroZxid, wireErrors.ok).bool(true)
    connection.end()
  }
  const spreading = session.host.propagation.spread()
  if (spreading === undefined) answer()
  else spreading.then(answer).catch((error: unknown) => session.host.fail(error))
}
