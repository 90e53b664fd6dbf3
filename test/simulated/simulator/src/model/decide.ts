/**
 * Validates a request against the model's state: returns the txn that it must become, or its
 * refusal. The checks are made in ZooKeeper's order, see docs/internals/zookeeper-parity.md. All tests that
 * need these rules use this model. It shares no code with the core.
 */
import type {
  Acl,
  AclEntry,
  CreateOperation,
  DeleteOperation,
  ErrorCode,
  Identity,
  Limits,
  Operation,
  Refusal,
  SessionId,
  SetAclOperation,
  SetOperation,
  TreeRequest,
  TreeTxn,
  Txn,
  Zxid,
} from '@conclave/core/internal'
import { isSystem } from '@conclave/sim'
import { mayDo, resolveAcl, type Permission } from './access.ts'
import { ephemeralsOf, Overlay, type Znodes } from './overlay.ts'
import { isBelow, isLegal, parentPathOf, suffixOf } from './paths.ts'
import { isBeyondQuota } from './quotas.ts'
import { childCountOf, int32, nextVersion, type ModelZnode } from './znode.ts'

/** The limits that the model checks. It does not check the size of txns. */
export type ModelLimits = Pick<
  Limits,
  | 'maxDataBytes'
  | 'maxPathLength'
  | 'maxOperations'
  | 'maxSessionEphemerals'
  | 'maxChildren'
  | 'maxZnodes'
  | 'maxTreeBytes'
>

export const noLimits: ModelLimits = {
  maxDataBytes: Infinity,
  maxPathLength: Infinity,
  maxOperations: Infinity,
  maxSessionEphemerals: Infinity,
  maxChildren: Infinity,
  maxZnodes: Infinity,
  maxTreeBytes: Infinity,
}

/** The sender of a request: a live session, with the identities that it had authenticated by then. */
export interface Requester {
  readonly session: SessionId
  readonly identities: readonly Identity[]
}

/** A txn without its header. */
export type Outcome =
  | TreeTxn
  | {
      readonly type: 'transaction' | 'create-with-parents' | 'delete-subtree'
      readonly txns: readonly TreeTxn[]
    }
  | {
      readonly type: 'close-session'
      readonly closed: SessionId
      readonly reason: 'closed'
      readonly paths: readonly string[]
    }
  | ({ readonly type: 'refuse' } & Refusal)

/** Validates one request. The tree stays as it is. */
export function decide(
  request: TreeRequest,
  requester: Requester,
  tree: Znodes,
  limits: ModelLimits = noLimits,
): Outcome {
  const oracle = new RequestOracle(requester, tree, limits)
  try {
    return oracle.decide(request)
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    const { code, limit } = error
    const path = error.path.slice(0, limits.maxPathLength)
    return { type: 'refuse', code, path, operation: oracle.done, limit }
  }
}

/** Sorts the txn's deletes for comparison, since the leader may choose any order that deletes children first. */
export function inOneOrder(txn: Txn): Txn {
  if (txn.type === 'close-session') return { ...txn, paths: [...txn.paths].sort() }
  if (txn.type !== 'delete-subtree') return txn
  return { ...txn, txns: [...txn.txns].sort((a, b) => (a.path < b.path ? -1 : 1)) }
}

/** Ends the validation at the first check that fails. */
class Refused extends Error {
  readonly code: ErrorCode
  readonly path: string
  readonly limit: keyof ModelLimits | null

  constructor(code: ErrorCode, path: string, limit: keyof ModelLimits | null = null) {
    super(code)
    this.code = code
    this.path = path
    this.limit = limit
  }
}

const maxTtlMs = 2 ** 40 - 1

function lengthOf(data: Uint8Array | null): number {
  return data?.length ?? 0
}

class RequestOracle {
  /** How many operations of a transaction are validated. */
  done = 0
  readonly #requester: Requester
  readonly #limits: ModelLimits
  /** The tree after the operations that are validated. */
  readonly #tree: Overlay

  constructor(requester: Requester, tree: Znodes, limits: ModelLimits) {
    this.#requester = requester
    this.#limits = limits
    this.#tree = new Overlay(tree)
  }

