/**
 * The contents of a snapshot, and how a checkpoint hands over its changes. This is the core's side
 * of incremental snapshots; how records are stored on disk is up to the storage package.
 */
import type { Acl } from '../access/acl.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import type { PeerId, RequestId, SessionId } from '../ids.ts'
import type { PageEnd } from '../zxid.ts'
import type { Zxid } from '../zxid.ts'
import type { Reap } from './reapables.ts'

/** All fields of a znode, without its children, which are znodes themselves. */
export interface ZnodeRecord {
  readonly path: string
  readonly data: Uint8Array | null
  readonly czxid: Zxid
  readonly mzxid: Zxid
  readonly pzxid: Zxid
  readonly ctime: number
  readonly mtime: number
  readonly version: number
  /** Number of children ever created here, which is the next sequential suffix. An int32. */
  readonly createCount: number
  readonly aversion: number
  readonly ephemeralOwner: SessionId
  /** Whether the znode is deleted automatically: never, after a TTL, or as an emptied container. */
  readonly reap: Reap
  /** The access list; `null` lets every session do everything. */
  readonly acl: Acl
}

export interface SessionRecord {
  readonly id: SessionId
  readonly timeoutMs: number
  readonly password: Uint8Array
  /** The peer that hosts the session, and the txn that made it the host. */
  readonly host: PeerId
  readonly hostedSince: Zxid
  /** The session's last request in the log (R2). */
  readonly lastRequestId: RequestId
}

/** One change of the snapshot: a record in its new state, or a deletion. */
export type SnapshotRecord =
  | { readonly type: 'znode'; readonly znode: ZnodeRecord }
  | { readonly type: 'znode-gone'; readonly path: string }
  | { readonly type: 'session'; readonly session: SessionRecord }
  | { readonly type: 'session-gone'; readonly id: SessionId }

/** Describes the whole snapshot. Written in the same atomic batch as the records. */
export interface SnapshotSummary {
  /** The snapshot's position in the log: the end of the last page (batch of txns) that it contains. */
  readonly end: PageEnd
  /** The hash of the replicated state at `end`, as 16 hexadecimal digits. */
  readonly digest: string
  readonly znodeCount: number
  readonly sessionCount: number
  /** The configuration in force at `end`, or `null` if the ensemble has not been founded yet. */
  readonly configuration: Configuration | null
}

/**
 * A frozen set of changes for the snapshot. The tree may change meanwhile, but the records show the
 * state at `summary.end`.
 */
export interface Checkpoint {
  readonly summary: SnapshotSummary
  /** The estimated size of the whole state, from which the store judges how much of its space is garbage. */
  readonly liveBytes?: number
  /** True if it has every record, and replaces the snapshot. */
  readonly isFull?: boolean
  /**
   * Takes up to `max` more records; empty after the last one. With `borrows`, take one record and encode it at once:
   * its data is not copied (`Znode.borrowData`).
   */
  take(max: number, borrows?: boolean): readonly SnapshotRecord[]
}
