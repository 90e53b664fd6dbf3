/**
 * The tree as it will be when all outstanding txns are applied: the replicated tree, plus the changes
 * of txns that this leadership has made and not yet applied. A leader checks requests against it, so it
 * need not wait for a quorum between two requests (ZooKeeper's outstanding changes).
 *
 * A znode's entry stays here after its change is applied. It remains correct, because only this
 * leadership changes the tree, and it saves a lookup when the znode is written again. Which changes are
 * allowed is decided in prepare.ts.
 *
 * Invariants: D4 all changes of a refused transaction are undone; S3 every session knows the ephemerals
 * that it will own.
 */
import type { Acl } from '../access/acl.ts'
import { assert } from '../assert.ts'
import { noSession } from '../ids.ts'
import { ancestorsOf, isChild, parentOf } from '../tree/path.ts'
import type { QuotaUsage } from '../tree/quota-text.ts'
import { Quotas } from '../tree/quotas.ts'
import type { Tree } from '../tree/tree.ts'
import { nextCreateCount, nextVersion, type Znode } from '../tree/znode.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import type { PendingSession, PendingSessions } from './pending-sessions.ts'
import { stepBytes } from '../state/txn-bytes.ts'
import { beforeOf, PendingZnode, type Before } from './pending-znode.ts'

/** The contents of a new znode. */
export interface NewZnode {
  readonly data: Uint8Array | null
  readonly acl: Acl
  /** The session that owns the znode, if it is ephemeral. */
  readonly owner: PendingSession | null
}

/** A znode as it will be, for a batch. */
export interface PendingReading {
  readonly data: Uint8Array
  readonly stat: { readonly version: number; readonly mzxid: Zxid; readonly mtime: number }
}

const noData = new Uint8Array(0)

/**
 * Above this number of cached znodes, those without outstanding changes are evicted. In a larger cache they would live
 * long enough to reach the old generation.
 */
const maxCached = 1_024

export class OutstandingChanges {
  /** The time of the txn being prepared. */
  timeMs = 0
  readonly #tree: Tree
  readonly #sessions: PendingSessions
  /** Cached znodes: all that have outstanding changes, and some others. */
  #znodes = new Map<string, PendingZnode>()
  /** The znodes that hold data which is not applied yet. */
  #written: PendingZnode[] = []
  /** The result of the last `parentOf`. Cleared on eviction. */
  #lastParent: PendingZnode | undefined
  /**
   * Cached znodes that are not in the applied tree, by parent: a tree walk would miss them. Built lazily and dropped
   * after each applied page, since few txns need a walk.
   */
  #notInTree: Map<string, Set<string>> | null = null
  #walkedCount = 0
  /** `#znodes` may grow to this size before it is cleaned up again. */
  #evictionThreshold = maxCached
  #appliedUpTo: Zxid = zeroZxid
  /** The number of znodes, and the bytes of their paths and data, once all outstanding changes are applied. */
  #znodeCount: number
  #treeBytes: number
  /** The quotas and their usage, once all outstanding changes are applied. */
  readonly quotas: Quotas
  /** The zxid of the txn being prepared. */
  #zxid: Zxid = zeroZxid
  /** The undo log of the current txn; `null` unless `begin` was called. */
  #undoLog: Before[] | null = null
  /** True during `tentatively`, which begins and keeps the changes itself. */
  #isTentative = false

  constructor(tree: Tree, sessions: PendingSessions) {
    this.#tree = tree
    this.#znodeCount = tree.size
    this.#treeBytes = tree.bytes
    this.#sessions = sessions
    const measure = (path: string): QuotaUsage => this.#measure(path)
    const writeStats = (path: string, data: Uint8Array): void => this.#writeStats(path, data)
    this.quotas = new Quotas({ measure, writeStats }, tree.quotas)
  }

  get znodeCount(): number {
    return this.#znodeCount
  }

  /** Number of znodes that walks over subtrees have visited in this leadership. */
  get walkedCount(): number {
    return this.#walkedCount
  }

  get treeBytes(): number {
    return this.#treeBytes
  }

  /** Number of cached znodes. */
  get keptCount(): number {
    return this.#znodes.size
  }

