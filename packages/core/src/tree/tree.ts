/**
 * The tree of znodes, and how txns change it. It knows nothing about consensus, sessions or
 * watches; state/replica.ts combines them.
 *
 * Each change also updates the digest (a checksum that peers compare), and marks the znode as dirty for the next
 * checkpoint (an incremental snapshot). Txns are applied in batches, called pages.
 *
 * Every txn here was checked by the leader and committed. So a txn that cannot be applied means that this replica has
 * diverged from the others, and an `InvariantError` stops the peer.
 *
 * Invariants: D3, a set adds one to the version, and creating or deleting a child changes the
 * parent's counts and pzxid; D5, every txn has the result that the leader has determined; Q1, the
 * count of creates never falls.
 */
import { AclPool } from '../access/acl-pool.ts'
import { assert, InvariantError } from '../assert.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import { noSession } from '../ids.ts'
import type { TreeTxn } from './tree-txn.ts'
import { formatZxid, type Zxid } from '../zxid.ts'
import { DataPool } from './data-pool.ts'
import type { Digest } from './digest.ts'
import { DirtySet } from './dirty-set.ts'
import { isChild, parentOf } from './path.ts'
import type { QuotaUsage } from './quota-text.ts'
import { Quotas } from './quotas.ts'
import { neverReaped, Reapables } from './reapables.ts'
import { Rows } from './rows.ts'
import { TreeScans } from './scan.ts'
import { configPath, configurationText, isSystemPath, systemRecords } from './system-znodes.ts'
import { TreeDigest } from './tree-digest.ts'
import type { ZnodeRecord } from './snapshot.ts'
import { nextCreateCount, nextVersion, recordWith, Znode } from './znode.ts'
import { staleness, znodeRowLength } from './znode-row.ts'
import { TransientMap } from '../transient.ts'

export class Tree {
  readonly #znodes = new TransientMap<string, Znode>()
  readonly #rows = new Rows(znodeRowLength)
  readonly #digest = new TreeDigest(this.#rows)
  readonly #acls = new AclPool()
  #bytes = 0
  #isDiscarded = false
  #lastParent: Znode | undefined
  /** The first create in the current generation of `dirty`. Znodes created since then are not in any checkpoint yet. */
  #firstCreate = { generation: 0, zxid: Infinity }

  /** Called with each path whose znode is about to be changed, created or deleted. */
  onChange: ((path: string) => void) | undefined

  /** The memory of the znodes' values. */
  readonly data = new DataPool()

  /** The running scans. Each is notified before a znode changes. */
  readonly scans = new TreeScans()

  /** The znodes that are deleted automatically, by due time. */
  readonly reapables = new Reapables()

  /** The quotas and their usage. */
  readonly quotas = new Quotas({
    measure: (path) => this.#measure(path),
    writeStats: (path, data) => this.#writeStats(path, data),
  })

  /** The znodes that have changed since the last checkpoint. In a new tree that is all of them. */
  readonly dirty = new DirtySet<Znode>((znode, borrows) => ({
    type: 'znode',
    znode: recordWith(znode, borrows === true ? znode.borrowData() : znode.data),
  }))

  /** Returns a tree with only the system znodes. */
  static empty(): Tree {
    const tree = new Tree()
    for (const record of systemRecords()) {
      tree.#insert(Znode.of(record, tree.#rows, tree.data))
      if (record.path.length > 1) tree.link(record.path)
    }
    tree.settle()
    return tree
  }

  /** The sum of the hashes of all znodes, up to date. */
  get digest(): Digest {
    return this.#digest.sum
  }

  /** Number of znodes, including the root. */
  get size(): number {
    return this.#znodes.size
  }

  /** Total size of all paths, in UTF-16 units, and of all data, in bytes. */
  get bytes(): number {
    return this.#bytes
  }

