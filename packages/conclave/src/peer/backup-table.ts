/**
 * Tracks the backups in progress in a peer's worker thread. The application pulls each chunk, so at most one is in
 * flight between the threads, however slow the consumer is.
 */
import type { Call } from '@conclave/core'
import { isBytes } from '@conclave/core/internal'
import type { Peer } from './api/peer.ts'

export class BackupTable {
  readonly #peer: Pick<Peer, 'backup'>
  readonly #inProgress = new Map<number, AsyncIterator<Uint8Array>>()

  constructor(peer: Pick<Peer, 'backup'>) {
    this.#peer = peer
  }

  /** Returns the next chunk, or `undefined` at the end. The first request for an id starts that backup with `call`. */
  async next(backup: number, call: Call): Promise<Uint8Array | undefined> {
    const chunks = this.#inProgress.get(backup) ?? this.#peer.backup(call)[Symbol.asyncIterator]()
    this.#inProgress.set(backup, chunks)
    const next = await chunks.next()
    return next.done === true ? undefined : next.value
  }

  /** Frees a backup. */
  async end(backup: number): Promise<void> {
    const chunks = this.#inProgress.get(backup)
    this.#inProgress.delete(backup)
    await chunks?.return?.()
  }
}

/**
 * Returns the buffers to transfer with a result of `next`. Copies would leave up to 32 MB of garbage in this thread.
 * The header and the trailer are in Node's shared pool.
 */
export function ownBuffersOf(chunk: unknown): ArrayBuffer[] {
  const isOwn = isBytes(chunk) && chunk.length > Buffer.poolSize
  return isOwn ? [chunk.buffer as ArrayBuffer] : []
}
