/**
 * Rebuilds an Apache ZooKeeper tree in memory, by replaying its transaction log over a snapshot.
 *
 * ZooKeeper's snapshots are fuzzy: txns are applied while the file is written, so any znode may be newer than the
 * snapshot's zxid. As in ZooKeeper, a txn that conflicts with the tree is therefore tolerated. Txns are idempotent, so
 * the tree is correct after the last one. missed-txns.ts detects conflicts that fuzziness cannot explain.
 */
import { parentOf, type Acl, type Reap, type ZnodeRecord, type Zxid } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import { malformed } from './record-input.ts'

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] }

export interface StoredZnode extends Mutable<Omit<ZnodeRecord, 'acl' | 'ephemeralOwner'>> {
  /** `undefined` if the ACL is missing from the snapshot's ACL table. */
  acl: Acl | undefined
  /** The session of an ephemeral znode, or 0. */
  readonly owner: Long
}

export type LoggedChange =
  | {
      readonly type: 'create'
      readonly path: string
      readonly data: Uint8Array | null
      readonly acl: Acl
      readonly owner: Long
      readonly reap: Reap
      readonly parentCreateCount: number
    }
  | {
      readonly type: 'set'
      readonly path: string
      readonly data: Uint8Array | null
      readonly version: number
    }
  | {
      readonly type: 'set-acl'
      readonly path: string
      readonly acl: Acl
      readonly aversion: number
    }
  | { readonly type: 'delete'; readonly path: string }
  | { readonly type: 'begin-session'; readonly session: Long }
  /** With `listsEphemerals`, the txn lists the session's ephemerals, which precede this change as deletes. */
  | { readonly type: 'end-session'; readonly session: Long; readonly listsEphemerals: boolean }

export interface LoggedTxn {
  readonly zxid: Zxid
  readonly timeMs: number
  readonly changes: readonly LoggedChange[]
  /** The digest of the leader's tree after this txn. */
  readonly digest: Long | undefined
}

export class FuzzyTree {
  readonly #znodes = new Map<string, StoredZnode>()
  /** Indexes of paths: by parent path, and by owning session. */
  readonly #children = new Map<string, Set<string>>()
  readonly #ephemerals = new Map<Long, Set<string>>()

  get size(): number {
    return this.#znodes.size
  }

  find(path: string): StoredZnode | undefined {
    return this.#znodes.get(path)
  }

  /** Returns all znodes, parents first. */
  znodes(): IterableIterator<StoredZnode> {
    return this.#znodes.values()
  }

  /** Adds a znode of the snapshot. Throws `MalformedError` unless its parent came before it. */
  load(znode: StoredZnode): void {
    const { path } = znode
    if (path !== '/' && !this.#znodes.has(parentOf(path))) throw malformed(`${path} has no parent`)
    this.#add(znode)
  }

  apply(change: LoggedChange, { zxid, timeMs }: LoggedTxn): void {
    if (change.type === 'end-session') {
      for (const path of this.#ephemerals.get(change.session) ?? []) this.#delete(path, zxid)
    } else if (change.type === 'create') {
      this.#create(change, zxid, timeMs)
    } else if (change.type === 'delete') {
      this.#delete(change.path, zxid)
    } else if (change.type !== 'begin-session') {
      const changed =
        change.type === 'set'
          ? { data: change.data, version: change.version, mzxid: zxid, mtime: timeMs }
          : { acl: change.acl, aversion: change.aversion }
      Object.assign(this.#znodes.get(change.path) ?? {}, changed)
    }
  }

  /**
   * Replays a create. If the snapshot is ahead, the parent may be gone, and the create is skipped. Or the znode may
   * exist already, and only gets its ACL, which the snapshot may lack.
   */
  #create(change: LoggedChange & { readonly type: 'create' }, zxid: Zxid, timeMs: number): void {
    const { path, data, acl, owner, reap, parentCreateCount } = change
    const parent = path === '/' ? undefined : this.#znodes.get(parentOf(path))
    if (parent === undefined) return
    const count = parentCreateCount === -1 ? (parent.createCount + 1) | 0 : parentCreateCount
    if (count > parent.createCount) {
      parent.createCount = count
      parent.pzxid = zxid
    }
    const newer = this.#znodes.get(path)
    if (newer !== undefined) {
      newer.acl = acl
      return
    }
    this.#add({
      path,
      data,
      acl,
      czxid: zxid,
      mzxid: zxid,
      pzxid: zxid,
      ctime: timeMs,
      mtime: timeMs,
      version: 0,
      createCount: 0,
      aversion: 0,
      owner,
      reap,
    })
  }

  /**
   * Deletes a subtree. If the znode has children, the snapshot caught a later incarnation, which later txns recreate.
   */
  #delete(root: string, zxid: Zxid): void {
    const parent = root === '/' ? undefined : this.#znodes.get(parentOf(root))
    if (parent === undefined) return
    if (zxid > parent.pzxid) parent.pzxid = zxid
    const paths = [root]
    for (const path of paths) {
      for (const child of this.#children.get(path) ?? []) paths.push(child)
      removeFrom(this.#children, parentOf(path), path)
      removeFrom(this.#ephemerals, this.#znodes.get(path)?.owner ?? 0, path)
      this.#znodes.delete(path)
    }
  }

  #add(znode: StoredZnode): void {
    const { path, owner } = znode
    this.#znodes.set(path, znode)
    if (path !== '/') addTo(this.#children, parentOf(path), path)
    if (owner !== 0) addTo(this.#ephemerals, owner, path)
  }
}

function addTo<Key>(sets: Map<Key, Set<string>>, key: Key, path: string): void {
  const set = sets.get(key)
  if (set === undefined) sets.set(key, new Set([path]))
  else set.add(path)
}

function removeFrom<Key>(sets: Map<Key, Set<string>>, key: Key, path: string): void {
  const set = sets.get(key)
  if (set?.delete(path) === true && set.size === 0) sets.delete(key)
}
