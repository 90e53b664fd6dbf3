/**
 * Lets the clients of socket files go before a peer closes, so that they lose no write. The peer answers the writes that
 * it has begun, and takes no more. Then it tells the client so, which sends the rest again on its next connection.
 *
 * A client that does not read must not delay this. It may miss the message. If it counts its writes, it loses none
 * then, either.
 *
 * Only clients of socket files get this message, because other programs may not know it.
 */
import { zeroZxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { xids } from '../messages/headers.ts'
import { localAddress, type ClientConnection } from './client-connection.ts'
import type { ClientSession } from './client-session.ts'

/** How often to look whether all requests are answered. */
const lookAfterMs = 5
/** Time for a client to leave. One whose event loop is blocked reads the message later. */
const leaveMs = 200

/** Resolves when the clients of socket files have left. The caller accepts no new ones, and limits the wait. */
export async function dismissLocal(
  connections: ReadonlyMap<ClientConnection, ClientSession | null>,
  clock: Clock,
): Promise<void> {
  const local = [...connections].filter(([{ address }]) => address === localAddress)
  await Promise.all(local.map(([connection, session]) => dismiss(connection, session, clock)))
}

async function dismiss(
  connection: ClientConnection,
  session: ClientSession | null,
  clock: Clock,
): Promise<void> {
  if (session === null) {
    // Otherwise its handshake could still succeed, and requests would follow that nobody reads. None is sent yet.
    connection.destroy()
    return
  }
  // It is never released again: no later request may be taken. Those that wait are not begun.
  connection.hold('dismissal')
  session.leaveWaiting(connection)
  const until = (isOver: () => boolean): Promise<void> =>
    new Promise((resolve) => {
      const look = (): void => {
        if (connection.isClosed || isOver()) resolve()
        else clock.after(lookAfterMs, look)
      }
      look()
    })
  const isDeaf = (): boolean => connection.countsWrites && !connection.takesAnswers
  await until(() => session.outstandingCount === 0 || isDeaf())
  // The message would be wrong if a write that the peer has begun is not answered.
  if (connection.isClosed || session.outstandingCount > 0) return
  connection.reply(xids.dismissal, zeroZxid, 0)
  if (connection.countsWrites) return
  const fromMs = clock.nowMs()
  await until(() => clock.nowMs() - fromMs >= leaveMs)
}