  get(path: string): Znode | undefined {
    const znode = this.#znodes.get(path)
    assert(znode !== undefined || !this.#isDiscarded, 'D7: a discarded tree is not read')
    return znode
  }

  /**
   * Frees all znodes, before another copy of the same data is loaded. A stopped peer stays reachable until its successor
   * runs, and the garbage collector would not hurry anyway. No znode can be read afterwards.
   */
  discard(): void {
    this.settle()
    for (const values of this.scans.held) values.detach()
    this.#isDiscarded = true
    this.data.freeAll()
    // Without this, any znode that is still referred to would retain its subtree.
    for (const znode of this.#znodes.values()) znode.children = null
    this.#znodes.clear()
  }

  /** Returns all znodes, in no particular order. */
  znodes(): IterableIterator<Znode> {
    return this.#znodes.values()
  }

  /**
   * Returns the names of a znode's children, sorted by UTF-16 units; empty if there is no such
   * znode.
   */
  childrenOf(path: string): string[] {
    return this.#znodes.get(path)?.childNames.sort() ?? []
  }

  /**
   * Applies one change. Returns the changed znode, or a deleted one with its last stat, which can be read until
   * the page ends. Copies the data.
   */
  apply(txn: TreeTxn, zxid: Zxid, timeMs: number): Znode {
    switch (txn.type) {
      case 'create':
        return this.#create(txn, zxid, timeMs)
      case 'set': {
        const znode = this.#existing(txn.path, zxid)
        if (txn.version !== nextVersion(znode.version)) {
          throw invariantError('D3: a set adds one to the version', txn.path, zxid)
        }
        const bytes = lengthOf(txn.data) - znode.dataLength
        this.#write(znode, txn.data, zxid, timeMs)
        znode.version = txn.version
        this.quotas.onSet(znode.path, txn.data, bytes)
        if (znode.reap !== neverReaped) this.reapables.note(znode)
        return znode
      }
      case 'delete':
        return this.delete(txn.path, zxid)
      case 'set-acl':
        return this.#setAcl(txn, zxid)
      case 'check':
        return this.#existing(txn.path, zxid)
    }
  }

  /**
   * Writes a configuration that is now in force into its znode, and returns the znode. The version
   * stays.
   */
  configure(configuration: Configuration, zxid: Zxid, timeMs: number): Znode {
    const znode = this.#existing(configPath, zxid)
    this.#write(znode, configurationText(configuration, zxid), zxid, timeMs)
    return znode
  }

  #write(znode: Znode, data: Uint8Array | null, zxid: Zxid, timeMs: number): void {
    this.#replaceData(znode, data)
    znode.mzxid = zxid
    znode.mtime = timeMs
  }

  /** Updates the znode that shows a quota's usage. Unlike a set, this leaves its version and times unchanged. */
  #writeStats(path: string, data: Uint8Array): void {
    const znode = this.#znodes.get(path)
    assert(znode !== undefined, 'D5: a quota that counts has its stats znode')
    this.#replaceData(znode, data)
  }

