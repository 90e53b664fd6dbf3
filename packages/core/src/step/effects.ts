/**
 * Effects: the output of the pure core. They are commands to the driver, which does all I/O and reports the results as
 * events. Their names are imperatives.
 *
 * The driver may perform the effects of a step in any order, except that log effects must stay in order. Everything
 * else that needs an order is inside one effect: a step has at most one `send` per peer and one `deliver` per session.
 * An effect that is never answered is equivalent to a crash, and is safe.
 *
 * A step handles one batch of events. A page is a batch of txns. A session's host is the peer that serves it. `wire-`
 * items are for clients that use ZooKeeper's wire protocol.
 */
import type { LockNotices } from '../api/lock-line.ts'
import type { Configuration, MemberAddress, Membership } from '../ensemble/configuration.ts'
import type { ErrorCode, Outcome } from '../errors.ts'
import type { CallId } from './events.ts'
import type { DirectoryMark } from './announcement.ts'
import type { EnsembleId, PeerId, SessionId } from '../ids.ts'
import type { ArchiveEffect, SaveEffect, WatchRecord } from './archive.ts'
import type { LogRecord } from './log-record.ts'
import type { Reason } from './reason.ts'
import type { RegistryUse } from './registry.ts'
import type { Reopening } from './reopening.ts'
import type { ZnodeReading } from '../state/read.ts'
import type { Refusal, WriteResult } from '../state/request.ts'
import type { WatchEvent, WatchLimit } from '../session/watch-table.ts'
import type { WireWatchEvent } from '../session/wire-watches.ts'
import type { Checkpoint } from '../tree/snapshot.ts'
import type { Message, Role } from './messages.ts'
import type { Zxid } from '../zxid.ts'

/** Items that a host delivers to a session, in this order. */
export type Delivery =
  /** A change that the watch reports. It comes before any read that can see the change. */
  | { readonly type: 'watch-event'; readonly watch: number; readonly event: WatchEvent }
  /**
   * The watch may have missed changes; reads from now on include them. A snapshot skipped them, or,
   * with reason `overflow`, one page had too many.
   */
  | { readonly type: 'watch-gap'; readonly watch: number; readonly reason?: 'overflow' }
  /** The watch was not added, because this limit is reached. */
  | { readonly type: 'watch-refused'; readonly watch: number; readonly limit: WatchLimit }
  /** A change for a ZooKeeper client. `zxid` is `null` if it happened while the client was disconnected. */
  | {
      readonly type: 'wire-event'
      readonly event: WireWatchEvent['type']
      readonly path: string
      readonly zxid: Zxid | null
    }
  /** The ZooKeeper client has missed changes. It must connect again and set its watches again. */
  | { readonly type: 'wire-gap'; readonly detail: string }
  /** Answers `wire-watches-asked` (`found`: there were such watches) and `wire-watches-restored`. */
  | { readonly type: 'wire-watches'; readonly call: CallId; readonly found: boolean }
  /**
   * The results of the reads that were pipelined ahead of the write `call` (its `readsBefore`), in order, as of just
   * before the write was applied. Delivered before the write's reply.
   */
  | {
      readonly type: 'wire-readings'
      readonly call: CallId
      /** The zxid of the write. */
      readonly zxid: Zxid
      readonly readings: readonly ReadingBefore[]
    }
  /** The write is committed at `zxid`, and applied here. */
  | {
      readonly type: 'reply'
      readonly call: CallId
      readonly zxid: Zxid
      readonly result: WriteResult
    }
  /** The write was refused, and nothing was applied. */
  | {
      readonly type: 'refused'
      readonly call: CallId
      readonly zxid: Zxid
      readonly refusal: Refusal
      /** The znode's version at that moment, without the changes of the refused transaction. */
      readonly version: number | null
    }
  /** The call failed without an answer from the ensemble. */
  | {
      readonly type: 'failed'
      readonly call: CallId
      readonly code: ErrorCode
      readonly outcome: Outcome
      /** Says what happened. */
      readonly detail: string
    }
  /** Everything committed before the call is applied here, up to `zxid`. */
  | { readonly type: 'synced'; readonly call: CallId; readonly zxid: Zxid }
  /** Notices of the lock table. */
  | ({ readonly type: 'lock-notices' } & LockNotices)
  /** The session has ended by a committed txn. Nothing follows. */
  | { readonly type: 'ended'; readonly reason: 'closed' | 'expired' | 'moved' }

/**
 * The result of one entry of `readsBefore`. For a read: the znode, `undefined` if it does not exist, or 'forbidden' if
 * the session may not read it. For a watch change: true, or false if there are too many watches or none to remove.
 */
export type ReadingBefore = ZnodeReading | 'forbidden' | undefined | boolean

