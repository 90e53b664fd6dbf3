/**
 * Takes backups of a running peer. A backup is the snapshot on disk, after a checkpoint has brought it up to date. So
 * it needs little memory, however slowly it is read, and the peer continues to write its next checkpoints meanwhile.
 */
import { CoordinationError, messageOf, type PeerCore, type Zxid } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { CorruptionError, packBackup, type SnapshotReader } from '@conclave/storage'
import type { Clock } from '@conclave/runtime'
import type { Driver } from './driver/driver.ts'
import { cancelledBefore, cancellationError, onCancelled } from '../platform/cancellation.ts'

/** The parts of a peer that a backup needs. */
interface BackedUpPeer {
  readonly id: number
  readonly core: PeerCore
  readonly driver: Driver
  /** Returns the error for calls of a peer that is closed or has failed. */
  readonly over: () => CoordinationError | undefined
}

/** A backup that waits for a checkpoint. */
interface CheckpointWait {
  readonly isOver: () => boolean
  readonly settle: (error?: CoordinationError) => void
}

export class Backups {
  /**
   * True once the peer was ready. Before that, it has applied only its last checkpoint, and a backup would lack the
   * acknowledged writes that are in its log.
   */
  isAllowed = false
  readonly #clock: Clock
  readonly #waits = new Set<CheckpointWait>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Yields the bytes of a backup that contains everything the peer has applied by now. */
  async *take(peer: BackedUpPeer, call: Call): AsyncGenerator<Uint8Array, void, undefined> {
    const what = `backup() of peer ${String(peer.id)}`
    const takenMs = this.#clock.wallMs()
    await this.#checkpoint(peer, call, what)
    let reader: SnapshotReader | undefined
    try {
      reader = await peer.driver.snapshot.openReader()
      const { ensembleId } = peer.core.inspect()
      for await (const bytes of packBackup(reader, { ensembleId, peerId: peer.id, takenMs })) {
        assertWanted(call, what)
        yield bytes
      }
    } catch (error) {
      throw peer.over() ?? readingError(what, error)
    } finally {
      // The peer may have closed it already.
      await reader?.close().catch(() => undefined)
    }
  }

  /** Resolves when the snapshot on disk contains everything that is applied now, or has become unusable. */
  async #checkpoint({ core, driver }: BackedUpPeer, call: Call, what: string): Promise<void> {
    // Wait for at least zxid 1: a new ensemble has no snapshot until it has applied its first txn.
    const zxid = Math.max(1, core.replica.lastApplied) as Zxid
    const isOver = (): boolean => core.snapshotUpTo >= zxid || driver.snapshot.failure !== undefined
    if (isOver()) return
    driver.request({ type: 'checkpoint-requested' })
    await new Promise<void>((resolve, reject) => {
      const settle = (error?: CoordinationError): void => {
        this.#waits.delete(wait)
        release?.()
        if (error === undefined) resolve()
        else reject(error)
      }
      const wait = { isOver, settle }
      const release = onCancelled(call, this.#clock, (cancellation) => {
        const so = 'the snapshot was not up to date yet'
        settle(cancellationError(cancellation, what, { outcome: 'not-applied', so }))
      })
      this.#waits.add(wait)
    })
  }

  /** Called after each batch of events that the peer processes. Resumes the backups whose checkpoint is written. */
  onStepped(): void {
    for (const { isOver, settle } of this.#waits) if (isOver()) settle()
  }

  /** Ends the backups that wait for a checkpoint. */
  rejectAll(error: CoordinationError): void {
    for (const { settle } of this.#waits) settle(error)
  }
}

/** Throws `ABORTED` if the signal of a running backup has aborted. */
export function assertWanted(call: Call, what: string): void {
  const cancellation = cancelledBefore(call)
  if (cancellation === undefined) return
  throw cancellationError(cancellation, what, {
    outcome: 'not-applied',
    so: 'the backup is incomplete',
  })
}

function readingError(what: string, error: unknown): unknown {
  if (error instanceof CoordinationError) return error
  const remedy =
    error instanceof CorruptionError
      ? 'The peer now rebuilds it from memory: discard these bytes, and call again'
      : 'Back up another peer, or call again if this one has just received a new snapshot'
  return new CoordinationError(
    'STORAGE_FAILED',
    `${what} cannot read the snapshot: ${messageOf(error)}. ${remedy}`,
    { cause: error },
  )
}
