/** Answers the pings by which a Conclave client reads without waiting for its own writes: see messages/headers.ts. */
import { zeroZxid, type CallId, type Delivery, type SessionId } from '@conclave/core/internal'
import { opcodes, wireErrors, xids } from '../messages/headers.ts'
import type { ClientConnection } from './client-connection.ts'
import type { EndpointHost } from './host/endpoint-host.ts'
import { errorOfRead, plainRead, writeReading, type ReadContext } from './read-requests.ts'

export class ReadPings {
  readonly #host: EndpointHost
  readonly #session: ReadContext
  /** The last sync ping, until it is answered. A client has only one in flight on a connection. */
  #sync: { readonly call: CallId; readonly connection: ClientConnection } | undefined

  constructor(host: EndpointHost, session: ReadContext) {
    this.#host = host
    this.#session = session
  }

  onReadPing(connection: ClientConnection, path: string): void {
    const session = this.#session
    const read = plainRead(opcodes.getData, path)
    const error = errorOfRead(read, session)
    // The header's zxid would count as seen, although watch events up to it may still wait.
    const writer = connection.beginReply(xids.readPing, zeroZxid, error)
    writer.bool(this.#host.isCurrent(path))
    writer.long(session.replica.lastApplied)
    if (error === wireErrors.ok) writeReading(writer, read, session)
    connection.end()
    connection.noteAnswer(opcodes.getData, xids.readPing, null)
    connection.pace()
  }

  onSyncPing(connection: ClientConnection, session: SessionId): void {
    if (this.#sync?.connection === connection) return connection.destroy()
    const call = this.#host.nextCall()
    this.#sync = { call, connection }
    this.#host.submit({ type: 'sync-requested', session, call })
  }

  /** Returns false if the answer is not that of the sync ping. */
  onAnswer(answer: Extract<Delivery, { readonly call: CallId }>): boolean {
    if (answer.call !== this.#sync?.call) return false
    const { connection } = this.#sync
    this.#sync = undefined
    if (connection.isClosed) return true
    const isSynced = answer.type === 'synced'
    const error = isSynced ? wireErrors.ok : wireErrors.systemError
    connection.beginReply(xids.syncPing, zeroZxid, error).long(isSynced ? answer.zxid : 0)
    connection.end()
    return true
  }
}