/** The state of a peer for `status()` and events. A new object after every change. */
export interface CoreStatus extends Reason {
  /** The peer's server id. With discovery, it is 0 until the peer becomes a member. */
  readonly id: PeerId
  readonly role: Role
  readonly phase: 'election' | 'discovery' | 'synchronization' | 'broadcast'
  /** The leader that this peer follows or tries to follow, or 0. */
  readonly leader: PeerId
  /** The currentEpoch. */
  readonly epoch: number
  /** True in broadcast: a leader is established and this peer is synced with it. */
  readonly ready: boolean
  /**
   * With discovery: becomes true, and stays true, once the peer has joined and the next replica may be stopped (F6).
   */
  readonly hasJoined: boolean
  /** While a new ensemble is founded: the listed voters that do not answer. */
  readonly missingVoters: readonly PeerId[]
  /** Why the store was quarantined; `null` again once an established leader has restored it. */
  readonly damaged: string | null
  /** This peer's role in the current configuration, and that configuration's version (0 before founding). */
  readonly membership: Membership
  readonly configurationVersion: number
  /** True while the previous configuration also counts, because the new one may not be committed. */
  readonly isReconfiguring: boolean
}

export type Effect =
  /** Append the records in order, as one durable write. Answered by `log-synced`. */
  | { readonly type: 'append-log'; readonly seq: number; readonly records: readonly LogRecord[] }
  /** Drop the pages up to `upTo`, which is included. Not answered. */
  | { readonly type: 'purge-log'; readonly upTo: Zxid }
  /** Read the pages after `after`, at least one and up to `maxBytes`. Answered by `log-read`. */
  | {
      readonly type: 'read-log'
      readonly reader: number
      readonly after: Zxid
      readonly maxBytes: number
    }
  /** Write the checkpoint atomically and durably. Answered by `checkpoint-written` or `checkpoint-failed`. */
  | { readonly type: 'write-checkpoint'; readonly checkpoint: Checkpoint }
  /** Open the current snapshot for reading. Answered by `snapshot-opened`. */
  | { readonly type: 'open-snapshot'; readonly transfer: number }
  /** Read the next chunk. Answered by `snapshot-read`. */
  | { readonly type: 'read-snapshot'; readonly transfer: number }
  /** Write a chunk of a new snapshot; number 0 starts it. Answered by `snapshot-written`. */
  | {
      readonly type: 'write-snapshot'
      readonly transfer: number
      readonly number: number
      readonly bytes: Uint8Array
      readonly last: boolean
    }
  /** Free the resources of a transfer in either direction, finished or not. Not answered. */
  | { readonly type: 'close-snapshot'; readonly transfer: number }
  /** Send the messages in order, each on its lane of the link (liveness or data). They are lost if the link is down. */
  | { readonly type: 'send'; readonly to: PeerId; readonly messages: readonly Message[] }
  /** Close the link. Both sides get `link-down`, and the transport connects again. */
  | { readonly type: 'disconnect'; readonly peer: PeerId; readonly reason: string }
  /** Deliver the items to a session, in order. */
  | { readonly type: 'deliver'; readonly to: SessionId; readonly items: readonly Delivery[] }
  /** The session that `call` asked for exists, and is hosted here. */
  | {
      readonly type: 'open-session'
      readonly call: CallId
      readonly session: SessionId
      readonly timeoutMs: number
    }
  /** A `session-requested` or `session-move-requested` failed. */
  | {
      readonly type: 'fail-session'
      readonly call: CallId
      readonly code: ErrorCode
      readonly outcome: Outcome
      readonly detail: string
    }
  | { readonly type: 'report'; readonly status: CoreStatus }
  /** Run another step after reading what has arrived, even if nothing has. Not answered. */
  | { readonly type: 'step-again' }
  /** The peer has handed over and does nothing more. */
  | { readonly type: 'finish-close' }
  /** Stop the peer, leave its data as it is, and report the failure. */
  | {
      readonly type: 'fail'
      readonly code: ErrorCode
      readonly detail: string
    }
  | FormationEffect
  | ArchiveEffect
  | SaveEffect

/** The effects of a peer with discovery. */
export type FormationEffect =
  /** Look up the addresses of the replicas. Answered by `discovered` or `discovery-failed`. */
  | { readonly type: 'discover' }
  /**
   * The same with a registry. A peer that searches publishes its entry, and any other peer removes it.
   * Answered by `registry-consulted`.
   */
  | { readonly type: 'consult-registry'; readonly use: RegistryUse }
  /** Delete what `persist-watch` has stored, durably. */
  | { readonly type: 'delete-watch' }
  /** Exchange announcements with the peer at this address. Answered by `probed`. */
  | { readonly type: 'probe'; readonly address: MemberAddress }
  /** Store this flag durably in the data directory. Answered by `directory-marked`. */
  | { readonly type: 'mark-directory'; readonly mark: DirectoryMark }
  /** Try to record this in the data directory (`watched`). Not answered. */
  | { readonly type: 'persist-watch'; readonly record: WatchRecord }
  /** Emit a warning for the operator. Not answered. */
  | { readonly type: 'warn'; readonly code: string; readonly message: string }
  /** Stop this peer in this step, replace its store, and start it again. Not answered. */
  | { readonly type: 'reopen'; readonly reopening: Reopening }
  /** From now on, keep links to these peers, as the peer `id` of this ensemble. Not answered. */
  | {
      readonly type: 'connect'
      readonly id: PeerId
      readonly ensembleId: EnsembleId
      readonly configuration: Configuration | null
      readonly peers: readonly (MemberAddress & { readonly id: PeerId })[]
    }
