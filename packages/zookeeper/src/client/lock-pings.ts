/**
 * Carries a session's batches to the lock table of a Conclave peer, and its notices back. Batches and notices are no
 * requests and replies, so the first batch of each connection waits for a probe, which shows whether the server knows them.
 */
import { offNotice, type LockBatch, type LockListener } from '@conclave/core/internal'
import { xids } from '../messages/headers.ts'
import type { ServerConnection } from './server-connection.ts'

export class LockPings {
  listener: LockListener | undefined
  #connection: ServerConnection | undefined
  /** What the server of `#connection` has answered; until then, the batches that wait. */
  #hasTable: boolean | LockBatch[] | undefined

  onUp(connection: ServerConnection): void {
    this.#connection = connection
    this.#hasTable = undefined
    this.listener?.onConnected()
  }

  send(batch: LockBatch): void {
    const connection = this.#connection
    if (connection?.isOpen !== true) return
    if (this.#hasTable === true) connection.lockPing(batch)
    else if (this.#hasTable === false) this.listener?.onNotices(offNotice)
    else if (this.#hasTable !== undefined) this.#hasTable.push(batch)
    else void this.#probe(connection, (this.#hasTable = [batch]))
  }

  async #probe(connection: ServerConnection, waiting: readonly LockBatch[]): Promise<void> {
    const hasTable = await connection.inquire(xids.lockProbe, (body) => body.bool())
    if (!connection.isOpen) return
    this.#hasTable = hasTable === true
    for (const batch of waiting) this.send(batch)
  }
}
