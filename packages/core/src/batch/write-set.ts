/**
 * Plans one batch of mutations to a map or limiter: given the znodes that were read, computes each call's result and
 * the writes to commit. The leader runs it for a batch of commands (leader/prepare-batch.ts), and a recipe for any other
 * batch, or on Apache ZooKeeper (table/batch.ts in the recipes).
 *
 * The storage of a map or limiter is a *table*: one znode per key (*entry*), hashed into parent znodes (*buckets*).
 */
import { CoordinationError } from '../errors.ts'
import { parentOf } from '../tree/path.ts'
import {
  decodeEntry,
  encodeEntry,
  expiryOf,
  isExpiring,
  maxBucketKeys,
  type Entry,
} from './entry.ts'
import { addSize, noSize, type Size } from './receipt.ts'

/** A batch ends once it reaches this size. Even if its last entry overshoots, it fits into ZooKeeper's 1 MiB frame. */
export const maxBatchBytes = 256 * 1024

/** The leader's time, as a mutation sees it. */
export interface Time {
  /** A timestamp from the leader, which has certainly passed. */
  readonly provenMs: number
  /** An estimated lower bound, which is wrong if a clock was adjusted. Never grant or delete anything based on it. */
  readonly earliestMs: number
  /**
   * Returns true if this time has certainly passed. If that is uncertain, the batch fetches the leader's time, and
   * plans again.
   */
  hasPassed(ms: number): boolean
}

/** The size limits of a table. */
export interface Capacity {
  readonly maxKeys: number
  readonly maxBytes: number
  /** True if a full table evicts entries instead of rejecting the write. */
  readonly evicts?: boolean
  /** Ranks an entry. A full table evicts the highest ranks first, and those above 0 even without `evicts`. */
  readonly expendability?: ((entry: Entry) => number) | undefined
}

/** How much must be evicted for a batch to fit. */
export interface Shortfall {
  readonly keyCount: number
  readonly bytes: number
  /** What each evicted entry counts towards `bytes`, besides its name and data. Default: 0. */
  readonly keyBytes?: number
  /** The paths that must not be evicted: the keys already planned, and the first key that does not fit. */
  readonly spared: readonly string[]
}

/** A change of one key. */
export interface Mutation<T> {
  /**
   * Returns the new entry, or the same object for no change. Receives expired entries too, and may be called
   * repeatedly.
   */
  readonly apply: (entry: Entry | undefined, time: Time) => Step<T>
  /** True if the result must be linearizable even when nothing is written. */
  readonly isStrict: boolean
  /** True for a read that only keeps its place before a write. It does not count as a pending write. */
  readonly isRead?: true
  /** Describes the entry to write; `undefined` if the mutation never stores one. */
  readonly adds?: Addition | undefined
}

export interface Addition {
  /** The key, if the entry must have it because its name is a digest; otherwise empty. */
  readonly storedKey: string
  readonly capacity: Capacity
  /** The size of the new value; 0 if it depends on the old one. */
  readonly bytes: number
  /** True if entries have a small bounded size. An existing key may then be updated even beyond `maxBytes`. */
  readonly isSmall?: boolean
}

export interface Step<T> {
  readonly entry: Entry | undefined
  readonly result: T
}

/** A caller. The change of one that has settled is skipped. */
interface Caller {
  readonly isSettled: boolean
}

/** A change with its caller. */
export interface PendingMutation<Call extends Caller> {
  readonly change: Mutation<unknown>
  /** `undefined` if nobody waits for it. */
  readonly call: Call | undefined
}

interface StoredZnode {
  readonly data: Uint8Array
  readonly stat: { readonly mtime: number; readonly version: number }
}

/** The state that a batch has read. Each bucket was read before its entries. */
export interface Reading {
  /** The data need only be valid until the next call of these functions. */
  readonly znodeAt: (path: string) => StoredZnode | undefined
  readonly bucketAt: (
    path: string,
  ) => { readonly version: number; readonly numChildren: number } | undefined
  readonly size: () => Size
  /** True at the leader, where nothing can change before the writes, and no frame limits their size. */
  readonly isFinal?: boolean
  /** True if a search has found no more expendable entries. */
  readonly lacksExpendable?: boolean
}

