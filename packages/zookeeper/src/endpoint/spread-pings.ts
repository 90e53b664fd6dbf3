/** Answers `pendingPing` and `spreadPing`, on which the local reads of web sessions in a process of 0.10.0 rely. */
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
  connection.beginReply(xids.pendingPing, zeroZxid, wireErrors.ok).bool(!host.isCurrent(path))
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
