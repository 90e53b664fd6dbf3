/** Passes a client's batches to the lock table of this peer, and its notices back, outside the order of the requests. */
import type { LockBatch, LockNotices, SessionId, Zxid } from '@conclave/core/internal'
import { opcodes, wireErrors, xids } from '../messages/headers.ts'
import { writeLockNotices } from '../messages/locks.ts'
import type { ClientConnection } from './client-connection.ts'
import type { EndpointHost } from './host/endpoint-host.ts'

interface PingedSession {
  readonly sessionId: SessionId
  readonly connection: ClientConnection | null
  readonly shownZxid: Zxid
}

export class ServedLockPings {
  readonly #host: EndpointHost
  readonly #session: PingedSession
  /** The connection that has probed. No other has a client that expects notices. */
  #connection: ClientConnection | undefined
  #unsent: LockNotices[] = []

  constructor(host: EndpointHost, session: PingedSession) {
    this.#host = host
    this.#session = session
  }

  onProbe(connection: ClientConnection): void {
    this.#connection = connection
    this.#unsent = []
    connection.beginReply(xids.lockProbe, this.#session.shownZxid, wireErrors.ok).bool(true)
    connection.end()
    connection.noteAnswer(opcodes.ping, xids.lockProbe, null)
  }

  onBatch(batch: LockBatch): void {
    this.#host.submit({ type: 'lock-batch-received', session: this.#session.sessionId, batch })
  }

  onNotices(notices: LockNotices): void {
    if (this.#connection === this.#session.connection) this.#unsent.push(notices)
  }

  /** Call it only while no watch event waits: a new owner must first hear of its predecessor's writes (W4). */
  flush(): void {
    if (this.#unsent.length === 0) return
    const { connection, shownZxid } = this.#session
    for (const notices of this.#unsent.splice(0)) {
      if (connection !== this.#connection) return
      writeLockNotices(connection.beginReply(xids.lockPing, shownZxid, wireErrors.ok), notices)
      connection.end()
    }
  }
}
