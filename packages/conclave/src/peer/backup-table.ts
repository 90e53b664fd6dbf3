/**
 * The running backups of a peer that has its own thread. The application's thread asks for each piece, so no more than
 * one waits between the threads, however slow the application is.
 */
import type { Call } from '@conclave/core'
import type { Peer } from './peer.ts'

export class BackupTable {
  readonly #peer: Pick<Peer, 'backup'>
  readonly #underway = new Map<number, AsyncIterator<Uint8Array>>()

  constructor(peer: Pick<Peer, 'backup'>) {
    this.#peer = peer
  }

  /**
   * Returns the next bytes; `undefined` after the last ones. The first request begins the backup,
   * with its `call`.
   */
  async next(backup: number, call: Call): Promise<Uint8Array | undefined> {
    const pieces = this.#underway.get(backup) ?? this.#peer.backup(call)[Symbol.asyncIterator]()
    this.#underway.set(backup, pieces)
    const next = await pieces.next()
    return next.done === true ? undefined : next.value
  }

  /** Frees a backup. */
  async end(backup: number): Promise<void> {
    const pieces = this.#underway.get(backup)
    this.#underway.delete(backup)
    await pieces?.return?.()
  }
}
