/**
 * Turns requests into txns, at the leader. Every accepted request becomes exactly one txn: its change
 * or a refusal. It is checked against the tree and the sessions with all outstanding changes. The
 * checks and their order are ZooKeeper's (docs/internals/zookeeper-parity.md).
 *
 * Creates are in prepare-create.ts, batches in prepare-batch.ts, size limits in capacity.ts. request-processor.ts and paginate.ts decide
 * which requests become txns, and when.
 *
 * Invariants: D4 a transaction changes everything or nothing; D5 a refusal changes nothing; S3 the txn
 * that ends a session names all its ephemerals (ZOOKEEPER-1367); D6 a container or a znode with a TTL
 * is not deleted too early, and not while it has children.
 */
import { normalizeAcl } from '../access/acl.ts'
import { assert } from '../assert.ts'
import { noSession } from '../ids.ts'
import type { Limits } from '../limits.ts'
import {
  encodeMarker,
  markerAcl,
  markerParent,
  markerPath,
  markerTxn,
  type ArchiveMarker,
} from '../state/archive-marker.ts'
import { parentOf, pathFault } from '../tree/path.ts'
import { isReapable } from '../tree/reapables.ts'
import { isSystemPath } from '../tree/system-znodes.ts'
import type { Zxid } from '../zxid.ts'
import { Validator } from './validator.ts'
import { footprintOf, type MemoryBudget } from '../budgets.ts'
import { growthLimit } from './growth-limit.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'
import { batchRefusals, expandBatch } from './prepare-batch.ts'
import { CreatePreparation } from './prepare-create.ts'
import {
  anyVersion,
  type BatchRequest,
  type CheckOperation,
  type DeleteOperation,
  type ForwardedRequest,
  type Operation,
  type Refusal,
  type SetAclOperation,
  type SetOperation,
  type TreeRequest,
} from '../state/request.ts'
import type { PendingSession } from './pending-sessions.ts'
import { limitReachedBy, stepBytes, stepBytesOf, txnOverheadBytes } from '../state/txn-bytes.ts'
import type { Txn } from '../state/txn.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'
import type { PendingZnode } from './pending-znode.ts'

/**
 * Bounds the znodes that one transaction may visit: 4 times the tree's size, but at least 1,000,000. Creating a quota's
 * stats znode walks its subtree, so thousands of such operations could block the leader, and later every peer that
 * applies them.
 */
const maxTreeWalks = 4
const minWalked = 1_000_000

export class Preparation {
  readonly #validator: Validator
  readonly #creates: CreatePreparation

  constructor(changes: OutstandingChanges, limits: Limits) {
    this.#validator = new Validator(changes, limits)
    this.#creates = new CreatePreparation(this.#validator)
  }

  set memory(budget: MemoryBudget) {
    this.#validator.memory = budget
  }

  set isClosed(isClosed: Validator['isClosed']) {
    this.#validator.isClosed = isClosed
  }

  /** Returns the txn for a request at `zxid`, and adds its changes to the outstanding ones. */
  prepare(
    session: PendingSession,
    { requestId, identities }: ForwardedRequest,
    request: TreeRequest,
    zxid: Zxid,
    timeMs: number,
  ): Txn {
    assert(!session.isClosing, 'S3: no request is judged after its session ends')
    this.#validator.begin(zxid, timeMs, requestId, identities)
    const { changes, memory } = this.#validator
    const bytes = footprintOf(changes.znodeCount, changes.treeBytes)
    const mayGrow =
      request.type === 'create' || request.type === 'set' || request.type === 'transaction'
    if (bytes < memory.evictingBytes || !mayGrow) return this.#judge(session, request)

    // Judge first, so that a request which fails anyway gets its own error.
    const operations = request.type === 'transaction' ? request.operations : [request]
    const { bytes: maxGrowth, operation } = growthLimit(memory, changes, operations)
    const txn = changes.tentatively(
      () => this.#judge(session, request),
      () => footprintOf(changes.znodeCount, changes.treeBytes) <= bytes + maxGrowth,
    )
    if (txn !== undefined) return txn
    const refusal = this.#validator.refusal('LIMIT_EXCEEDED', operations[operation]?.path ?? '')
    return this.#validator.answer(session, { ...refusal, operation })
  }

