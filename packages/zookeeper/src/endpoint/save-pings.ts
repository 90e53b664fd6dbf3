/** Answers save pings (messages/saves.ts). A held answer delays no other reply of the session. */
import { zeroZxid } from '@conclave/core/internal'
import { wireErrors, xids } from '../messages/headers.ts'
import { writeSaveProgress, type SaveRequest } from '../messages/saves.ts'
import type { ClientConnection } from './client-connection.ts'
import type { ClientSession } from './client-session.ts'

/** The connections with an unanswered save ping. Each may have one, which bounds the peer's memory. */
const waiting = new WeakSet<ClientConnection>()

export function answerSavePing(
  session: ClientSession,
  connection: ClientConnection,
  request: SaveRequest,
): void {
  if (waiting.has(connection)) return connection.destroy()
  waiting.add(connection)
  session.host
    .save(request)
    .then((progress) => {
      waiting.delete(connection)
      if (session.connection !== connection) return
      writeSaveProgress(connection.beginReply(xids.savePing, zeroZxid, wireErrors.ok), progress)
      connection.end()
    })
    .catch((error: unknown) => session.host.fail(error))
}
