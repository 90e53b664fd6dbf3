/**
 * The interface between the simulator and its invariants: what they can see, and when they are
 * called. An invariant sees peers, disks and messages from outside, and never changes them.
 */
import type {
  CoreView,
  Delivery,
  Effect,
  Event,
  LogRecord,
  Member,
  Message,
  Page,
  PageEnd,
  PeerId,
  RecentChanges,
  RecoveredState,
  SessionId,
  Stat,
  Txn,
  Zxid,
} from '@conclave/core/internal'
import type { Microseconds } from '@conclave/sim'
import type { CommittedLog } from './committed-log.ts'
import type { Call, CallHistory, SessionCall, SessionHistory } from './history.ts'
import type { LogImage } from '../disk/log-image.ts'
import type { StateModel } from '../model/state-model.ts'
import type { ModelChange } from '../model/znode.ts'
import type { StoredSnapshot } from '../disk/stored-snapshot.ts'

/** One peer, seen from outside. Its fields change during the run. */
export interface ObservedPeer {
  readonly id: PeerId
  /** Increases with every start. */
  readonly incarnation: number
  readonly isRunning: boolean
  /** True from the loss of its store until an established leader has sent it UPTODATE (Z19). */
  readonly isAmnesiac: boolean
  /**
   * The logs that this peer has lost with its stores. Empty again once it is no longer amnesiac.
   */
  readonly lost: readonly LogImage[]
  /** The log that a restart would find, and the log with all appends, synced or not. */
  readonly durable: LogImage
  readonly appended: LogImage
  /** The durable snapshot. */
  readonly snapshot: StoredSnapshot | null
  readonly snapshotEnd: PageEnd
  /** Its monotonic clock. */
  readonly nowMs: number
  /**
   * Until when a session may act, by this peer's clock. `undefined` if the peer does not host it.
   */
  sessionDeadlineMs(session: SessionId): number | undefined
  /** The last zxid that it has applied, while it holds a read lease. */
  readonly appliedUnderLease: Zxid | undefined
  /** Returns true if it would now answer a linearizable read of this znode, or of the whole tree, without a sync. */
  isCurrent(path: string | undefined): boolean
  /** The recent changes that the peer keeps for watches; `undefined` while it is stopped. */
  readonly recent: RecentChanges | undefined
}

/** A session's read at the peer that hosts it. */
export interface Reading {
  readonly path: string
  /** The last zxid that the peer had applied. */
  readonly zxid: Zxid
  /** `null` if there was no znode. */
  readonly found: { readonly data: Uint8Array | null; readonly stat: Stat } | null
  /** The names of the children. Empty if there was no znode. */
  readonly children: readonly string[]
}

/** The current state of the whole run. */
export interface Observed {
  readonly now: Microseconds
  readonly peers: ReadonlyMap<PeerId, ObservedPeer>
  /** The members of the first configuration. */
  readonly founders: readonly Member[]
  readonly committed: CommittedLog
  readonly model: StateModel
  readonly history: CallHistory
  /** Returns the txns of a page. Decodes each page only once. */
  txnsOf(page: Page): readonly Txn[]
  /**
   * Returns the changes of the committed pages after `after`, up to and including `upTo`, in order.
   */
  changesBetween(after: Zxid, upTo: Zxid): readonly ModelChange[]
  /** Returns the changes of the committed txn at this zxid, in order. */
  changesAt(zxid: Zxid): readonly ModelChange[]
}

/** One step of a peer's state machine: events in, effects out. Only the appends have been performed so far. */
export interface Step {
  readonly peer: ObservedPeer
  readonly events: readonly Event[]
  readonly effects: readonly Effect[]
  readonly before: CoreView
  readonly after: CoreView
}

/** One property that every run must have. Its methods throw a `Violation` if it is broken. */
export interface Invariant {
  /** The name in docs/internals/PROTOCOL.md. */
  readonly id: string
  onStart?(peer: ObservedPeer, recovered: RecoveredState): void
  onStep?(step: Step): void
  /** Called when the core has sent a message. */
  onSend?(from: ObservedPeer, to: PeerId, message: Message): void
  /** Called before these records are appended. */
  onAppend?(peer: ObservedPeer, records: readonly LogRecord[]): void
  onDurable?(peer: ObservedPeer, records: readonly LogRecord[]): void
  /** Called when the peer has stopped. `wiped` is true if its store was lost too. */
  onStop?(peer: ObservedPeer, wiped: boolean): void
  /** Called when the first peer commits this page. */
  onCommitted?(peer: ObservedPeer, page: Page): void
  /** Called for each committed txn, with the call that caused it, before the model applies it. */
  beforeTxn?(txn: Txn, zxid: Zxid, call: Call | undefined): void
  /** Called after the model has applied it. */
  afterTxn?(txn: Txn, zxid: Zxid, changes: readonly ModelChange[]): void
  /** Called for each item that a session receives, in order. */
  onDelivery?(peer: ObservedPeer, session: SessionHistory, item: Delivery): void
  onAnswer?(peer: ObservedPeer, session: SessionHistory, call: Call): void
  onRead?(peer: ObservedPeer, session: SessionHistory, reading: Reading): void
  onSessionAnswer?(peer: ObservedPeer, call: SessionCall): void
  /** Called when the faults have ended and all peers have the same state. */
  atEnd?(): void
}
