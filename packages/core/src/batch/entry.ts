/**
 * The format of an *entry*, the znode of one key of a map or limiter, and its place among the hash *buckets* of its
 * *table*. The recipes' table/layout.ts has all znodes of a table.
 */
import { allocateData } from '../tree/data-copy.ts'

const bucketCount = 256
/** With names of at most 96 bytes, a bucket's list of children fits into ZooKeeper's frame of 1 MiB. */
export const maxBucketKeys = 8_192
const plainKey = /^[\w:@+=,-][\w:@+=,.-]{0,95}$/

/** What is stored for a key. */
export interface Entry {
  readonly payload: Uint8Array
  /** When it expires, by the leader's clock; `Infinity` if never, or if it has `ttlMs`. */
  readonly expiresMs: number
  /** The TTL of an entry that is not written yet. It counts from the write. */
  readonly ttlMs?: number | undefined
  /** When it was written, by the leader's clock; `undefined` if it is not written yet. */
  readonly writtenMs?: number | undefined
}

/** The part of a znode that an entry is made of. */
export interface EntryZnode {
  readonly data: Uint8Array
  readonly stat: { readonly mtime: number }
}

/** Returns when an entry expires. An entry that is not written yet counts as written at `nowMs`. */
export function expiryOf({ ttlMs, expiresMs }: Entry, nowMs: number): number {
  return ttlMs === undefined ? expiresMs : nowMs + ttlMs
}

/** Returns `next` with the expiry of `old`, if there is an old entry. */
export function withExpiryOf(old: Entry | undefined, next: Entry): Entry {
  return old ? { payload: next.payload, ttlMs: old.ttlMs, expiresMs: old.expiresMs } : next
}

/** Returns true if a key is the name of its znode. Other keys are hashed for the name, and stored inside the entry. */
export function isPlainKey(key: string): boolean {
  return plainKey.test(key)
}

/** Returns the path of the entry with this name. `keys` is the parent of the buckets. */
export function entryPath(keys: string, name: string): string {
  return `${keys}/${String(bucketOf(name))}/${name}`
}

/** The FNV-1a hash, folded. */
function bucketOf(name: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < name.length; at += 1)
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193)
  return ((hash >>> 16) ^ (hash & 0xffff)) % bucketCount
}

/**
 * The first byte of an entry says how it expires: never, a duration after its `mtime`, or at a fixed time. Then follow
 * that duration or time in 6 bytes, the size of the key in 2, the key in UTF-16, and the payload.
 */
const kinds = { lasting: 1, afterWrite: 2, atTime: 3 }
const headerBytes = 9

/** Returns the data of the znode of an entry. `storedKey` is empty unless the name of the znode is a digest. */
export function encodeEntry(storedKey: string, { payload, ttlMs, expiresMs }: Entry): Uint8Array {
  const keyBytes = 2 * storedKey.length
  const data = allocateData(headerBytes + keyBytes + payload.length)
  const lasts = expiresMs === Infinity
  data[0] = ttlMs === undefined ? (lasts ? kinds.lasting : kinds.atTime) : kinds.afterWrite
  putInteger(data, 1, 7, ttlMs ?? (lasts ? 0 : expiresMs))
  putInteger(data, 7, headerBytes, keyBytes)
  for (let at = 0; at < storedKey.length; at += 1) {
    const unit = storedKey.charCodeAt(at)
    data[headerBytes + 2 * at] = unit
    data[headerBytes + 2 * at + 1] = unit >>> 8
  }
  data.set(payload, headerBytes + keyBytes)
  return data
}

/** Decodes an entry. Returns `undefined` if the znode is missing, or has foreign data. */
export function decodeEntry(znode: EntryZnode | undefined): Entry | undefined {
  if (znode === undefined || znode.data.length < headerBytes) return undefined
  const { data, stat } = znode
  const kind = data[0] ?? 0
  if (kind < kinds.lasting || kind > kinds.atTime) return undefined
  const timeMs = integerAt(data, 1, 7) + (kind === kinds.afterWrite ? stat.mtime : 0)
  return {
    payload: data.subarray(headerBytes + integerAt(data, 7, headerBytes)),
    expiresMs: kind === kinds.lasting ? Infinity : timeMs,
    writtenMs: stat.mtime,
  }
}

/** Returns the key inside the data of an entry, in UTF-16. */
export function storedKeyOf(data: Uint8Array): Uint8Array {
  return data.subarray(headerBytes, headerBytes + integerAt(data, 7, headerBytes))
}

/** Returns true for the data of an entry that expires. */
export function isExpiring(data: Uint8Array): boolean {
  return data[0] === kinds.afterWrite || data[0] === kinds.atTime
}

function integerAt(data: Uint8Array, from: number, end: number): number {
  let value = 0
  for (let at = from; at < end; at += 1) value = value * 256 + (data[at] ?? 0)
  return value
}

function putInteger(data: Uint8Array, from: number, end: number, value: number): void {
  for (let at = end - 1, rest = value; at >= from; at -= 1, rest = Math.floor(rest / 256))
    data[at] = rest
}