/** Receives the writes of a batch. A `Transaction` does. */
export interface Writes {
  create(path: string, data?: Uint8Array): unknown
  set(path: string, data: Uint8Array | string, version?: number): unknown
  delete(path: string, version: number): unknown
  check(path: string, version: number): unknown
}

/** The planned write and results for one key. */
export interface KeyPlan<Call extends Caller> {
  readonly path: string
  readonly before: StoredZnode | undefined
  /** The data afterwards; `undefined` if there is no znode. */
  readonly data: Uint8Array | undefined
  readonly answers: readonly Answer<Call>[]
}

type Answer<Call> = { readonly call: Call | undefined } & (
  | { readonly result: unknown }
  | { readonly error: unknown }
)

/** Removes an entry if it has expired. The result is the expiry of what remains, or `Infinity`. */
export const removeExpired: Mutation<number> = {
  isStrict: false,
  apply(before, time) {
    const entry = unexpired(before, time)
    return { entry, result: entry?.expiresMs ?? Infinity }
  },
}

/** Returns the entry unless it has expired. */
export function unexpired(entry: Entry | undefined, time: Time): Entry | undefined {
  return entry === undefined || time.hasPassed(entry.expiresMs) ? undefined : entry
}

export class WriteSet<Call extends Caller> {
  readonly written: KeyPlan<Call>[] = []
  readonly unwritten: KeyPlan<Call>[] = []
  /** How the planned writes change the table's size. */
  growth = noSize
  /** No entry that the batch writes expires before this time. */
  earliestExpiryMs = Infinity
  /**
   * True if a strict mutation writes nothing. No version check validates its result, so the read must follow a sync.
   */
  needsSync = false
  /** The error for mutations that do not fit into the table, if there are any. */
  full: CoordinationError | undefined
  /**
   * Set if eviction is needed. The first key that does not fit, and all later keys, are in neither `written` nor
   * `unwritten`.
   */
  shortfall: Shortfall | undefined
  /** `growth`, plus the keys that are waiting for eviction. */
  #fullGrowth = noSize
  readonly #name: string
  readonly #reading: Reading
  readonly #time: Time
  readonly #createdCounts = new Map<string, number>()

  /**
   * Plans the keys in their order, and leaves out those that do not fit into one write. `name` is that of the table.
   */
  constructor(
    name: string,
    pending: Iterable<[string, Iterable<PendingMutation<Call>>]>,
    reading: Reading,
    time: Time,
  ) {
    this.#name = name
    this.#reading = reading
    this.#time = time
    let bytes = 0
    for (const [path, ofKey] of pending) {
      if (bytes >= maxBatchBytes && reading.isFinal !== true) break
      bytes += this.#planKey(path, ofKey)
    }
  }

  /** Adds the writes. The transaction fails if any of their keys has changed since it was read. */
  addTo(txn: Writes): void {
    const { bucketAt, isFinal = false } = this.#reading
    const guarded = new Set<string>()
    const shrunk = new Set<string>()
    for (const { path, before, data } of this.written) {
      const bucket = isFinal && before !== undefined ? undefined : parentOf(path)
      if (bucket !== undefined && !guarded.has(bucket)) {
        const stat = bucketAt(bucket)
        // Guard against ABA: a recreated entry restarts its version, but every deletion bumps the version of its
        // bucket.
        if (stat === undefined) txn.create(bucket)
        else if (before !== undefined) txn.check(bucket, stat.version)
        if (stat === undefined || before !== undefined) guarded.add(bucket)
      }
      if (before === undefined) txn.create(path, data)
      else if (data !== undefined) txn.set(path, data, before.stat.version)
      else {
        txn.delete(path, before.stat.version)
        shrunk.add(parentOf(path))
      }
    }
    for (const bucket of shrunk) txn.set(bucket, '')
  }

