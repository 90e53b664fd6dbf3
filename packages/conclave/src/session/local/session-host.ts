/**
 * The interface between a session and its *host*, the peer that serves it. The session submits events (its requests),
 * reads the peer's tree, and receives *deliveries* (replies and watch events). The peer works in *steps*: it handles a
 * batch of queued events, and then delivers the results.
 *
 * The session knows nothing else of the peer, so the peer may run in another thread: see thread-host.ts.
 */
import type {
  CallId,
  Delivery,
  Limits,
  SessionEvent,
  SessionId,
  Zxid,
  StorageTrouble,
} from '@conclave/core/internal'
import type { CoordinationError } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import type { SaveProgress, SaveRequest } from '@conclave/zookeeper'
import type { AppliedState } from './applied-state.ts'
import type { UnseenEvents } from '../session-life.ts'

export interface SessionHost {
  readonly limits: Limits
  readonly clock: Clock
  readonly state: AppliedState
  readonly storageTrouble: StorageTrouble | undefined
  /** The lowest version of the protocol among the members. */
  readonly commonVersion?: number | undefined
  /**
   * Returns true if a later read of this znode from `state`, or of the whole tree, is linearizable without a sync (C12).
   * Each call makes the peer keep a read lease for a minute.
   */
  isCurrent(path?: string): boolean
  /** Returns the id of a new call, greater than all before. */
  nextCall(): CallId
  /**
   * Queues an event for the next step. A `watch-added` comes first in its step, so no change slips between a read and
   * its watch (W4). Every call eventually gets a delivery; an aborted call gets it in the step that handles
   * `call-aborted`.
   */
  submit(event: SessionEvent): void
  /**
   * Returns the end of the session's lease, on `clock.nowMs()`. A past time means that the session may have expired.
   */
  deadlineMs(session: SessionId): number
  /**
   * Calls `onApplied` after steps that apply committed writes, until it returns false. It is called at the latest when
   * `zxid` is applied.
   */
  awaitApplied(session: SessionListener, zxid: Zxid): void
  /** Asks for an upload to the bucket, and resolves within a second; with `null` if the peer has no bucket. */
  save(request: SaveRequest): Promise<SaveProgress | null>
  /** Returns events that the application's thread may not have received yet. */
  unseen?(session: SessionId): UnseenEvents
  /** Returns for how long the application's event loop was blocked just now, or 0. */
  stalledMs(): number
  /** Runs a callback of the application after all deliveries of this step. */
  afterDelivery(callback: () => void): void
}

/** Calls from the host to a session. They are synchronous and never throw. */
export interface SessionListener {
  readonly sessionId: SessionId
  /** Receives the deliveries of one step, in their order. */
  onDeliveries(items: readonly Delivery[]): void
  /** Returns true to be called again. */
  onApplied(lastApplied: Zxid): boolean
  /** Checks the deadline. */
  onTime(): void
  /** Ends the session because the peer is closed or has failed. The calls in `unsent` never left the peer. */
  onHostGone(error: CoordinationError, unsent: ReadonlySet<CallId>): void
}