  #replaceData(znode: Znode, data: Uint8Array | null): void {
    this.#beforeChange(znode)
    this.#digest.removeData(znode, lengthOf(data))
    this.#bytes += lengthOf(data) - znode.dataLength
    this.dirty.bytes += lengthOf(data) - znode.dataLength
    znode.keeper?.keepData(znode)
    this.data.write(znode, data)
  }

  /** Counts the znodes at and below a path, and the bytes of their data. Visits each of them. */
  #measure(root: string): QuotaUsage {
    let count = 0
    let bytes = 0
    const unvisited = [this.#znodes.get(root)]
    for (let znode = unvisited.pop(); znode !== undefined; znode = unvisited.pop()) {
      count += 1
      bytes += znode.dataLength
      for (const child of znode.children ?? []) unvisited.push(child)
    }
    return { count, bytes }
  }

  /** Deletes a znode without children, and returns it with its last stat. Read that before the page ends. */
  delete(path: string, zxid: Zxid): Znode {
    const znode = this.#existing(path, zxid)
    if (znode.numChildren > 0)
      throw invariantError('D5: only a znode without children is deleted', path, zxid)
    if (isSystemPath(path)) throw invariantError('D5: a system znode is never deleted', path, zxid)
    const parent = this.#existingParentOf(path, zxid)
    this.#touch(parent, staleness.stat)
    this.#touch(znode, staleness.deleted)
    // A znode that was created after the last checkpoint is not on disk, and needs no tombstone.
    const { generation, zxid: since } = this.#firstCreate
    if (generation === this.dirty.generation && znode.czxid >= since) this.dirty.drop(znode)
    else this.dirty.remove(znode, { type: 'znode-gone', path })
    this.#acls.release(znode.acl)
    znode.keeper?.keepData(znode)
    this.data.free(znode)
    this.#znodes.delete(path)
    if (this.#lastParent === znode) this.#lastParent = undefined
    this.#bytes -= path.length + znode.dataLength
    this.dirty.bytes -= znode.dataLength
    this.dirty.deletedBytes += znode.dataLength
    parent.removeChild(znode)
    parent.pzxid = zxid
    if (znode.reap !== neverReaped) this.reapables.forget(znode)
    if (parent.reap !== neverReaped) this.reapables.note(parent)
    this.quotas.onDeleted(path, znode.dataLength)
    return znode
  }

  #create(txn: TreeTxn & { readonly type: 'create' }, zxid: Zxid, timeMs: number): Znode {
    const { path, parentCreateCount } = txn
    if (this.#znodes.has(path)) throw invariantError('D5: a create needs a free path', path, zxid)
    const parent = this.#existingParentOf(path, zxid)
    if (parent.ephemeralOwner !== noSession) {
      throw invariantError('D5: an ephemeral znode has no children', path, zxid)
    }
    if (parentCreateCount !== nextCreateCount(parent.createCount)) {
      throw invariantError('Q1: a create adds one to the count of creates', path, zxid)
    }
    const { generation } = this.dirty
    if (generation !== this.#firstCreate.generation) this.#firstCreate = { generation, zxid }
    const znode = Znode.created(txn, zxid, timeMs, this.#rows, this.data)
    this.#touch(parent, staleness.stat)
    this.#insert(znode)
    parent.createCount = parentCreateCount
    parent.pzxid = zxid
    this.#adopt(parent, znode)
    this.quotas.onCreated(path, txn.data)
    return znode
  }

  #setAcl(txn: TreeTxn & { readonly type: 'set-acl' }, zxid: Zxid): Znode {
    const znode = this.#existing(txn.path, zxid)
    if (txn.aversion !== nextVersion(znode.aversion)) {
      throw invariantError('D3: a change of the ACL adds one to its version', txn.path, zxid)
    }
    this.#touch(znode, staleness.stat)
    this.#acls.release(znode.acl)
    znode.acl = this.#acls.take(txn.acl)
    znode.aversion = txn.aversion
    return znode
  }

  /** Adds a new znode to map, digest and dirty set. The caller links it to its parent. */
  #insert(znode: Znode): void {
    const { path } = znode
    this.onChange?.(path)
    this.#markDirty(znode)
    this.#register(znode)
    this.#digest.add(znode)
  }

  /** Adds a znode to everything but the digest. */
  #register(znode: Znode): void {
    this.#znodes.set(znode.path, znode)
    znode.acl = this.#acls.take(znode.acl)
    if (znode.reap !== neverReaped) this.reapables.note(znode)
    this.#bytes += znode.path.length + znode.dataLength
  }

  /**
   * Adds a znode from a snapshot while the tree is being built; it does not become dirty. Copies the record.
   * Returns false if its parent is not loaded yet: then call `link` later.
   */
  load(record: ZnodeRecord): boolean {
    const znode = Znode.of(record, this.#rows, this.data)
    const { path } = znode
    this.#register(znode)
    this.#digest.addLoaded(znode, record.data)
    this.quotas.load(znode)
    if (path.length === 1) return true
    const parent = this.#parentOf(path)
    if (parent === undefined) return false
    this.#adopt(parent, znode)
    return true
  }

  /**
   * Returns the parent, if it exists. Most znodes have the same parent as the one before, so try that
   * first.
   */
  #parentOf(path: string): Znode | undefined {
    const last = this.#lastParent
    if (last !== undefined && isChild(last.path, path)) return last
    this.#lastParent = this.#znodes.get(parentOf(path))
    return this.#lastParent
  }

  /** Links a loaded znode to its parent. Returns false if the parent does not exist. */
  link(path: string): boolean {
    const znode = this.#znodes.get(path)
    const parent = this.#znodes.get(parentOf(path))
    if (znode === undefined || parent === undefined) return false
    this.#adopt(parent, znode)
    return true
  }

  #adopt(parent: Znode, znode: Znode): void {
    parent.addChild(znode)
    if (parent.reap !== neverReaped && parent.numChildren === 1) this.reapables.note(parent)
  }

  /** Call this before the stat of a znode changes, or the znode is deleted. `stale` says which, for the digest. */
  #touch(znode: Znode, stale: number): void {
    this.#beforeChange(znode)
    this.#digest.remove(znode, stale)
  }

  /** Tells scans and the checkpoint that a znode is about to change. */
  #beforeChange(znode: Znode): void {
    this.onChange?.(znode.path)
    if (this.scans.size > 0) this.scans.keep(znode)
    this.#markDirty(znode)
  }

  #markDirty(znode: Znode): void {
    if (znode.dirtyGeneration !== this.dirty.generation) this.dirty.bytes += znode.dataLength
    this.dirty.mark(znode)
  }

  /** Number of znodes that wait to be hashed. */
  get staleCount(): number {
    return this.#digest.staleCount
  }

  /** Finishes a page of txns. Its deleted znodes cannot be read afterwards. */
  endPage(): void {
    this.#digest.endPage()
  }

  /** Updates the digest. */
  settle(): void {
    this.#digest.settle()
  }

  #existing(path: string, zxid: Zxid): Znode {
    const znode = this.#znodes.get(path)
    if (znode === undefined) throw invariantError('D5: the znode exists', path, zxid)
    return znode
  }

  #existingParentOf(path: string, zxid: Zxid): Znode {
    const parent = this.#parentOf(path)
    if (parent === undefined) throw invariantError('D5: the parent exists', path, zxid)
    return parent
  }
}

function lengthOf(data: Uint8Array | null): number {
  return data === null ? 0 : data.length
}

function invariantError(rule: string, path: string, zxid: Zxid): InvariantError {
  return new InvariantError(`${rule}: broken by txn ${formatZxid(zxid)} at ${JSON.stringify(path)}`)
}
