/**
 * The in-memory node of the tree (`Znode`), and the metadata that clients see (`Stat`). Only tree.ts modifies znodes.
 * Their snapshot records are defined in snapshot.ts.
 */
import type { Acl } from '../access/acl.ts'
import type { SessionId } from '../ids.ts'
import type { Zxid } from '../zxid.ts'
import { borrow, copy, DataPool, type DataHolder } from './data-pool.ts'
import { hashAcl, hashPath, type Digest, type Hasher } from './digest.ts'
import type { Dirtyable } from './dirty-set.ts'
import { nameOf } from './path.ts'
import type { Reap } from './reapables.ts'
import { Rows } from './rows.ts'
import type { ZnodeRecord } from './snapshot.ts'
import type { TreeTxn } from './tree-txn.ts'
import {
  aversionAt,
  childIndexAt,
  createCountAt,
  ctimeAt,
  czxidAt,
  dataAt,
  dataHashAt,
  dataLengthAt,
  dirtyGenerationAt,
  dirtyIndexAt,
  hashAt,
  hashedCount,
  keeperIndexAt,
  mtimeAt,
  mzxidAt,
  newRow,
  ownerAt,
  pzxidAt,
  reapAt,
  slotAt,
  staleAt,
  staleness,
  versionAt,
  znodeRowLength,
} from './znode-row.ts'

/** ZooKeeper's stat, field by field: see "Stat" in docs/internals/PROTOCOL.md. */
export interface Stat {
  /**
   * The txn that created the znode. For the znode of a lock or an election this is the fencing
   * token.
   */
  readonly czxid: Zxid
  /** The txn that last set the data. */
  readonly mzxid: Zxid
  /** The txn that last created or deleted a child; `czxid` before the first one. */
  readonly pzxid: Zxid
  /** The leader's wall clock at `czxid` and at `mzxid`, in ms since 1970. */
  readonly ctime: number
  readonly mtime: number
  /** Number of sets since the znode was created. */
  readonly version: number
  /** Number of creates and deletes of direct children. */
  readonly cversion: number
  /** Number of changes of the ACL. */
  readonly aversion: number
  /** The session whose end deletes the znode, or 0. */
  readonly ephemeralOwner: SessionId
  /** Length of the data in bytes; also 0 for absent data. */
  readonly dataLength: number
  readonly numChildren: number
}

/** Refers to the current data of znodes without a copy, and must be told before that data changes. */
export interface DataKeeper {
  keepData(znode: Znode): void
}

type CreateTxn = TreeTxn & { readonly type: 'create' }

const span = 2 ** 32
const noRow = new Int32Array()

/**
 * A znode in the tree. Only `Tree` writes its fields. The numeric fields live in a "row", a slice of a shared
 * `Int32Array` outside the JavaScript heap, so that the garbage collector need not scan and copy them for millions of
 * znodes.
 */
export class Znode implements ZnodeRecord, Dirtyable, DataHolder {
  readonly path: string
  acl: Acl
  /**
   * The children, in no particular order; `null` until the first one. Their names are the last elements of
   * their paths.
   */
  children: Znode[] | null = null
  /** This, `dataAt`, `slot` and `dataLength` belong to `DataPool`, which stores the data. */
  place: DataHolder['place'] = null
  /** Notified before the data is replaced or deleted. Only the keeper writes this and `keeperIndex`. */
  keeper: DataKeeper | null = null
  #block: Int32Array
  readonly #row: number

  /** Wraps an allocated row. Use `of` or `created` instead, which also fill the row. */
  constructor(path: string, acl: Acl, block: Int32Array, row: number) {
    this.path = path
    this.acl = acl
    this.#block = block
    this.#row = row
  }

  /** Makes a znode from its record, and copies the data into `pool`. Its row is taken from `rows`. */
  static of(record: ZnodeRecord, rows = new Rows(znodeRowLength, 1), pool = new DataPool()): Znode {
    const row = newRow(rows)
    const znode = new Znode(record.path, record.acl, rows.block, row)
    pool.write(znode, record.data)
    znode.#putWide(czxidAt, record.czxid)
    znode.#putWide(mzxidAt, record.mzxid)
    znode.#putWide(pzxidAt, record.pzxid)
    znode.#putWide(ctimeAt, record.ctime)
    znode.#putWide(mtimeAt, record.mtime)
    znode.#put(versionAt, record.version)
    znode.#put(createCountAt, record.createCount)
    znode.#put(aversionAt, record.aversion)
    znode.#putWide(ownerAt, record.ephemeralOwner)
    znode.#putWide(reapAt, record.reap)
    return znode
  }