  /** Applies the mutations of one key, and returns the size of the resulting write. */
  #planKey(path: string, pending: Iterable<PendingMutation<Call>>): number {
    const before = this.#reading.znodeAt(path)
    let entry = decodeEntry(before)
    let data = before?.data
    let isStrict = false
    const answers: Answer<Call>[] = []
    for (const { change, call } of pending) {
      if (call?.isSettled === true) continue
      isStrict ||= change.isStrict
      try {
        const step = change.apply(entry, this.#time)
        if (step.entry !== entry) data = this.#replace(path, data, step.entry, change)
        entry = step.entry
        answers.push({ call, result: step.result })
      } catch (error) {
        answers.push({ call, error })
      }
    }
    const isWritten = data !== before?.data
    const bytes = isWritten ? 2 * path.length + (data?.length ?? 0) : 0
    if (this.shortfall !== undefined) return bytes
    ;(isWritten ? this.written : this.unwritten).push({ path, before, data, answers })
    this.growth = this.#fullGrowth
    if (isWritten && entry !== undefined) {
      this.earliestExpiryMs = Math.min(this.earliestExpiryMs, expiryOf(entry, this.#time.provenMs))
    }
    this.needsSync ||= isStrict && !isWritten
    return bytes
  }

  /**
   * Encodes the new entry, and accounts for its size. If it exceeds the table's capacity, records a shortfall for an
   * evicting table, and throws for any other.
   */
  #replace(
    path: string,
    old: Uint8Array | undefined,
    entry: Entry | undefined,
    { adds }: Mutation<unknown>,
  ): Uint8Array | undefined {
    const data = entry && adds && encodeEntry(adds.storedKey, entry)
    const step = addSize(sizeOf(path, data, 1), sizeOf(path, old, -1))
    const growth = addSize(this.#fullGrowth, step)
    const bucket = step.keyCount === 0 ? undefined : parentOf(path)
    const createdCount = bucket ? (this.#createdCounts.get(bucket) ?? 0) + step.keyCount : 0
    if (adds !== undefined) {
      const { size, bucketAt, lacksExpendable = false } = this.#reading
      const { maxKeys, maxBytes, evicts = false, expendability } = adds.capacity
      const excessKeys = step.keyCount > 0 ? size().keyCount + growth.keyCount - maxKeys : 0
      const needsBytes = adds.isSmall === true ? step.keyCount > 0 : step.bytes > 0
      const excessBytes = needsBytes ? size().bytes + growth.bytes - maxBytes : 0
      if (evicts || (expendability !== undefined && !lacksExpendable))
        this.#checkFitsAlone(sizeOf(path, data, 1).bytes, maxBytes)
      else if (excessKeys > 0) throw this.#refusal(`${maxKeys} keys (maxKeys)`)
      else if (excessBytes > 0) throw this.#refusal(`${maxBytes} bytes (maxBytes)`)
      const isNew = bucket !== undefined && step.keyCount > 0
      if (isNew && (bucketAt(bucket)?.numChildren ?? 0) + createdCount > maxBucketKeys) {
        throw this.#refusal(`${maxBucketKeys} keys with the same hash`)
      }
      if (excessKeys > 0 || excessBytes > 0) this.#onShortfall(path, excessKeys, excessBytes)
    }
    this.#fullGrowth = growth
    if (bucket !== undefined) this.#createdCounts.set(bucket, createdCount)
    return data
  }

  #checkFitsAlone(bytes: number, maxBytes: number): void {
    if (bytes <= maxBytes) return
    const message = `an entry of ${this.#name} has ${bytes} bytes, and the whole map may have ${maxBytes} (maxBytes): raise the limit`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }

  #onShortfall(path: string, keyCount: number, bytes: number): void {
    const { shortfall, written, unwritten } = this
    this.shortfall = {
      keyCount: Math.max(keyCount, shortfall?.keyCount ?? 0),
      bytes: Math.max(bytes, shortfall?.bytes ?? 0),
      spared: shortfall?.spared ?? [...written, ...unwritten, { path }].map((key) => key.path),
    }
  }

  #refusal(limit: string): CoordinationError {
    const message = `${this.#name} is full: it may have ${limit}; wait until keys expire, remove some, or raise the limit`
    return (this.full ??= new CoordinationError('LIMIT_EXCEEDED', message))
  }
}

/** Returns what the data of an entry adds to the size of its table, or takes from it. */
export function sizeOf(path: string, data: Uint8Array | undefined, sign: 1 | -1): Size {
  if (data === undefined) return noSize
  const bytes = path.length - path.lastIndexOf('/') - 1 + data.length
  return { keyCount: sign, bytes: sign * bytes, expiringCount: isExpiring(data) ? sign : 0 }
}
