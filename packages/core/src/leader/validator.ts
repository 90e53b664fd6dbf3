/**
 * The context of one request while the leader checks it: the tree with all outstanding changes, the
 * limits, and the zxid, time and identities of the txn. The checks themselves are in prepare.ts and
 * prepare-create.ts.
 */
import { isAllowed, permissions, type Identity, type Permission } from '../access/acl.ts'
import { assert } from '../assert.ts'
import type { ErrorCode } from '../errors.ts'
import type { RequestId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import { parentOf, pathFault } from '../tree/path.ts'
import type { Zxid } from '../zxid.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'
import type { Refusal } from '../state/request.ts'
import { exceededLimit, type Growth } from './capacity.ts'
import { unlimitedMemory } from '../budgets.ts'
import type { PendingSession } from './pending-sessions.ts'
import { txnOf } from './txn-of.ts'
import type { Txn } from '../state/txn.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'
import type { PendingZnode } from './pending-znode.ts'

export type Composed = 'transaction' | 'create-with-parents' | 'delete-subtree'

const noIdentities: readonly Identity[] = []

export class Validator {
  readonly changes: OutstandingChanges
  readonly limits: Limits
  zxid = 0 as Zxid
  timeMs = 0
  requestId: RequestId = 0
  identities: readonly Identity[] = noIdentities
  memory = unlimitedMemory
  /** Returns true for a path at which nobody may create a znode, not even a superuser. */
  isClosed: (path: string) => boolean = () => false

  constructor(changes: OutstandingChanges, limits: Limits) {
    this.changes = changes
    this.limits = limits
  }

  /** Starts the next txn. Txns that the leader initiates (session expiry, reaping) have no request id. */
  begin(zxid: Zxid, timeMs: number, requestId: RequestId = 0, identities = noIdentities): void {
    this.zxid = zxid
    this.timeMs = timeMs
    this.changes.timeMs = timeMs
    this.requestId = requestId
    this.identities = identities
  }

  may(znode: PendingZnode, wanted: Permission): boolean {
    return isAllowed(znode.acl, permissions[wanted], this.identities)
  }

  /** Returns a znode that must exist, because an earlier check has found it. */
  existing(path: string): PendingZnode {
    const znode = this.changes.get(path)
    assert(znode !== undefined, 'D5: a znode that was checked before exists')
    return znode
  }

  parentOf(path: string): PendingZnode {
    return this.existing(parentOf(path))
  }

  refusal(code: ErrorCode, path: string, limit: keyof Limits | null = null): Refusal {
    // A refusal is a txn too, so a path that was too long is cut.
    return { code, path: path.slice(0, this.limits.maxPathLength), operation: 0, limit }
  }

  /** Returns the refusal for a missing znode: `BAD_ARGUMENT` for an invalid path, else `NO_NODE`. */
  absent(path: string): Refusal {
    return this.refusal(pathFault(path) === null ? 'NO_NODE' : 'BAD_ARGUMENT', path)
  }

  /** Returns a refusal if the tree cannot grow this much at this path, otherwise `null`. */
  refuseOverCapacity(path: string, growth: Growth): Refusal | null {
    const exceeded = exceededLimit(this.changes, this.limits, path, growth, this.memory.maxZnodes)
    return exceeded === null ? null : this.refusal(exceeded.code, path, exceeded.limit)
  }

  /** Builds one txn from several changes. */
  composed(session: PendingSession, type: Composed, txns: readonly TreeTxn[]): Txn {
    return { timeMs: this.timeMs, session: session.id, requestId: this.requestId, type, txns }
  }

  /** Builds the txn for a single change, or for a refusal. */
  answer(session: PendingSession, outcome: TreeTxn | Refusal): Txn {
    return txnOf(this.timeMs, session.id, this.requestId, outcome)
  }
}