  #judge(session: PendingSession, request: TreeRequest): Txn {
    switch (request.type) {
      case 'set':
        return this.#validator.answer(session, this.#set(request))
      case 'set-acl':
        return this.#validator.answer(session, this.#setAcl(request))
      case 'create':
        return request.parents
          ? this.#creates.createWithParents(session, request)
          : this.#validator.answer(session, this.#creates.create(session, request))
      case 'delete':
        return request.recursive
          ? this.#deleteSubtree(session, request)
          : this.#validator.answer(session, this.#delete(request))
      case 'transaction':
        return this.#transaction(session, request.operations)
      case 'batch':
        return this.#batch(session, request)
      case 'close-session':
        return this.#close(session, 'closed', session)
    }
  }

  #batch(session: PendingSession, request: BatchRequest): Txn {
    const validator = this.#validator
    const { changes, memory } = validator
    // Only the writer can choose what to evict, or which of its calls fail for lack of memory.
    const isTight = footprintOf(changes.znodeCount, changes.treeBytes) >= memory.evictingBytes
    const expanded = isTight ? batchRefusals.declined : expandBatch(validator, request)
    if (typeof expanded !== 'string') return this.#transaction(session, expanded)
    return validator.answer(session, validator.refusal(expanded, request.path))
  }

  /** Returns the txn that ends an expired session. */
  expire(session: PendingSession, zxid: Zxid, timeMs: number): Txn {
    this.#validator.begin(zxid, timeMs)
    return this.#close(session, 'expired', null)
  }

  /**
   * Returns the txn that deletes an empty container or a znode whose TTL is over, or `null` if it must stay
   * (D6). A znode with outstanding changes is left for the next time.
   */
  reap(path: string, zxid: Zxid, timeMs: number): Txn | null {
    const znode = this.#validator.changes.settled(path)
    if (znode === undefined || !isReapable(znode, timeMs)) return null
    this.#validator.changes.delete(
      this.#validator.existing(path),
      this.#validator.parentOf(path),
      zxid,
    )
    return { timeMs, session: noSession, requestId: 0, type: 'delete', path }
  }

  /** Returns the txn that writes the archive's marker. No limit and no ACL can refuse it. */
  mark(marker: ArchiveMarker, zxid: Zxid, timeMs: number): Txn {
    this.#validator.begin(zxid, timeMs)
    const { changes } = this.#validator
    const [znode, data] = [changes.get(markerPath), encodeMarker(marker)]
    const created = { data, acl: markerAcl, owner: null }
    const next =
      znode === undefined
        ? {
            parentCreateCount: changes.create(
              markerPath,
              this.#validator.existing(markerParent),
              created,
              zxid,
            ),
          }
        : { version: changes.set(znode, data, zxid) }
    return { timeMs, session: noSession, requestId: 0, ...markerTxn(data, next) }
  }

  #set(operation: SetOperation): TreeTxn | Refusal {
    const { path, data } = operation
    const limit = limitReachedBy(this.#validator.limits, path, data)
    if (limit !== null) return this.#validator.refusal('LIMIT_EXCEEDED', path, limit)
    const znode = this.#validator.changes.get(path)
    if (znode === undefined) return this.#validator.absent(path)
    if (!this.#validator.may(znode, 'write')) return this.#validator.refusal('NO_AUTH', path)
    const bytes = (data?.byteLength ?? 0) - znode.dataLength
    const full = this.#validator.refuseOverCapacity(path, { siblings: null, bytes })
    if (full !== null) return full
    if (operation.version !== anyVersion && operation.version !== znode.version) {
      return this.#validator.refusal('BAD_VERSION', path)
    }
    return {
      type: 'set',
      path,
      data,
      version: this.#validator.changes.set(znode, data, this.#validator.zxid),
    }
  }

  #setAcl(operation: SetAclOperation): TreeTxn | Refusal {
    const { path, version } = operation
    if (pathFault(path) !== null) return this.#validator.refusal('BAD_ARGUMENT', path)
    const acl = normalizeAcl(operation.acl, this.#validator.identities)
    if (acl === undefined) return this.#validator.refusal('INVALID_ACL', path)
    if (txnOverheadBytes + stepBytes(path, null, acl) > this.#validator.limits.maxTxnBytes) {
      return this.#validator.refusal('LIMIT_EXCEEDED', path, 'maxTxnBytes')
    }
    const znode = this.#validator.changes.get(path)
    if (znode === undefined) return this.#validator.refusal('NO_NODE', path)
    if (!this.#validator.may(znode, 'admin')) return this.#validator.refusal('NO_AUTH', path)
    if (version !== anyVersion && version !== znode.aversion) {
      return this.#validator.refusal('BAD_VERSION', path)
    }
    return {
      type: 'set-acl',
      path,
      acl,
      aversion: this.#validator.changes.setAcl(znode, acl, this.#validator.zxid),
    }
  }

  #check(operation: CheckOperation): TreeTxn | Refusal {
    const { path, version } = operation
    const znode = this.#validator.changes.get(path)
    if (znode === undefined) return this.#validator.absent(path)
    if (!this.#validator.may(znode, 'read')) return this.#validator.refusal('NO_AUTH', path)
    if (version !== anyVersion && version !== znode.version) {
      return this.#validator.refusal('BAD_VERSION', path)
    }
    return { type: 'check', path }
  }

  #delete(operation: DeleteOperation): TreeTxn | Refusal {
    const { path } = operation
    const znode = this.#deletable(operation)
    if ('code' in znode) return znode
    if (znode.childCount > 0) return this.#validator.refusal('NOT_EMPTY', path)
    this.#validator.changes.delete(znode, this.#validator.parentOf(path), this.#validator.zxid)
    return { type: 'delete', path }
  }

  #deleteSubtree(session: PendingSession, operation: DeleteOperation): Txn {
    const root = this.#deletable(operation)
    if ('code' in root) return this.#validator.answer(session, root)
    if (root.childCount === 0) return this.#validator.answer(session, this.#delete(operation))
    const { path } = operation
    const paths = this.#validator.changes.subtreeOf(
      path,
      this.#validator.limits.maxTxnBytes - txnOverheadBytes,
    )
    if (paths === null) {
      return this.#validator.answer(
        session,
        this.#validator.refusal('LIMIT_EXCEEDED', path, 'maxTxnBytes'),
      )
    }
    if (!paths.every((path) => this.#validator.may(this.#validator.parentOf(path), 'delete'))) {
      return this.#validator.answer(session, this.#validator.refusal('NO_AUTH', path))
    }
    const txns = paths.map((one): TreeTxn => {
      this.#validator.changes.delete(
        this.#validator.existing(one),
        this.#validator.parentOf(one),
        this.#validator.zxid,
      )
      return { type: 'delete', path: one }
    })
    return this.#validator.composed(session, 'delete-subtree', txns)
  }

  #transaction(session: PendingSession, operations: readonly Operation[]): Txn {
    if (operations.length > this.#validator.limits.maxOperations) {
      return this.#validator.answer(
        session,
        this.#validator.refusal('LIMIT_EXCEEDED', '', 'maxOperations'),
      )
    }
    const { changes } = this.#validator
    const walksUpTo = changes.walkedCount + Math.max(maxTreeWalks * changes.znodeCount, minWalked)
    changes.begin()
    const txns: TreeTxn[] = []
    let bytes = txnOverheadBytes
    for (const operation of operations) {
      let outcome = this.#operate(session, operation)
      if (!('code' in outcome)) {
        bytes += stepBytesOf(outcome)
        if (bytes > this.#validator.limits.maxTxnBytes) {
          outcome = this.#validator.refusal('LIMIT_EXCEEDED', operation.path, 'maxTxnBytes')
        } else if (changes.walkedCount > walksUpTo) {
          outcome = this.#validator.refusal('LIMIT_EXCEEDED', operation.path, 'maxOperations')
        }
      }
      if ('code' in outcome) {
        changes.rollBack()
        return this.#validator.answer(session, { ...outcome, operation: txns.length })
      }
      txns.push(outcome)
    }
    changes.keep()
    return this.#validator.composed(session, 'transaction', txns)
  }

  #operate(session: PendingSession, operation: Operation): TreeTxn | Refusal {
    switch (operation.type) {
      case 'create':
        return this.#creates.create(session, operation)
      case 'set':
        return this.#set(operation)
      case 'delete':
        return this.#delete(operation)
      case 'check':
        return this.#check(operation)
    }
  }

  #close(
    closed: PendingSession,
    reason: 'closed' | 'expired',
    requester: PendingSession | null,
  ): Txn {
    const paths = this.#validator.changes.ephemeralsOf(closed)
    for (const path of paths) {
      this.#validator.changes.delete(
        this.#validator.existing(path),
        this.#validator.parentOf(path),
        this.#validator.zxid,
      )
    }
    closed.isClosing = true
    return {
      timeMs: this.#validator.timeMs,
      session: requester?.id ?? noSession,
      requestId: this.#validator.requestId,
      type: 'close-session',
      closed: closed.id,
      reason,
      paths,
    }
  }

  /** Returns the znode to delete, or a refusal: invalid path, no permission, no znode, wrong version. */
  #deletable({ path, version }: DeleteOperation): PendingZnode | Refusal {
    if (isSystemPath(path) || !path.includes('/') || path.includes('\0')) {
      return this.#validator.refusal('BAD_ARGUMENT', path)
    }
    const parent = this.#validator.changes.get(parentOf(path))
    if (parent !== undefined && !this.#validator.may(parent, 'delete')) {
      return this.#validator.refusal('NO_AUTH', path)
    }
    const znode = this.#validator.changes.get(path)
    if (znode === undefined) return this.#validator.refusal('NO_NODE', path)
    return version === anyVersion || version === znode.version
      ? znode
      : this.#validator.refusal('BAD_VERSION', path)
  }
}
