/**
 * What an `ApplicationPeer` delegates to: one run of a peer, from the opening of its store until it stops. The peer runs on
 * this event loop (`LocalBackend`) or in a worker thread (`ThreadBackend`). The options of calls are already validated.
 */
import type { EventEmitter } from 'node:events'
import type { Call, CoordinationError } from '@conclave/core'
import type { Stream } from '@conclave/net'
import type { ReadHost } from '../session/local/host-reads.ts'
import type { SessionOpener } from '../session/local/session-opening.ts'
import type { CloseBudget } from './close-budget.ts'
import type { InspectedPeer } from './monitoring/inspection.ts'
import type { Peer, PeerEvents } from './api/peer.ts'

/** The part of a backend that a `Reopener` takes over, because it must outlast the replacement of the backend. */
export interface PeerLifecycle extends InspectedPeer, Pick<Peer, 'status' | 'renewCertificates'> {
  readonly events: EventEmitter<PeerEvents>
  /** Like `Peer.closed`. A backend that has stopped to replace its store resolves with `PEER_CLOSED`. */
  readonly closed: Promise<CoordinationError | undefined>
  /** The error for new calls, once the peer is closing, closed or failed. */
  readonly refusal: CoordinationError | undefined
  /** Idempotent: only the first budget counts. */
  close(budget: CloseBudget): Promise<void>
}

export interface PeerBackend
  extends PeerLifecycle, Pick<Peer, 'id' | 'role' | 'lastApplied' | 'reconfigure'> {
  readonly sessionOpener: SessionOpener
  readonly readHost: ReadHost
  ready(call: Call): Promise<void>
  handOver(to: number | undefined, call: Call): Promise<void>
  /** See `ApplicationPeer.announceStop`. */
  announceStop(): void
  backup(call: Call): BackupChunks
  /** Connects to the relay for direct channels. */
  dialRelay(signal: AbortSignal): Promise<Stream>
}

export type BackupChunks = AsyncGenerator<Uint8Array, void, undefined>

/** Yields the chunks of a backup, and passes the wait for each one through `wrap`. */
export async function* wrapChunkWaits(
  chunks: BackupChunks,
  wrap: <T>(next: Promise<T>) => Promise<T>,
): BackupChunks {
  try {
    for (;;) {
      const { value, done } = await wrap(chunks.next())
      if (done === true) return
      yield value
    }
  } finally {
    await chunks.return()
  }
}