  /** Builds the znode that a txn creates. Unlike `of`, needs no intermediate record. */
  static created(txn: CreateTxn, zxid: Zxid, timeMs: number, rows: Rows, pool: DataPool): Znode {
    const row = newRow(rows)
    const znode = new Znode(txn.path, txn.acl, rows.block, row)
    pool.write(znode, txn.data)
    znode.#putWide(czxidAt, zxid)
    znode.#putWide(mzxidAt, zxid)
    znode.#putWide(pzxidAt, zxid)
    znode.#putWide(ctimeAt, timeMs)
    znode.#putWide(mtimeAt, timeMs)
    znode.#putWide(ownerAt, txn.ephemeralOwner)
    znode.#putWide(reapAt, txn.reap)
    return znode
  }

  /** Frees the row of a deleted znode. Its numeric fields cannot be read afterwards. */
  release(rows: Rows): void {
    rows.release(this.#block, this.#row)
    this.#block = noRow
  }

  #number(at: number): number {
    return this.#block[this.#row + at] as number
  }

  #put(at: number, value: number): void {
    this.#block[this.#row + at] = value
  }

  /** Reads a safe integer, which is stored in two halves. */
  #wide(at: number): number {
    return this.#number(at + 1) * span + (this.#number(at) >>> 0)
  }

  #putWide(at: number, integer: number): void {
    this.#put(at, integer | 0)
    this.#put(at + 1, Math.floor(integer / span))
  }

  /** A copy of the data; `null` once the znode is deleted. */
  get data(): Uint8Array | null {
    return copy(this)
  }

  /**
   * Returns the data without copying it. Encode, hash or copy the bytes at once: they change with the next write to the
   * tree, or the next call of this method on any znode (D7).
   */
  borrowData(): Uint8Array | null {
    return borrow(this)
  }

  /** The length of the data in bytes; 0 if the data is `null`. */
  get dataLength(): number {
    return this.#number(dataLengthAt)
  }

  set dataLength(length: number) {
    this.#put(dataLengthAt, length)
  }

  get dataAt(): number {
    return this.#number(dataAt)
  }

  set dataAt(at: number) {
    this.#put(dataAt, at)
  }

  get slot(): number {
    return this.#number(slotAt)
  }

  set slot(slot: number) {
    this.#put(slotAt, slot)
  }

  get czxid(): Zxid {
    return this.#wide(czxidAt) as Zxid
  }

  get mzxid(): Zxid {
    return this.#wide(mzxidAt) as Zxid
  }

  set mzxid(zxid: Zxid) {
    this.#putWide(mzxidAt, zxid)
  }

  get pzxid(): Zxid {
    return this.#wide(pzxidAt) as Zxid
  }

  set pzxid(zxid: Zxid) {
    this.#putWide(pzxidAt, zxid)
  }

  get ctime(): number {
    return this.#wide(ctimeAt)
  }

  get mtime(): number {
    return this.#wide(mtimeAt)
  }

  set mtime(timeMs: number) {
    this.#putWide(mtimeAt, timeMs)
  }

  get version(): number {
    return this.#number(versionAt)
  }

  set version(version: number) {
    this.#put(versionAt, version)
  }

  get createCount(): number {
    return this.#number(createCountAt)
  }

  set createCount(count: number) {
    this.#put(createCountAt, count)
  }

  get aversion(): number {
    return this.#number(aversionAt)
  }

  set aversion(version: number) {
    this.#put(aversionAt, version)
  }

  get ephemeralOwner(): SessionId {
    return this.#wide(ownerAt) as SessionId
  }

  /** When the leader deletes the znode automatically: never, once it is empty (a container), or after a TTL. */
  get reap(): Reap {
    return this.#wide(reapAt)
  }

  /** Which part of the cached hash is out of date: a value of `staleness`. */
  get stale(): number {
    return this.#number(staleAt)
  }

  set stale(stale: number) {
    this.#put(staleAt, stale)
  }

  /** This and `dirtyIndex` belong to `DirtySet`, which tracks the changes since the last checkpoint. */
  get dirtyGeneration(): number {
    return this.#number(dirtyGenerationAt)
  }

  set dirtyGeneration(generation: number) {
    this.#put(dirtyGenerationAt, generation)
  }

  get dirtyIndex(): number {
    return this.#number(dirtyIndexAt)
  }

  set dirtyIndex(index: number) {
    this.#put(dirtyIndexAt, index)
  }

  get keeperIndex(): number {
    return this.#number(keeperIndexAt)
  }

  set keeperIndex(index: number) {
    this.#put(keeperIndexAt, index)
  }

  /** Removes the znode's hash from a digest. */
  subtractFrom(digest: Digest): void {
    digest.subtract(this.#number(hashAt), this.#number(hashAt + 1))
  }

  /** Adds the znode's hash to a digest. The hash must not be stale. */
  addTo(digest: Digest): void {
    digest.add(this.#number(hashAt), this.#number(hashAt + 1))
  }

  /**
   * Recomputes the hash. The hasher's state after path and data is cached, so unchanged data is not read again. Pass
   * `data` if it is at hand, to save creating a view.
   */
  hash(hasher: Hasher, data?: Uint8Array | null): void {
    if (this.stale === staleness.data) {
      hashPath(hasher, this.path)
      hasher.bytes(data === undefined ? this.borrowData() : data)
      this.#put(dataHashAt, hasher.low)
      this.#put(dataHashAt + 1, hasher.high)
    } else {
      hasher.begin(this.#number(dataHashAt), this.#number(dataHashAt + 1))
    }
    hasher.words(this.#block, this.#row, this.#row + hashedCount)
    hashAcl(hasher, this.acl)
    hasher.finish()
    this.#put(hashAt, hasher.low)
    this.#put(hashAt + 1, hasher.high)
    this.stale = staleness.none
  }

  addChild(child: Znode): void {
    this.children ??= []
    child.#put(childIndexAt, this.children.length)
    this.children.push(child)
  }

  /** Removes a child in constant time, by moving the last child into its slot. */
  removeChild(child: Znode): void {
    const last = this.children?.pop()
    if (this.children === null || last === undefined || last === child) return
    const index = child.#number(childIndexAt)
    this.children[index] = last
    last.#put(childIndexAt, index)
  }

  /** The names of the children, in no particular order. */
  get childNames(): string[] {
    const names: string[] = []
    for (const child of this.children ?? []) names.push(nameOf(child.path))
    return names
  }

  get numChildren(): number {
    return this.children === null ? 0 : this.children.length
  }
}

/** Returns a copy of the znode's current stat. */
export function statOf(znode: Znode): Stat {
  return {
    czxid: znode.czxid,
    mzxid: znode.mzxid,
    pzxid: znode.pzxid,
    ctime: znode.ctime,
    mtime: znode.mtime,
    version: znode.version,
    cversion: cversionOf(znode),
    aversion: znode.aversion,
    ephemeralOwner: znode.ephemeralOwner,
    dataLength: znode.dataLength,
    numChildren: znode.numChildren,
  }
}

/** Returns the number of creates and deletes of children. A child that was deleted counts twice. */
export function cversionOf(znode: Znode): number {
  return (2 * znode.createCount - znode.numChildren) | 0
}

/** Returns the znode's current state as a snapshot record, with a copy of the data. */
export function recordOf(znode: Znode): ZnodeRecord {
  return recordWith(znode, znode.data)
}

export function recordWith(znode: Znode, data: Uint8Array | null): ZnodeRecord {
  return {
    path: znode.path,
    data,
    czxid: znode.czxid,
    mzxid: znode.mzxid,
    pzxid: znode.pzxid,
    ctime: znode.ctime,
    mtime: znode.mtime,
    version: znode.version,
    createCount: znode.createCount,
    aversion: znode.aversion,
    ephemeralOwner: znode.ephemeralOwner,
    reap: znode.reap,
    acl: znode.acl,
  }
}

/** Returns the version after a set: an int32 that wraps and skips -1, which stands for "any". */
export function nextVersion(version: number): number {
  const next = (version + 1) | 0
  return next === -1 ? 0 : next
}

/** Returns the count of creates after one more: an int32 that wraps, as in ZooKeeper. */
export function nextCreateCount(createCount: number): number {
  return (createCount + 1) | 0
}
