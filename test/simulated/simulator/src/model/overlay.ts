/**
 * A copy-on-write layer over the reference model's tree. `decide` uses an overlay to validate a request and discards
 * it; `TreeModel` merges the changes into the tree. An illegal change throws a `Violation`.
 */
import type { SessionId, TreeTxn, Zxid } from '@conclave/core/internal'
import { isSystem } from '@conclave/sim'
import { demand } from '../kernel/violation.ts'
import { parentPathOf } from './paths.ts'
import { isStats, statsOf } from './quotas.ts'
import {
  blankZnode,
  childCountOf,
  int32,
  nextVersion,
  type ModelChange,
  type ModelZnode,
} from './znode.ts'

/** A tree that can be read. */
export interface Znodes {
  /** How many znodes there are. */
  readonly size: number
  /** Every znode, in any order. */
  znodes(): Iterable<ModelZnode>
  get(path: string): ModelZnode | null
  /** The paths of the `zookeeper_stats` znodes, which hold the usage of quotas. */
  readonly statsPaths: ReadonlySet<string>
}

export class Overlay implements Znodes {
  /** Every path that was changed, with its znode, or `null` after a delete. */
  readonly changed = new Map<string, ModelZnode | null>()
  readonly statsPaths: Set<string>
  readonly #below: Znodes
  #size: number

  constructor(below: Znodes) {
    this.#below = below
    this.#size = below.size
    this.statsPaths = new Set(below.statsPaths)
  }

  get size(): number {
    return this.#size
  }

  get(path: string): ModelZnode | null {
    const changed = this.changed.get(path)
    return changed === undefined ? this.#below.get(path) : changed
  }

  *znodes(): Generator<ModelZnode> {
    for (const znode of this.#below.znodes()) if (!this.changed.has(znode.path)) yield znode
    for (const znode of this.changed.values()) if (znode !== null) yield znode
  }

  /** Applies one change of a txn. Returns what watches see of it, if anything. */
  apply(txn: TreeTxn, zxid: Zxid, timeMs: number): ModelChange | null {
    switch (txn.type) {
      case 'create':
        return this.#create(txn, zxid, timeMs)
      case 'set': {
        const { path, data, version } = txn
        const old = this.#existing(path)
        demand(
          version === nextVersion(old.version),
          'D3',
          () => `set of ${path} makes version ${version} of ${old.version}`,
        )
        this.#put(path, { ...old, data, version, mzxid: zxid, mtime: timeMs })
        this.#countQuotas()
        return { type: 'changed', path, zxid, znode: this.#existing(path) }
      }
      case 'delete':
        return this.#delete(txn.path, zxid)
      case 'set-acl': {
        const { path, acl, aversion } = txn
        const old = this.#existing(path)
        demand(
          aversion === nextVersion(old.aversion),
          'D3',
          () => `the ACL of ${path} gets version ${aversion} after ${old.aversion}`,
        )
        this.#put(path, { ...old, acl, aversion })
        return null
      }
      case 'check':
        this.#existing(txn.path)
        return null
    }
  }

  #create(txn: TreeTxn & { readonly type: 'create' }, zxid: Zxid, timeMs: number): ModelChange {
    const { path, data, ephemeralOwner: owner, reap, acl, parentCreateCount } = txn
    demand(this.get(path) === null, 'D5', () => `create of ${path}, which exists`)
    const parent = this.#existing(parentPathOf(path))
    demand(parent.owner === 0, 'D5', () => `create of ${path} below an ephemeral znode`)
    demand(
      parentCreateCount === int32(parent.creates + 1),
      'Q1',
      () => `create of ${path} counts ${parentCreateCount} creates, there are ${parent.creates}`,
    )
    const zxids = { czxid: zxid, mzxid: zxid, pzxid: zxid }
    const times = { ctime: timeMs, mtime: timeMs }
    this.#put(parent.path, { ...parent, creates: parentCreateCount, pzxid: zxid })
    this.#put(path, { ...blankZnode, ...zxids, ...times, path, data, owner, reap, acl })
    this.#countQuotas()
    return { type: 'created', path, zxid, znode: this.#existing(path) }
  }

  #delete(path: string, zxid: Zxid): ModelChange {
    demand(!isSystem(path), 'D5', () => `delete of ${path}, which nobody can delete`)
    const znode = this.#existing(path)
    demand(childCountOf(znode) === 0, 'D5', () => `delete of ${path}, which has children`)
    const parent = this.#existing(parentPathOf(path))
    this.#put(path, null)
    this.#put(parent.path, { ...parent, deletes: int32(parent.deletes + 1), pzxid: zxid })
    this.#countQuotas()
    return { type: 'deleted', path, zxid, znode }
  }

  /** Recomputes the usage of all quotas. This changes no version or timestamp, and fires no watch. */
  #countQuotas(): void {
    for (const path of this.statsPaths) {
      const [old, data] = [this.#existing(path), statsOf(this, path)]
      if (String(old.data) !== String(data)) this.#put(path, { ...old, data })
    }
  }

  #existing(path: string): ModelZnode {
    const znode = this.get(path)
    demand(znode !== null, 'D5', () => `a txn changes ${path}, which does not exist`)
    return znode
  }

  #put(path: string, znode: ModelZnode | null): void {
    this.#size += Number(znode !== null) - Number(this.get(path) !== null)
    this.changed.set(path, znode)
    if (!isStats(path)) return
    if (znode === null) this.statsPaths.delete(path)
    else this.statsPaths.add(path)
  }
}

/** Returns the paths of a session's ephemeral znodes. */
export function ephemeralsOf(tree: Znodes, session: SessionId): string[] {
  return [...tree.znodes()].filter(({ owner }) => owner === session).map(({ path }) => path)
}
