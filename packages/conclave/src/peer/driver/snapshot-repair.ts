/**
 * Wraps the snapshot of a running peer, and has it rebuilt when a reader or a checkpoint finds it corrupt. The tree in
 * memory may be the only good copy then, so the peer keeps running, even if the rebuild fails. The core's
 * zab/checkpoints.ts decides when the full checkpoint begins.
 */
import { messageOf, type Checkpoint, type Event, type Replica } from '@conclave/core/internal'
import {
  CorruptionError,
  type DataReader,
  type Snapshot,
  type SnapshotInstaller,
  type SnapshotReader,
} from '@conclave/storage'
import type { Warn } from './formation-work.ts'

export const snapshotWarning = 'CONCLAVE_SNAPSHOT_CORRUPT'

type Condition =
  | { readonly type: 'intact' }
  /** The first attempt, or that of a close, for which readers wait. */
  | { readonly type: 'rebuilding'; readonly ended: Promise<void>; readonly end: () => void }
  /** Readers get this error until a later attempt succeeds. */
  | { readonly type: 'unusable'; readonly error: Error }

export class SnapshotRepair {
  readonly #snapshot: Snapshot<Replica>
  readonly #onEvent: (event: Event) => void
  readonly #warn: Warn | undefined
  #condition: Condition = { type: 'intact' }

  constructor(snapshot: Snapshot<Replica>, onEvent: (event: Event) => void, warn?: Warn) {
    this.#snapshot = snapshot
    this.#onEvent = onEvent
    this.#warn = warn
  }

  /** Resolves when the attempt for which readers wait has ended; `undefined` if there is none. */
  get rebuilding(): Promise<void> | undefined {
    return this.#condition.type === 'rebuilding' ? this.#condition.ended : undefined
  }

  /** Why the snapshot can neither be read nor brought up to date. */
  get failure(): Error | undefined {
    return this.#condition.type === 'unusable' ? this.#condition.error : undefined
  }

  /** Writes a checkpoint. Returns false if a full one must take its place. Rejects if the peer must stop. */
  async write(checkpoint: Checkpoint): Promise<boolean> {
    try {
      await this.#snapshot.write(checkpoint)
      if (checkpoint.isFull === true) this.#become({ type: 'intact' })
      return true
    } catch (error) {
      if (checkpoint.isFull === true) this.#onRebuildFailed(error)
      else if (error instanceof CorruptionError) this.#onCorruption(error)
      else throw error
      return false
    }
  }

  async openReader(): Promise<SnapshotReader> {
    while (this.rebuilding !== undefined) await this.rebuilding
    if (this.failure !== undefined) throw this.failure
    const onError = (error: unknown): never => {
      if (error instanceof CorruptionError) this.#onCorruption(error)
      throw error
    }
    const reader = await this.#snapshot.openReader().catch(onError)
    return {
      summary: reader.summary,
      read: () => reader.read().catch(onError),
      close: () => reader.close(),
    }
  }

  openDataReader(): DataReader | undefined {
    return this.#condition.type === 'intact' ? this.#snapshot.openDataReader?.() : undefined
  }

  beginInstall(): Promise<SnapshotInstaller<Replica>> {
    return this.#snapshot.beginInstall()
  }

  /** Repeats a failed rebuild before a close: the operator may have freed space since the last attempt. */
  retryNow(): void {
    if (this.#condition.type === 'unusable') this.#beginRebuild()
  }

  /** Ends all waits, because the peer has stopped. The store still completes a rebuild that has begun. */
  stop(error: Error): void {
    this.#become({ type: 'unusable', error })
  }

  #onCorruption({ message }: CorruptionError): void {
    if (this.#condition.type !== 'intact') return
    this.#beginRebuild()
    this.#warn?.(
      snapshotWarning,
      `this peer has found its snapshot on disk corrupt, and writes it again from memory. No data is lost. If this happens again, check the disk. The cause: ${message}`,
    )
  }

  #beginRebuild(): void {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    this.#become({ type: 'rebuilding', ended, end })
    this.#onEvent({ type: 'snapshot-corrupted' })
  }

  #onRebuildFailed(cause: unknown): void {
    const message = `the snapshot on disk is corrupt, and cannot be written again: ${messageOf(cause)}`
    this.#become({ type: 'unusable', error: new Error(message, { cause }) })
    // Another leader can send snapshots and upload backups.
    this.#onEvent({ type: 'hand-over-requested' })
    this.#warn?.(
      snapshotWarning,
      `${message}. This peer continues from memory and keeps trying: free space or repair the disk. If it has the only copy, run \`conclave dump\` before you stop it`,
    )
  }

  #become(next: Condition): void {
    if (this.#condition.type === 'rebuilding') this.#condition.end()
    this.#condition = next
  }
}
