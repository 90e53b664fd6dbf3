/**
 * Drains the clients on the local socket and the peers' port before shutdown, so that no write has an unknown outcome. The peer
 * stops reading requests, and answers those in flight. It then sends a "dismissal" message, which tells the client that
 * all unanswered requests are safe to resend on its next connection.
 *
 * A client that is not reading must not delay shutdown, and may miss the message. If it numbers its writes, resending
 * is safe anyway, because the peer deduplicates them.
 *
 * The ports for ZooKeeper clients are not drained, because third-party clients do not understand the message.
 */
import { zeroZxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { xids } from '../messages/headers.ts'
import type { ClientConnection } from './client-connection.ts'
import type { ClientSession } from './client-session.ts'

/** Polling interval while draining. */
const pollMs = 5
/** How long to wait for the client to disconnect. A client with a blocked event loop reads the message later. */
const leaveMs = 200
/** How long a client on the peers' port may leave its replies unread. */
const stallMs = 1_000

/** Resolves when these clients are drained. The caller must stop accepting connections, and apply a timeout. */
export async function dismissAll(
  clients: readonly (readonly [ClientConnection, ClientSession | null])[],
  clock: Clock,
): Promise<void> {
  await Promise.all(clients.map(([connection, session]) => dismiss(connection, session, clock)))
}

async function dismiss(
  connection: ClientConnection,
  session: ClientSession | null,
  clock: Clock,
): Promise<void> {
  if (session === null) {
    // Abort the handshake, or the client could go on to send requests that are never read. It has sent none yet.
    connection.destroy()
    return
  }
  // Stop reading for good, and drop the requests that have not started.
  connection.hold('dismissal')
  session.dropQueued(connection)
  const until = (isOver: () => boolean): Promise<void> =>
    new Promise((resolve) => {
      const look = (): void => {
        if (connection.isClosed || isOver()) resolve()
        else clock.after(pollMs, look)
      }
      look()
    })
  const lateMs = connection.isOnPeerPort ? clock.nowMs() + stallMs : Infinity
  const isStalled = (): boolean =>
    (connection.hasNumberedWrites || clock.nowMs() >= lateMs) && connection.isBackedUp
  await until(() => session.outstandingCount === 0 || isStalled())
  // The message declares unanswered requests unprocessed, so it must not be sent while any is in flight.
  if (connection.isClosed || session.outstandingCount > 0) return
  connection.tellReplicas?.()
  connection.reply(xids.dismissal, zeroZxid, 0)
  if (connection.hasNumberedWrites) return
  const fromMs = clock.nowMs()
  await until(() => clock.nowMs() - fromMs >= leaveMs)
}
