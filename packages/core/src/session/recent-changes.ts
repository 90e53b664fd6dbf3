/**
 * A bounded history of the changes that this peer has applied. It lets a watch resume from a zxid: in another session,
 * on another peer, or after a restart. Both the number of changes and their data bytes are limited. A watch that needs
 * an evicted change is notified of the gap.
 *
 * Every change of every txn is recorded, so recording allocates no objects: numbers are copied into a ring buffer.
 * Data stays in the tree, and is copied only when a later txn replaces or deletes it.
 *
 * Invariants: W6, a watch that resumes after a zxid gets exactly the changes after it; W9, a watch gets no change that
 * its session may not read; D7, a change keeps its data when the tree reuses that memory.
 */
import { isAllowed, permissions, type Acl, type Identity } from '../access/acl.ts'
import { ByteQueue } from '../byte-queue.ts'
import type { SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import { parentOf } from '../tree/path.ts'
import { cversionOf, type DataKeeper, type Stat, type Znode } from '../tree/znode.ts'
import type { Zxid } from '../zxid.ts'
import type { WatchDepth, WatchEvent } from './watch-table.ts'

/** The numbers stored for each change, in this order. */
const fields = {
  zxid: 0,
  /** The position of the copied data in the queue. */
  dataAt: 1,
  /** -1 for absent data. */
  dataLength: 2,
  czxid: 3,
  mzxid: 4,
  pzxid: 5,
  ctime: 6,
  mtime: 7,
  version: 8,
  cversion: 9,
  aversion: 10,
  owner: 11,
  numChildren: 12,
  /** The end of the queue at the time of the change. No data of this or a later change lies before it. */
  queueEnd: 13,
} as const
const fieldCount = 14

const firstCapacity = 256

export class RecentChanges implements DataKeeper {
  readonly #maxChanges: number
  readonly #maxBytes: number
  /** The zxid of the last forgotten change, or of the snapshot that was loaded. */
  #horizon: Zxid
  /** The position of the oldest change. Its slot in the ring buffers is this position modulo `#capacity`. */
  #first = 0
  #count = 0
  /** The number of changes ever recorded, as an int32 that wraps. A znode's `keeperIndex` is that before its change. */
  #notedCount = 0
  #capacity = 0
  #numbers = new Float64Array(0)
  #types: WatchEvent['type'][] = []
  #paths: string[] = []
  #acls: Acl[] = []
  /** The znode of each change whose data is still in the tree. */
  #znodes: (Znode | null)[] = []
  /** The data of the other changes. */
  readonly #data = new ByteQueue()
  /** The size of the data of all changes, wherever it is. */
  #dataBytes = 0

  constructor(limits: Pick<Limits, 'maxRecentChanges' | 'maxRecentBytes'>, horizon: Zxid) {
    this.#maxChanges = limits.maxRecentChanges
    this.#maxBytes = limits.maxRecentBytes
    this.#horizon = horizon
  }

  /** Changes up to this zxid are unknown here. */
  get horizon(): Zxid {
    return this.#horizon
  }

  get size(): number {
    return this.#count
  }

  /** Drops all changes, because a snapshot that ends at `horizon` was installed. */
  forgetAll(horizon: Zxid): void {
    this.#horizon = horizon
    this.#count = 0
    this.#data.dropBefore(this.#data.end)
    this.#dataBytes = 0
    this.#znodes = []
    this.#paths = []
    this.#acls = []
    this.#types = []
    this.#capacity = 0
  }

  /** Frees what only a flood needed. The changes stay, because a watch may resume from them at any time. */
  age(): void {
    this.#data.dropSpares()
  }

  /** Records a change that was just applied. Call this in the order of the changes. */
  note(type: WatchEvent['type'], znode: Znode, zxid: Zxid): void {
    const hasData = type !== 'deleted' && znode.place !== null
    const bytes = hasData ? znode.dataLength : 0
    if (bytes > this.#maxBytes) {
      this.forgetAll(zxid)
      return
    }
    while (this.#count === this.#maxChanges || this.#dataBytes + bytes > this.#maxBytes) {
      this.#forgetFirst()
    }
    if (this.#count === this.#capacity) this.#growChanges()
    const slot = (this.#first + this.#count) % this.#capacity
    this.#count += 1
    this.#types[slot] = type
    this.#paths[slot] = znode.path
    this.#acls[slot] = znode.acl
    const at = slot * fieldCount
    this.#numbers[at + fields.zxid] = zxid
    this.#numbers[at + fields.queueEnd] = this.#data.end
    this.#numbers[at + fields.dataLength] = hasData ? bytes : -1
    if (type !== 'deleted') this.#noteStat(at, znode)
    this.#dataBytes += bytes
    this.#znodes[slot] = bytes > 0 ? znode : null
    if (bytes > 0) {
      znode.keeper = this
      znode.keeperIndex = this.#notedCount
    }
    this.#notedCount = (this.#notedCount + 1) | 0
  }

  /** Copies the data of a znode's last change, unless that change is forgotten. */
  keepData(znode: Znode): void {
    znode.keeper = null
    const age = (this.#notedCount - znode.keeperIndex) | 0
    if (age < 1 || age > this.#count) return
    const slot = (this.#first + this.#count - age) % this.#capacity
    if (this.#znodes[slot] !== znode) return
    this.#znodes[slot] = null
    const data = znode.borrowData() as Uint8Array
    this.#numbers[slot * fieldCount + fields.dataAt] = this.#data.push(data)
  }

  /**
   * Returns the changes after `since` that a watch of this path sees, oldest first. Returns `null`
   * if some changes after `since` are forgotten. The caller owns the data.
   */
  after(
    since: Zxid,
    path: string,
    depth: WatchDepth,
    identities: readonly Identity[],
  ): readonly WatchEvent[] | null {
    if (since < this.#horizon) return null
    const events: WatchEvent[] = []
    for (let index = this.#firstAfter(since); index < this.#count; index += 1) {
      const slot = (this.#first + index) % this.#capacity
      if (!isWithin(this.#paths[slot] as string, path, depth)) continue
      const acl = this.#acls[slot] as Acl
      if (acl !== null && !isAllowed(acl, permissions.read, identities)) continue
      events.push(this.#eventAt(slot))
    }
    return events
  }

  /** Returns the index of the first change after a zxid. */
  #firstAfter(since: Zxid): number {
    let low = 0
    let high = this.#count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#number((this.#first + middle) % this.#capacity, fields.zxid) > since) high = middle
      else low = middle + 1
    }
    return low
  }

  #eventAt(slot: number): WatchEvent {
    const type = this.#types[slot] as WatchEvent['type']
    const path = this.#paths[slot] as string
    const zxid = this.#number(slot, fields.zxid) as Zxid
    if (type === 'deleted') return { type, path, zxid, data: null, stat: null }
    return { type, path, zxid, data: this.#dataAt(slot), stat: this.#statAt(slot) }
  }

  #dataAt(slot: number): Uint8Array | null {
    const length = this.#number(slot, fields.dataLength)
    if (length < 0) return null
    return this.#znodes[slot]?.data ?? this.#data.copy(this.#number(slot, fields.dataAt), length)
  }

  #noteStat(at: number, znode: Znode): void {
    const numbers = this.#numbers
    numbers[at + fields.czxid] = znode.czxid
    numbers[at + fields.mzxid] = znode.mzxid
    numbers[at + fields.pzxid] = znode.pzxid
    numbers[at + fields.ctime] = znode.ctime
    numbers[at + fields.mtime] = znode.mtime
    numbers[at + fields.version] = znode.version
    numbers[at + fields.cversion] = cversionOf(znode)
    numbers[at + fields.aversion] = znode.aversion
    numbers[at + fields.owner] = znode.ephemeralOwner
    numbers[at + fields.numChildren] = znode.numChildren
  }

  #statAt(slot: number): Stat {
    return {
      czxid: this.#number(slot, fields.czxid) as Zxid,
      mzxid: this.#number(slot, fields.mzxid) as Zxid,
      pzxid: this.#number(slot, fields.pzxid) as Zxid,
      ctime: this.#number(slot, fields.ctime),
      mtime: this.#number(slot, fields.mtime),
      version: this.#number(slot, fields.version),
      cversion: this.#number(slot, fields.cversion),
      aversion: this.#number(slot, fields.aversion),
      ephemeralOwner: this.#number(slot, fields.owner) as SessionId,
      dataLength: Math.max(this.#number(slot, fields.dataLength), 0),
      numChildren: this.#number(slot, fields.numChildren),
    }
  }

  #number(slot: number, field: number): number {
    return this.#numbers[slot * fieldCount + field] as number
  }

  #forgetFirst(): void {
    const slot = this.#first % this.#capacity
    this.#horizon = this.#number(slot, fields.zxid) as Zxid
    this.#dataBytes -= Math.max(this.#number(slot, fields.dataLength), 0)
    this.#data.dropBefore(this.#number(slot, fields.queueEnd))
    // Allow these to be garbage-collected.
    this.#znodes[slot] = null
    this.#paths[slot] = ''
    this.#acls[slot] = null
    this.#first += 1
    this.#count -= 1
  }

  /** Doubles the capacity, up to the limit, and moves the oldest change to the first slot. */
  #growChanges(): void {
    const capacity = Math.min(Math.max(2 * this.#capacity, firstCapacity), this.#maxChanges)
    const numbers = new Float64Array(capacity * fieldCount)
    const types: WatchEvent['type'][] = []
    const paths: string[] = []
    const acls: Acl[] = []
    const znodes: (Znode | null)[] = []
    for (let index = 0; index < this.#count; index += 1) {
      const from = (this.#first + index) % this.#capacity
      const own = this.#numbers.subarray(from * fieldCount, (from + 1) * fieldCount)
      numbers.set(own, index * fieldCount)
      types.push(this.#types[from] as WatchEvent['type'])
      paths.push(this.#paths[from] as string)
      acls.push(this.#acls[from] as Acl)
      znodes.push(this.#znodes[from] ?? null)
    }
    this.#first = 0
    this.#capacity = capacity
    this.#numbers = numbers
    this.#types = types
    this.#paths = paths
    this.#acls = acls
    this.#znodes = znodes
  }
}

/** Returns true if a watch of `root` sees this path. */
function isWithin(path: string, root: string, depth: WatchDepth): boolean {
  if (path === root) return true
  if (depth === 'node' || path === '/') return false
  if (depth === 'children') return parentOf(path) === root
  return root === '/' || (path.startsWith(root) && path.charCodeAt(root.length) === slash)
}

const slash = '/'.charCodeAt(0)
