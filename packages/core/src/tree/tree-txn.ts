/** The types of the changes that a txn (an entry of the replicated log) can make to the tree. */
import type { SessionId } from '../ids.ts'
import type { Acl } from '../access/acl.ts'
import type { Reap } from './reapables.ts'

/** The input of `Tree.apply`: a change that the leader has validated, with its final path and version. */
export type TreeTxn =
  | {
      readonly type: 'create'
      readonly path: string
      readonly data: Uint8Array | null
      /** The session whose end deletes the znode, or 0. */
      readonly ephemeralOwner: SessionId
      /** When the znode is deleted automatically. */
      readonly reap: Reap
      /** The parent's count of creates after this one, which is the next sequential suffix. */
      readonly parentCreateCount: number
      readonly acl: Acl
    }
  | {
      readonly type: 'set'
      readonly path: string
      readonly data: Uint8Array | null
      /** The znode's version after this change. */
      readonly version: number
    }
  | { readonly type: 'delete'; readonly path: string }
  /** `aversion` is the znode's ACL version after this change. */
  | {
      readonly type: 'set-acl'
      readonly path: string
      readonly acl: Acl
      readonly aversion: number
    }
  /** Changes nothing. It only gives a `check` its place in the results of a transaction. */
  | { readonly type: 'check'; readonly path: string }

/**
 * How long a znode lives. `persistent`: until it is deleted. `ephemeral`: at most as long as its
 * session. `container`: until its last child is deleted. `ttlMs`: until it has no children and was
 * not set for that long.
 */
export type CreateMode = 'persistent' | 'ephemeral' | 'container' | { readonly ttlMs: number }