  decide(request: TreeRequest): Outcome {
    switch (request.type) {
      case 'create':
        return request.parents ? this.#createWithParents(request) : this.#create(request)
      case 'set':
        return this.#set(request)
      case 'set-acl':
        return this.#setAcl(request)
      case 'delete':
        return request.recursive ? this.#deleteSubtree(request) : this.#delete(request)
      case 'transaction':
        return { type: 'transaction', txns: this.#transact(request.operations) }
      case 'batch':
        throw new Error('only the simulation of recipes sends batches')
      case 'close-session': {
        const { session } = this.#requester
        const paths = ephemeralsOf(this.#tree, session)
        return { type: 'close-session', closed: session, reason: 'closed', paths }
      }
    }
  }

  #create(wanted: CreateOperation): TreeTxn {
    const { path: asked, data, mode, sequential } = wanted
    this.#checkModeAndData(wanted)
    if (!asked.includes('/') || asked.includes('\0')) throw new Refused('BAD_ARGUMENT', asked)
    const acl = this.#resolveAcl(wanted.acl, asked)
    const parent = this.#find(parentPathOf(asked), asked)
    this.#checkPermission('create', parent, asked)
    const path = sequential ? asked + suffixOf(parent.creates) : asked
    this.#checkName(path)
    if (this.#tree.get(path) !== null) throw new Refused('NODE_EXISTS', path)
    this.#checkOwner(wanted, path, parent)
    this.#checkCapacity(path, data)
    return this.#add(path, data, mode, acl)
  }

  /** Creates a znode and its missing ancestors, which are persistent, have no data, and get the same ACL. */
  #createWithParents(wanted: CreateOperation): Outcome {
    const { path: asked, data, mode, sequential } = wanted
    if (asked.includes('/') && this.#tree.get(parentPathOf(asked)) !== null) {
      return this.#create(wanted)
    }
    this.#checkModeAndData(wanted)
    const path = sequential ? asked + suffixOf(0) : asked
    this.#checkName(path)
    const acl = this.#resolveAcl(wanted.acl, path)
    const missing: string[] = []
    let above = parentPathOf(path)
    for (; this.#tree.get(above) === null; above = parentPathOf(above)) missing.unshift(above)
    const ancestor = this.#find(above)
    this.#checkPermission('create', ancestor, path)
    this.#checkOwner(wanted, path, ancestor)
    const txns = missing.map((one) => {
      this.#checkCapacity(one, null, path)
      return this.#add(one, null, 'persistent', acl)
    })
    this.#checkCapacity(path, data)
    return { type: 'create-with-parents', txns: [...txns, this.#add(path, data, mode, acl)] }
  }

  #set({ path, data, version }: SetOperation): TreeTxn {
    if (lengthOf(data) > this.#limits.maxDataBytes) {
      throw new Refused('LIMIT_EXCEEDED', path, 'maxDataBytes')
    }
    if (!isLegal(path)) throw new Refused('BAD_ARGUMENT', path)
    const znode = this.#find(path)
    this.#checkPermission('write', znode, path)
    const added = lengthOf(data) - lengthOf(znode.data)
    this.#checkBytes(added, path)
    if (isBeyondQuota(this.#tree, path, 0, added)) throw new Refused('QUOTA_EXCEEDED', path)
    this.#checkVersion(version, znode.version, path)
    return this.#change({ type: 'set', path, data, version: nextVersion(znode.version) })
  }

  #setAcl({ path, acl: asked, version }: SetAclOperation): TreeTxn {
    if (!isLegal(path)) throw new Refused('BAD_ARGUMENT', path)
    const acl = this.#resolveAcl(asked, path)
    const znode = this.#find(path)
    this.#checkPermission('admin', znode, path)
    this.#checkVersion(version, znode.aversion, path)
    return this.#change({ type: 'set-acl', path, acl, aversion: nextVersion(znode.aversion) })
  }

  #delete({ path, version }: DeleteOperation): TreeTxn {
    const znode = this.#deletable(path, version)
    if (childCountOf(znode) > 0) throw new Refused('NOT_EMPTY', path)
    return this.#change({ type: 'delete', path })
  }

  #deleteSubtree(wanted: DeleteOperation): Outcome {
    const { path } = wanted
    const root = this.#deletable(path, wanted.version)
    if (childCountOf(root) === 0) return this.#delete(wanted)
    const all = [...this.#tree.znodes()].map((one) => one.path)
    const paths = [path, ...all.filter((one) => isBelow(one, path))]
    for (const one of paths) this.#checkPermission('delete', this.#find(parentPathOf(one)), path)
    const childrenFirst = paths.sort().reverse()
    const txns = childrenFirst.map((one) => this.#change({ type: 'delete', path: one }))
    return { type: 'delete-subtree', txns }
  }

  #transact(operations: readonly Operation[]): TreeTxn[] {
    if (operations.length > this.#limits.maxOperations) {
      throw new Refused('LIMIT_EXCEEDED', '', 'maxOperations')
    }
    return operations.map((operation) => {
      const txn = this.#operate(operation)
      this.done += 1
      return txn
    })
  }

  #operate(operation: Operation): TreeTxn {
    switch (operation.type) {
      case 'create':
        return this.#create(operation)
      case 'set':
        return this.#set(operation)
      case 'delete':
        return this.#delete(operation)
      case 'check': {
        const { type, path, version } = operation
        if (!isLegal(path)) throw new Refused('BAD_ARGUMENT', path)
        const znode = this.#find(path)
        this.#checkPermission('read', znode, path)
        this.#checkVersion(version, znode.version, path)
        return { type, path }
      }
    }
  }

  #add(path: string, data: Uint8Array | null, mode: CreateOperation['mode'], acl: Acl): TreeTxn {
    const parentCreateCount = int32(this.#find(parentPathOf(path)).creates + 1)
    const ephemeralOwner = mode === 'ephemeral' ? this.#requester.session : (0 as SessionId)
    const reap = typeof mode === 'object' ? mode.ttlMs : mode === 'container' ? -1 : 0
    const znode = { path, data, ephemeralOwner, reap, acl }
    return this.#change({ type: 'create', ...znode, parentCreateCount })
  }

  /** Applies a change to the overlay, so that later operations see it. Validation ignores zxids and times. */
  #change(txn: TreeTxn): TreeTxn {
    this.#tree.apply(txn, 0 as Zxid, 0)
    return txn
  }

  #checkModeAndData({ path, mode, data }: CreateOperation): void {
    if (typeof mode === 'object') {
      const { ttlMs } = mode
      const isTtl = Number.isInteger(ttlMs) && ttlMs > 0 && ttlMs <= maxTtlMs
      if (!isTtl) throw new Refused('BAD_ARGUMENT', path)
    }
    if (lengthOf(data) > this.#limits.maxDataBytes) {
      throw new Refused('LIMIT_EXCEEDED', path, 'maxDataBytes')
    }
  }

