/**
 * Events: the input of the pure core. The driver, which does all I/O, passes them in batches. Many report the result of
 * an effect (effects.ts). Their names are past participles.
 */
import type { LockBatch } from '../api/lock-line.ts'
import type { ArchiveEvent, SaveEvent } from './archive.ts'
import type { Listing, Registration } from './registry.ts'
import type { Identity } from '../access/acl.ts'
import type { MemberAddress } from '../ensemble/configuration.ts'
import type { Announcement, DirectoryMark, ProbeResult } from './announcement.ts'
import type { DirectoryId, PeerId, RequestId, SessionId } from '../ids.ts'
import type { LogRetention, MemoryBudget, MemorySize } from '../budgets.ts'
import type { Replica } from '../state/replica.ts'
import type { WriteRequest } from '../state/request.ts'
import type { WatchDepth } from '../session/watch-table.ts'
import type {
  ReadBefore,
  WireWatchMode,
  WireWatchRestoration,
  WireWatchType,
} from '../session/wire-watches.ts'
import type { Message } from './messages.ts'
import type { Page } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'
import type { Zxid } from '../zxid.ts'

/** The driver's number for a call, by which it finds the promise. Numbers increase within a peer. */
export type CallId = number

export type Event =
  /**
   * Advances the clocks. This is the first event of every batch.
   *
   * `nowMs` is monotonic. `wallMs` gives txns their timestamps, and reveals that the machine slept. `appAliveMs`, on
   * the clock of `nowMs`, is when the application was last seen running, which keeps its sessions alive. `dueMs` is
   * when the driver planned to wake an idle peer. `skippedMs` is added to txn timestamps, without counting as sleep.
   */
  | {
      readonly type: 'tick'
      readonly nowMs: number
      readonly wallMs: number
      readonly appAliveMs: number
      readonly dueMs?: number
      readonly skippedMs?: number | undefined
    }
  /** Both connections of a link are open, and the handshake is done. A peer with discovery has named its directory. */
  | {
      readonly type: 'link-up'
      readonly peer: PeerId
      readonly directoryId?: DirectoryId | undefined
      /** True if the link passes through the database. */
      readonly isIndirect?: boolean
    }
  /** A link is closed. No more answers will arrive on it. */
  | { readonly type: 'link-down'; readonly peer: PeerId; readonly reason: string }
  /** A message has arrived on an open link. */
  | { readonly type: 'message-received'; readonly from: PeerId; readonly message: Message }
  /** All appends up to `seq`, which is included, are durable. */
  | { readonly type: 'log-synced'; readonly seq: number }
  /** Answers `read-log`: consecutive pages, or none if the log no longer contains `after`. */
  | { readonly type: 'log-read'; readonly reader: number; readonly pages: readonly Page[] }
  /** The log cannot be read now, but is not known to be corrupt. */
  | { readonly type: 'log-read-failed'; readonly reader: number; readonly reason: string }
  /** The checkpoint and all its records are durable. */
  | { readonly type: 'checkpoint-written' }
  /** The checkpoint was not written, and the snapshot is corrupt. */
  | { readonly type: 'checkpoint-failed' }
  /** The snapshot on disk is corrupt, so the next checkpoint must be a full one. */
  | { readonly type: 'snapshot-corrupted' }
  /** A backup needs a snapshot with everything that is applied now. */
  | { readonly type: 'checkpoint-requested' }
  /** Answers `open-snapshot`: the transfer will read the snapshot of the page end `at`. */
  | { readonly type: 'snapshot-opened'; readonly transfer: number; readonly at: PageEnd }
  /** Answers `read-snapshot`. */
  | {
      readonly type: 'snapshot-read'
      readonly transfer: number
      readonly number: number
      readonly bytes: Uint8Array
      readonly last: boolean
    }
  /** Answers `write-snapshot`, except for the last chunk. */
  | { readonly type: 'snapshot-written'; readonly transfer: number; readonly number: number }
  /** Answers the last `write-snapshot`: the snapshot is durable, and was read again and verified. */
  | { readonly type: 'snapshot-received'; readonly transfer: number; readonly replica: Replica }
  /** The store makes progress with a long task, such as loading or verifying. */
  | { readonly type: 'store-progressed' }
  /** A transfer in either direction failed. Its written data is deleted. */
  | { readonly type: 'snapshot-failed'; readonly transfer: number; readonly reason: string }
  /**
   * The driver has measured this peer's memory. A leader refuses growth beyond the budget, and slows writes down while
   * more than `maxBacklogBytes` of changed data wait for a checkpoint. Until the first such event, only `limits` count.
   */
  | {
      readonly type: 'memory-measured'
      readonly budget: MemoryBudget
      readonly maxBacklogBytes: number
      /** True if a large checkpoint would fit easily. */
      readonly hasSpareMemory: boolean
      readonly size?: MemorySize
    }
  /** How late the peer's thread has been running for some seconds. */
  | { readonly type: 'lateness-measured'; readonly lateMs: number }
  /** The driver has measured the free space of the disk. `retention` takes the place of the same `limits`. */
  | { readonly type: 'disk-measured'; readonly retention: LogRetention }
  /** The application asks for a new session. */
  | {
      readonly type: 'session-requested'
      readonly call: CallId
      readonly timeoutMs: number
      readonly password: Uint8Array
    }
  /**
   * A client at this peer has proved that it owns a session, and wants this peer to host it. `replaces` is the zxid
   * since which the current host has had the session. That host is another peer, or this one before its restart.
   */
  | {
      readonly type: 'session-move-requested'
      readonly call: CallId
      readonly session: SessionId
      readonly replaces: Zxid
    }
  /**
   * The application has opened a read-only session, with a new number below 0. The ensemble does not
   * know it. A `close-session` request ends it at this peer.
   */
  | { readonly type: 'read-only-session-opened'; readonly session: SessionId }
  /** A hosted session has authenticated as these identities. They apply to its requests from now on. */
  | {
      readonly type: 'session-authenticated'
      readonly session: SessionId
      readonly identities: readonly Identity[]
    }
  /**
   * A hosted session sends a write. `requestId` is set if the client numbers its own requests. An id is repeated when
   * the client retries after a reconnect.
   */
  | {
      readonly type: 'request-received'
      readonly session: SessionId
      readonly call: CallId
      readonly request: WriteRequest
      /** Pipelined reads to run just before the write is applied. Answered with `wire-readings`. */
      readonly readsBefore?: readonly ReadBefore[]
      readonly requestId?: RequestId | undefined
    }
  /** A hosted session sends operations on the lock table. */
  | { readonly type: 'lock-batch-received'; readonly session: SessionId; readonly batch: LockBatch }
  /** A caller wants to read everything that was committed before this event. */
  | { readonly type: 'sync-requested'; readonly session: SessionId; readonly call: CallId }
  /** A caller has cancelled. A write that was not forwarded yet will not be. */
  | { readonly type: 'call-aborted'; readonly call: CallId }
  | {
      readonly type: 'watch-added'
      readonly session: SessionId
      readonly watch: number
      readonly path: string
      readonly depth: WatchDepth
    }
  | { readonly type: 'watch-removed'; readonly session: SessionId; readonly watch: number }
  /**
   * A message has arrived from the session's remote client. After the first such event, only these events keep the
   * session alive, and `appAliveMs` does not.
   */
  | { readonly type: 'session-heard'; readonly session: SessionId }
  /** A ZooKeeper client watches a path, on its current connection. */
  | {
      readonly type: 'wire-watch-added'
      readonly session: SessionId
      readonly path: string
      readonly mode: WireWatchMode
    }
  /** A ZooKeeper client asks whether it has such watches; `removes` also removes them. */
  | {
      readonly type: 'wire-watches-asked'
      readonly session: SessionId
      readonly call: CallId
      readonly path: string
      readonly watches: WireWatchType
      readonly removes: boolean
    }
  /** A ZooKeeper client has connected again, and sets the watches of its last connection again. */
  | {
      readonly type: 'wire-watches-restored'
      readonly session: SessionId
      readonly call: CallId
      readonly restoration: WireWatchRestoration
    }
  /** The connection of a ZooKeeper client is closed, and its watches end. */
  | { readonly type: 'wire-watches-dropped'; readonly session: SessionId }
  /**
   * The session gets no more heartbeats, so it expires. Tests use this to expire a single session, since `appAliveMs`
   * affects all sessions of a host.
   */
  | { readonly type: 'session-abandoned'; readonly session: SessionId }
  /** The application asks this peer to hand over its leadership: to the voter `to` if given, otherwise to any voter. */
  | { readonly type: 'hand-over-requested'; readonly to?: PeerId | undefined }
  /**
   * The application closes the peer, which hands over its leadership and then emits `finish-close`. With discovery the
   * peer first leaves the ensemble, unless `stays` is set. `withinMs` is the timeout for the whole shutdown.
   * `overtimeMs` extends it while the last voters wait for a successor.
   */
  | {
      readonly type: 'close-requested'
      readonly stays?: boolean
      readonly withinMs?: number
      readonly overtimeMs?: number
    }
  /** A session has made a linearizable read, so this peer should hold a read lease for a while. */
  | { readonly type: 'lease-wanted' }
  /** The process ends by an uncaught exception or `process.exit()`. */
  | { readonly type: 'process-exiting' }
  | FormationEvent
  | ArchiveEvent
  | SaveEvent

/** The events of a peer with discovery. */
export type FormationEvent =
  /** Answers `discover`. */
  | { readonly type: 'discovered'; readonly addresses: readonly MemberAddress[] }
  | { readonly type: 'discovery-failed'; readonly reason: string }
  /** Answers `consult-registry`. Only a lookup that has used the registry has a `listing` or a `failure`. */
  | {
      readonly type: 'registry-consulted'
      readonly own: Registration
      readonly listing?: Listing
      readonly failure?: string
    }
  /** Answers `probe`. */
  | { readonly type: 'probed'; readonly address: MemberAddress; readonly result: ProbeResult }
  /** Another peer has probed this one. */
  | { readonly type: 'announced'; readonly announcement: Announcement }
  /** The application still finishes its work before it closes the peer, and may be killed meanwhile (F22). */
  | { readonly type: 'stop-announced' }
  /** Answers `mark-directory`: the mark is durable. */
  | { readonly type: 'directory-marked'; readonly mark: DirectoryMark }
