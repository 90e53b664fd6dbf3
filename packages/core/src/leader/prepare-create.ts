/**
 * Checks creates of every mode, sequential or not, with or without missing parents. The checks and
 * their order are ZooKeeper's (docs/internals/zookeeper-parity.md).
 *
 * The leader checks each create against the tree including outstanding (not yet applied) txns. A valid create is added
 * to those changes at once, so that the next request sees it.
 *
 * Invariants: D4 missing parents are created together with the znode, or not at all; Q1 the number of a
 * sequential name is the parent's count of creates, outstanding ones included; S3 an ephemeral is
 * refused if the deletions of all its session's ephemerals would no longer fit into one txn (ZOOKEEPER-4306).
 */
import { normalizeAcl, type Acl } from '../access/acl.ts'
import { noSession } from '../ids.ts'
import { pathFault, sequentialName } from '../tree/path.ts'
import { isMode, reapOf } from '../tree/reapables.ts'
import type { Validator } from './validator.ts'
import type { CreateOperation, Refusal } from '../state/request.ts'
import type { PendingSession } from './pending-sessions.ts'
import {
  exceededEphemeralLimit,
  limitReachedBy,
  stepBytes,
  txnOverheadBytes,
} from '../state/txn-bytes.ts'
import type { Txn } from '../state/txn.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'
import type { PendingZnode } from './pending-znode.ts'

type CreateTxn = TreeTxn & { readonly type: 'create' }
/** The data and mode of a new znode. */
type Shape = Pick<CreateOperation, 'data' | 'mode'>

export class CreatePreparation {
  readonly #validator: Validator

  constructor(validator: Validator) {
    this.#validator = validator
  }

  create(session: PendingSession, operation: CreateOperation): TreeTxn | Refusal {
    if (!isMode(operation.mode)) return this.#validator.refusal('BAD_ARGUMENT', operation.path)
    const limit = limitReachedBy(
      this.#validator.limits,
      operation.path,
      operation.data,
      operation.acl,
    )
    if (limit !== null) return this.#validator.refusal('LIMIT_EXCEEDED', operation.path, limit)
    if (!operation.path.includes('/') || operation.path.includes('\0')) {
      return this.#validator.refusal('BAD_ARGUMENT', operation.path)
    }
    const acl = normalizeAcl(operation.acl, this.#validator.identities)
    if (acl === undefined) return this.#validator.refusal('INVALID_ACL', operation.path)
    const parent = this.#validator.changes.parentOf(operation.path)
    if (parent === undefined) return this.#validator.refusal('NO_NODE', operation.path)
    if (!this.#validator.may(parent, 'create') || this.#validator.isClosed(operation.path))
      return this.#validator.refusal('NO_AUTH', operation.path)
    const path = operation.sequential
      ? sequentialName(operation.path, parent.createCount)
      : operation.path
    const refusal =
      this.#refuseName(path) ??
      this.#refuseOwner(session, operation, path, parent) ??
      this.#refuseOverCapacity(operation, path, parent)
    return refusal ?? this.#recordCreate(session, operation, path, acl, parent)
  }

  /**
   * Creates missing ancestors first. If none is missing, this is a plain create. Unlike `create`, returns a complete
   * txn: `Validator.answer` wraps a change or a refusal in one.
   */
  createWithParents(session: PendingSession, operation: CreateOperation): Txn {
    const parent = operation.path.includes('/')
      ? this.#validator.changes.parentOf(operation.path)
      : undefined
    if (parent !== undefined)
      return this.#validator.answer(session, this.create(session, operation))

    if (!isMode(operation.mode)) {
      return this.#validator.answer(
        session,
        this.#validator.refusal('BAD_ARGUMENT', operation.path),
      )
    }
    const path = operation.sequential ? sequentialName(operation.path, 0) : operation.path
    const limit = limitReachedBy(
      this.#validator.limits,
      operation.path,
      operation.data,
      operation.acl,
    )
    if (limit !== null) {
      return this.#validator.answer(
        session,
        this.#validator.refusal('LIMIT_EXCEEDED', operation.path, limit),
      )
    }
    const misnamed = this.#refuseName(path)
    if (misnamed !== null) return this.#validator.answer(session, misnamed)
    const acl = normalizeAcl(operation.acl, this.#validator.identities)
    if (acl === undefined)
      return this.#validator.answer(session, this.#validator.refusal('INVALID_ACL', path))

    const { missing, ancestor } = this.#validator.changes.above(path)
    const bytes = missing.reduce(
      (sum, above) => sum + stepBytes(above, null, acl),
      txnOverheadBytes + stepBytes(path, operation.data, acl),
    )
    if (!this.#validator.may(ancestor, 'create') || this.#validator.isClosed(path)) {
      return this.#validator.answer(session, this.#validator.refusal('NO_AUTH', path))
    }
    const refusal = this.#refuseOwner(session, operation, path, ancestor)
    if (refusal !== null) return this.#validator.answer(session, refusal)
    if (bytes > this.#validator.limits.maxTxnBytes) {
      return this.#validator.answer(
        session,
        this.#validator.refusal('LIMIT_EXCEEDED', path, 'maxTxnBytes'),
      )
    }

    return this.#createAll(session, operation, path, acl, ancestor, missing)
  }