  /** Number of znodes with outstanding changes. */
  get outstandingCount(): number {
    let count = 0
    for (const { changedAt } of this.#znodes.values()) if (changedAt > this.#appliedUpTo) count += 1
    return count
  }

  /**
   * Returns the znode as it will be, or `undefined` if it will not exist. Returns the same object until the
   * next `forget`.
   */
  get(path: string): PendingZnode | undefined {
    const known = this.#znodes.get(path)
    if (known !== undefined) return known.exists ? known : undefined
    const znode = this.#tree.get(path)
    return znode === undefined ? undefined : this.#cache(new PendingZnode(path, znode))
  }

  /**
   * Returns the parent of a path that has a slash, or `undefined` if it will not exist. Most creates have the same
   * parent as the one before, and comparing it takes less time than a search.
   */
  parentOf(path: string): PendingZnode | undefined {
    const last = this.#lastParent
    if (last?.exists === true && isChild(last.path, path)) return last
    const end = path.lastIndexOf('/')
    this.#lastParent = this.get(end === 0 ? '/' : path.slice(0, end))
    return this.#lastParent
  }

  /** Returns the znode of the applied tree, or `undefined` if it has outstanding changes. */
  settled(path: string): Znode | undefined {
    const known = this.#znodes.get(path)
    return known !== undefined && known.changedAt > this.#appliedUpTo
      ? undefined
      : this.#tree.get(path)
  }

  /**
   * Returns the nearest existing ancestor of a path, and the missing paths in between, parents first. A path can have
   * thousands of levels, so this uses binary search: if a znode exists, so do all its ancestors.
   */
  above(path: string): { readonly ancestor: PendingZnode; readonly missing: readonly string[] } {
    const ancestors = ancestorsOf(path)
    let ancestor = this.get('/')
    assert(ancestor !== undefined, 'D5: the root is never deleted')
    let count = 1
    for (let end = ancestors.length; count < end;) {
      const middle = (count + end) >>> 1
      const found = this.get(ancestors[middle] as string)
      if (found === undefined) end = middle
      else {
        ancestor = found
        count = middle + 1
      }
    }
    return { ancestor, missing: ancestors.slice(count) }
  }

  /** Sets a znode's data and returns its new version. */
  set(znode: PendingZnode, data: Uint8Array | null, zxid: Zxid): number {
    const bytes = (data?.byteLength ?? 0) - znode.dataLength
    this.write(znode, data, zxid)
    this.quotas.onSet(znode.path, data, bytes)
    znode.version = nextVersion(znode.version)
    return znode.version
  }

  /** Changes the data, but not the version. Used for the configuration and the stats of quotas. */
  write(znode: PendingZnode, data: Uint8Array | null, zxid: Zxid): void {
    this.#beforeChange(znode, zxid)
    const dataLength = data?.byteLength ?? 0
    this.#treeBytes += dataLength - znode.dataLength
    znode.dataLength = dataLength
    this.#hold(znode, data, zxid)
  }

  /** Returns the data of a znode as it will be. Like `Znode.borrowData`, it is valid until the next call. */
  borrow({ path, version, written }: PendingZnode): PendingReading {
    const applied = written ? undefined : this.#tree.get(path)
    const stamp = written ?? applied
    assert(stamp !== undefined, 'D5: a znode without an outstanding write is in the tree')
    const data = (written ? written.data : applied?.borrowData()) ?? noData
    return { data, stat: { version, mzxid: stamp.mzxid, mtime: stamp.mtime } }
  }

  /** Returns the paths of a znode's children in the applied tree. */
  appliedChildrenOf(path: string): string[] {
    const paths = Array.from(this.#tree.get(path)?.children ?? [], (child) => child.path)
    this.#walkedCount += paths.length
    return paths
  }

  #hold(znode: PendingZnode, data: Uint8Array | null, mzxid: Zxid): void {
    if (znode.written === undefined) this.#written.push(znode)
    znode.written = { data, mzxid, mtime: this.timeMs }
  }

  /** Sets a znode's ACL and returns the ACL's new version. */
  setAcl(znode: PendingZnode, acl: Acl, zxid: Zxid): number {
    this.#beforeChange(znode, zxid)
    znode.acl = acl
    znode.aversion = nextVersion(znode.aversion)
    return znode.aversion
  }

  /** Creates a znode and returns its parent's new count of creates. */
  create(path: string, parent: PendingZnode, { data, acl, owner }: NewZnode, zxid: Zxid): number {
    let znode = this.#znodes.get(path)
    if (znode === undefined) {
      znode = this.#cache(new PendingZnode(path, undefined))
      if (this.#notInTree !== null) addTo(this.#notInTree, path)
    }
    assert(!znode.exists, 'D5: a create finds no znode')
    this.#beforeChange(znode, zxid)
    znode.exists = true
    znode.version = 0
    znode.createCount = 0
    znode.childCount = 0
    znode.ephemeralOwner = noSession
    znode.acl = acl
    znode.aversion = 0
    znode.dataLength = data?.byteLength ?? 0
    this.#hold(znode, data, zxid)
    this.#adjustTotals(znode, 1)
    if (owner !== null) {
      znode.ephemeralOwner = owner.id
      owner.addEphemeral(path)
      this.#sessions.noteEphemeral(owner, path, zxid, this.#appliedUpTo)
    }
    this.#beforeChange(parent, zxid)
    parent.createCount = nextCreateCount(parent.createCount)
    parent.childCount += 1
    this.quotas.onCreated(path, data)
    return parent.createCount
  }

  /** Deletes a leaf. */
  delete(znode: PendingZnode, parent: PendingZnode, zxid: Zxid): void {
    assert(znode.childCount === 0, 'D5: only a leaf is deleted')
    this.#beforeChange(znode, zxid)
    znode.exists = false
    this.#adjustTotals(znode, -1)
    if (znode.ephemeralOwner !== noSession) {
      this.#sessions.get(znode.ephemeralOwner)?.removeEphemeral(znode.path)
    }
    this.#beforeChange(parent, zxid)
    parent.childCount -= 1
    this.quotas.onDeleted(znode.path, znode.dataLength)
  }

  /** Returns the paths of the ephemerals that a session will own. None of them has children. */
  ephemeralsOf(session: PendingSession): string[] {
    const paths: string[] = []
    for (const path of this.#sessions.mayOwn(session)) {
      if (this.get(path)?.ephemeralOwner === session.id) paths.push(path)
    }
    return paths
  }

  /**
   * Returns the paths of a subtree, leaves first. Returns `null` if a txn that deletes them would be larger
   * than `maxBytes`.
   */
  subtreeOf(root: string, maxBytes: number): string[] | null {
    const paths: string[] = []
    let bytes = 0
    for (const path of this.#walk(root)) {
      paths.push(path)
      bytes += stepBytes(path, null)
      if (bytes > maxBytes) return null
    }
    return paths.reverse()
  }

  /** Counts the znodes of a subtree and their bytes of data. */
  #measure(root: string): QuotaUsage {
    let count = 0
    let bytes = 0
    const isThere = this.get(root) !== undefined
    for (const path of isThere ? this.#walk(root) : []) {
      count += 1
      bytes += this.#znodes.get(path)?.dataLength ?? this.#tree.get(path)?.dataLength ?? 0
    }
    return { count, bytes }
  }

  /** Yields the paths of a subtree, parents before their children. */
  *#walk(root: string): Generator<string, undefined, undefined> {
    const notInTree = (this.#notInTree ??= this.#indexNotInTree())
    const unvisited = [root]
    yield root
    for (let path = unvisited.pop(); path !== undefined; path = unvisited.pop()) {
      this.#walkedCount += 1
      for (const { path: child } of this.#tree.get(path)?.children ?? []) {
        this.#walkedCount += 1
        if (!(this.#znodes.get(child)?.exists ?? true)) continue
        unvisited.push(child)
        yield child
      }
      for (const child of notInTree.get(path) ?? []) {
        if (this.#znodes.get(child)?.exists !== true) continue
        unvisited.push(child)
        yield child
      }
    }
  }

  /** Writes the data of a quota's stats znode. */
  #writeStats(path: string, data: Uint8Array): void {
    const znode = this.get(path)
    assert(znode !== undefined, 'D5: every quota in use has a stats znode')
    this.write(znode, data, this.#zxid)
  }

  #indexNotInTree(): Map<string, Set<string>> {
    const index = new Map<string, Set<string>>()
    for (const path of this.#znodes.keys()) {
      if (this.#tree.get(path) === undefined) addTo(index, path)
    }
    return index
  }

  /** Starts a txn whose changes can be undone. */
  begin(): void {
    if (this.#isTentative) return
    assert(this.#undoLog === null, 'D4: one txn is made at a time')
    this.#undoLog = []
    this.quotas.begin()
  }

  /** Keeps the changes since `begin`. */
  keep(): void {
    if (this.#isTentative) return
    this.#undoLog = null
    this.quotas.keep()
  }

  /** Undoes the changes since `begin`. */
  rollBack(): void {
    const before = this.#undoLog ?? []
    this.#undoLog = null
    for (const one of before.reverse()) this.#restore(one)
    this.quotas.rollBack()
  }

  /** Makes one txn, and returns it if it then `fits`. Otherwise undoes its changes. */
  tentatively<Made>(make: () => Made, fits: () => boolean): Made | undefined {
    this.begin()
    this.#isTentative = true
    const made = make()
    this.#isTentative = false
    const isKept = fits()
    if (isKept) this.keep()
    else this.rollBack()
    return isKept ? made : undefined
  }

  /** Records that all changes up to `upTo` are applied. Evicts applied entries if the cache is too large. */
  forget(upTo: Zxid): void {
    this.#appliedUpTo = upTo
    this.#notInTree = null
    this.#written = this.#written.filter((znode) => {
      if ((znode.written?.mzxid ?? upTo) <= upTo) znode.written = undefined
      return znode.written !== undefined
    })
    if (this.#znodes.size <= this.#evictionThreshold) return
    const outstanding = new Map<string, PendingZnode>()
    for (const [path, znode] of this.#znodes) {
      if (znode.changedAt > upTo) outstanding.set(path, znode)
    }
    this.#znodes = outstanding
    this.#lastParent = undefined
    this.#evictionThreshold = maxCached + outstanding.size
  }

  #cache(znode: PendingZnode): PendingZnode {
    this.#znodes.set(znode.path, znode)
    return znode
  }

  /** Saves the old state of a znode that is about to change. */
  #beforeChange(znode: PendingZnode, zxid: Zxid): void {
    if (this.#undoLog !== null) this.#undoLog.push(beforeOf(znode))
    znode.changedAt = zxid
    this.#zxid = zxid
  }

  /** Adds a znode to the totals of the tree (`sign` 1) or subtracts it (-1). */
  #adjustTotals({ path, dataLength }: PendingZnode, sign: 1 | -1): void {
    this.#znodeCount += sign
    this.#treeBytes += sign * (path.length + dataLength)
  }

  #restore(before: Before): void {
    const { znode } = before
    if (znode.exists) this.#adjustTotals(znode, -1)
    if (znode.exists && znode.ephemeralOwner !== noSession) {
      this.#sessions.get(znode.ephemeralOwner)?.removeEphemeral(znode.path)
    }
    if (before.exists && before.ephemeralOwner !== noSession) {
      this.#sessions.get(before.ephemeralOwner)?.addEphemeral(znode.path)
    }
    znode.exists = before.exists
    znode.version = before.version
    znode.createCount = before.createCount
    znode.childCount = before.childCount
    znode.ephemeralOwner = before.ephemeralOwner
    znode.acl = before.acl
    znode.aversion = before.aversion
    znode.dataLength = before.dataLength
    znode.changedAt = before.changedAt
    znode.written = before.written
    if (znode.exists) this.#adjustTotals(znode, 1)
  }
}

function addTo(byParent: Map<string, Set<string>>, path: string): void {
  const parent = parentOf(path)
  const siblings = byParent.get(parent)
  if (siblings === undefined) byParent.set(parent, new Set([path]))
  else siblings.add(path)
}
