/**
 * Requests of sessions, and their results.
 *
 * Only writes go to the leader. A session's *host*, the peer that it uses, forwards them. The leader checks each one
 * against the tree as it will be after all proposed txns, and turns it into exactly one txn: the change or a refusal.
 * For reads see read.ts.
 */
import type { Configuration, Member } from '../ensemble/configuration.ts'
import type { AclEntry, Identity } from '../access/acl.ts'
import type { ErrorCode } from '../errors.ts'
import type { RequestId, SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import type { Stat } from '../tree/znode.ts'
import type { Zxid } from '../zxid.ts'
import type { CreateMode } from '../tree/tree-txn.ts'

/** Matches every version, so the operation is unconditional. */
export const anyVersion = -1

export interface CreateOperation {
  readonly type: 'create'
  readonly path: string
  /** `null` means no data, which differs from zero bytes. */
  readonly data: Uint8Array | null
  readonly mode: CreateMode
  /** Appends the parent's count of creates to the path, as ten digits. */
  readonly sequential: boolean
  /** The permissions; with `null` everybody may do everything. */
  readonly acl: readonly AclEntry[] | null
}
export interface SetOperation {
  readonly type: 'set'
  readonly path: string
  readonly data: Uint8Array | null
  readonly version: number
}
export interface DeleteOperation {
  readonly type: 'delete'
  readonly path: string
  readonly version: number
}
/** `version` is the version of the ACL: `aversion` in the stat. */
export interface SetAclOperation {
  readonly type: 'set-acl'
  readonly path: string
  readonly acl: readonly AclEntry[]
  readonly version: number
}
export interface CheckOperation {
  readonly type: 'check'
  readonly path: string
  readonly version: number
}

/** One step of a transaction. All but `check` are also requests of their own. */
export type Operation = CreateOperation | SetOperation | DeleteOperation | CheckOperation

/** Changes of a map, a limiter or a counter, which the leader turns into a transaction (leader/prepare-batch.ts). */
export interface BatchRequest {
  readonly type: 'batch'
  /** The writer's receipt, or the counter. */
  readonly path: string
  readonly data: Uint8Array
  /** The permissions of the znodes that it creates. */
  readonly acl: readonly AclEntry[] | null
}

/** A write to the tree, or a request to close the session. */
export type TreeRequest =
  /** `parents` also creates missing ancestors, as persistent znodes without data. */
  | (CreateOperation & { readonly parents: boolean })
  | SetOperation
  | SetAclOperation
  /** `recursive` deletes the whole subtree in one txn. `version` is that of its root. */
  | (DeleteOperation & { readonly recursive: boolean })
  /** All operations or none. Later ones see the changes of earlier ones. */
  | { readonly type: 'transaction'; readonly operations: readonly Operation[] }
  | BatchRequest
  | { readonly type: 'close-session' }

/** Replaces the members of the ensemble, if the current configuration has `version`. */
export interface Reconfiguration {
  readonly type: 'reconfigure'
  readonly members: readonly Member[]
  readonly version: number
}

/** A write that a host forwards to the leader. */
export type WriteRequest = TreeRequest | Reconfiguration

/** The result of one committed operation. */
export type OperationResult =
  | { readonly type: 'create'; readonly path: string; readonly stat: Stat }
  | { readonly type: 'set' | 'set-acl'; readonly stat: Stat }
  | { readonly type: 'delete' }
  | { readonly type: 'check' }

/** The result of a committed write. */
export type WriteResult =
  | OperationResult
  | { readonly type: 'transaction'; readonly results: readonly OperationResult[] }
  /** The znode that has the results of a batch, right after it. */
  | { readonly type: 'batch'; readonly data: Uint8Array; readonly stat: Stat }
  | { readonly type: 'close-session' }
  | { readonly type: 'reconfigure'; readonly configuration: Configuration }

/** The reason for a refused write, as recorded in its txn. */
export interface Refusal {
  readonly code: ErrorCode
  /** The refused path; in a transaction, that of the failing operation. */
  readonly path: string
  /** In a transaction, the index of the failing operation; otherwise 0. */
  readonly operation: number
  /**
   * The exceeded limit, if the code is `LIMIT_EXCEEDED`. With that code, `null` means that the leader is short of
   * memory.
   */
  readonly limit: keyof Limits | null
}

/** A write that was sent from the session's host to the leader. */
export interface ForwardedRequest {
  readonly session: SessionId
  readonly requestId: RequestId
  /** The txn that made the sender the session's host: a create or a move (S7). */
  readonly hostedSince: Zxid
  /** The session's identities at the time of the call. */
  readonly identities: readonly Identity[]
  readonly request: WriteRequest
}

/** A request for a new session. A repeated request is recognized by its password. */
export interface SessionRequest {
  readonly timeoutMs: number
  /** 16 random bytes from the driver of the session's host. */
  readonly password: Uint8Array
}

/** A request to move a session to the sender. It is ignored if the session has moved since `replaces`. */
export interface SessionMove {
  readonly session: SessionId
  /** The session's `hostedSince` as the sender knows it: the zxid of its create or of its last move. */
  readonly replaces: Zxid
}