  /** Creates the missing ancestors and the znode, or refuses all of it. */
  #createAll(
    session: PendingSession,
    operation: CreateOperation,
    path: string,
    acl: Acl,
    ancestor: PendingZnode,
    missing: readonly string[],
  ): Txn {
    const { changes } = this.#validator
    const parent = { data: null, mode: 'persistent' } as const
    const txns: TreeTxn[] = []
    let above = ancestor
    changes.begin()
    for (const one of [...missing, path]) {
      const shape = one === path ? operation : parent
      const full = this.#refuseOverCapacity(shape, one, above)
      if (full !== null) {
        changes.rollBack()
        return this.#validator.answer(session, { ...full, path })
      }
      txns.push(this.#recordCreate(session, shape, one, acl, above))
      above = this.#validator.existing(one)
    }
    changes.keep()
    return this.#validator.composed(session, 'create-with-parents', txns)
  }

  #recordCreate(
    session: PendingSession,
    { data, mode }: Shape,
    path: string,
    acl: Acl,
    parent: PendingZnode,
  ): CreateTxn {
    const owner = mode === 'ephemeral' ? session : null
    const { changes, zxid } = this.#validator
    const parentCreateCount = changes.create(path, parent, { owner, acl, data }, zxid)
    const ephemeralOwner = owner?.id ?? noSession
    const reap = reapOf(mode)
    return { type: 'create', path, data, ephemeralOwner, reap, parentCreateCount, acl }
  }

  /** Returns a refusal if the path is invalid, too long or taken, otherwise `null`. */
  #refuseName(path: string): Refusal | null {
    if (pathFault(path) !== null) return this.#validator.refusal('BAD_ARGUMENT', path)
    if (path.length > this.#validator.limits.maxPathLength) {
      return this.#validator.refusal('LIMIT_EXCEEDED', path, 'maxPathLength')
    }
    return this.#validator.changes.get(path) === undefined
      ? null
      : this.#validator.refusal('NODE_EXISTS', path)
  }

  /** Returns a refusal if the parent is ephemeral, or the session has too many ephemerals. */
  #refuseOwner(
    session: PendingSession,
    { mode }: CreateOperation,
    path: string,
    parent: PendingZnode,
  ): Refusal | null {
    if (parent.ephemeralOwner !== noSession) {
      return this.#validator.refusal('NO_CHILDREN_FOR_EPHEMERALS', path)
    }
    if (mode !== 'ephemeral') return null
    const limit = exceededEphemeralLimit(this.#validator.limits, session, path)
    return limit === null ? null : this.#validator.refusal('LIMIT_EXCEEDED', path, limit)
  }

  #refuseOverCapacity({ data }: Shape, path: string, parent: PendingZnode): Refusal | null {
    const growth = { siblings: parent.childCount, bytes: data?.byteLength ?? 0 }
    return this.#validator.refuseOverCapacity(path, growth)
  }
}