  #checkName(path: string): void {
    if (!isLegal(path)) throw new Refused('BAD_ARGUMENT', path)
    if (path.length > this.#limits.maxPathLength) {
      throw new Refused('LIMIT_EXCEEDED', path, 'maxPathLength')
    }
  }

  #checkOwner({ mode }: CreateOperation, path: string, parent: ModelZnode): void {
    if (parent.owner !== 0) throw new Refused('NO_CHILDREN_FOR_EPHEMERALS', path)
    if (mode !== 'ephemeral') return
    const owned = ephemeralsOf(this.#tree, this.#requester.session).length
    if (owned >= this.#limits.maxSessionEphemerals) {
      throw new Refused('LIMIT_EXCEEDED', path, 'maxSessionEphemerals')
    }
  }

  /** Checks that there is capacity for a new znode. `asked` is the path that the refusal names. */
  #checkCapacity(path: string, data: Uint8Array | null, asked = path): void {
    const { maxChildren, maxZnodes } = this.#limits
    if (childCountOf(this.#find(parentPathOf(path))) >= maxChildren) {
      throw new Refused('LIMIT_EXCEEDED', asked, 'maxChildren')
    }
    if (this.#tree.size >= maxZnodes) throw new Refused('LIMIT_EXCEEDED', asked, 'maxZnodes')
    this.#checkBytes(path.length + lengthOf(data), asked)
    if (isBeyondQuota(this.#tree, path, 1, lengthOf(data))) {
      throw new Refused('QUOTA_EXCEEDED', asked)
    }
  }

  /** A write that makes the tree smaller is never refused. */
  #checkBytes(added: number, asked: string): void {
    const { maxTreeBytes } = this.#limits
    if (added <= 0 || maxTreeBytes === Infinity) return
    let bytes = added
    for (const { path, data } of this.#tree.znodes()) bytes += path.length + lengthOf(data)
    if (bytes > maxTreeBytes) throw new Refused('LIMIT_EXCEEDED', asked, 'maxTreeBytes')
  }

  #checkVersion(asked: number, version: number, path: string): void {
    if (asked !== -1 && asked !== version) throw new Refused('BAD_VERSION', path)
  }

  #deletable(path: string, version: number): ModelZnode {
    const isPath = path.includes('/') && !path.includes('\0')
    if (!isPath || isSystem(path)) throw new Refused('BAD_ARGUMENT', path)
    this.#checkPermission('delete', this.#find(parentPathOf(path), path), path)
    const znode = this.#find(path)
    this.#checkVersion(version, znode.version, path)
    return znode
  }

  #find(path: string, asked = path): ModelZnode {
    const znode = this.#tree.get(path)
    if (znode === null) throw new Refused('NO_NODE', asked)
    return znode
  }

  #checkPermission(wanted: Permission, { acl }: ModelZnode, asked: string): void {
    if (!mayDo(wanted, acl, this.#requester.identities)) throw new Refused('NO_AUTH', asked)
  }

  #resolveAcl(list: readonly AclEntry[] | null, path: string): Acl {
    const resolved = resolveAcl(list, this.#requester.identities)
    if (resolved === undefined) throw new Refused('INVALID_ACL', path)
    return resolved
  }
}
