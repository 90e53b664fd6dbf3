/**
 * The znodes of a table, which holds the keys of one map or limiter.
 * docs/decisions/0039-maps-and-limiters-are-tables.md has the reasons.
 *
 *     keys/0 … keys/255   hash buckets; each deletion bumps its bucket's version, so that other writers detect it
 *     keys/7/NAME         an entry
 *     writers/ID          a writer's receipt: its last batch number, and its share of the size (receipt.ts)
 *     turns/turn-ID       the ticket of a writer that queues after a conflict (support/writes/turns.ts)
 *     clock               written only to read the leader's time from its `mtime`
 */
import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { CoordinationError, type ReadResult } from '@conclave/core'
import { showType } from '@conclave/core/internal'

const bucketCount = 256
/** With names of at most 96 bytes, a bucket's list of children fits into ZooKeeper's frame of 1 MiB. */
export const maxBucketKeys = 8_192
const maxKeyLength = 4_096
/**
 * Keys that match are used as znode names directly. Other keys are hashed for the name, and stored inside the entry.
 */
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

/** Returns when an entry expires. An entry that is not written yet counts as written at `nowMs`. */
export function expiryOf({ ttlMs, expiresMs }: Entry, nowMs: number): number {
  return ttlMs === undefined ? expiresMs : nowMs + ttlMs
}

/** The paths of a table. */
export class Layout {
  readonly root: string
  readonly keys: string
  readonly writers: string
  readonly turns: string
  readonly clock: string

  constructor(root: string) {
    this.root = root
    this.keys = `${root}/keys`
    this.writers = `${root}/writers`
    this.turns = `${root}/turns`
    this.clock = `${root}/clock`
  }

  /** Returns the path of the entry of a key. */
  pathOf(key: string): string {
    return this.pathOfName(nameOf(key))
  }

  pathOfName(name: string): string {
    return `${this.keys}/${bucketOf(name)}/${name}`
  }

  /** Returns the error without the name of any entry, because a key can be a credential. */
  redact(error: unknown): unknown {
    const {
      code,
      outcome = 'not-applied',
      message = '',
      path = '',
      limit,
    } = Object(error) as Partial<CoordinationError>
    const prefix = `${this.keys}/`
    if (code === undefined || !(message + path).includes(prefix)) return error
    const parts = message.split(prefix).map((part) => part.replace(/^(\d+)\/[^\s"']+/, '$1/…'))
    return new CoordinationError(code, parts.join(prefix), {
      outcome,
      path: this.root,
      ...(limit && { limit }),
    })
  }
}

/** Returns the znode name for a key: at most 96 ASCII characters. */
export function nameOf(key: string): string {
  if (plainKey.test(key)) return key
  return `#${createHash('sha256').update(key, 'utf16le').digest('base64url')}`
}

/** Throws unless the key is a string that is short enough. Keys can be secrets, so no error shows one. */
export function checkKey(key: unknown, what: string): void {
  if (typeof key !== 'string') {
    const message = `the key for ${what} is ${showType(key)}: expected a string`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  if (key.length <= maxKeyLength) return
  const message = `the key for ${what} has ${key.length} characters, and the limit is ${maxKeyLength}: use its hash`
  throw new CoordinationError('LIMIT_EXCEEDED', message)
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
 * that duration or time in 6 bytes, the size of the key in 2, the key, and the payload.
 */
const kinds = { lasting: 1, afterWrite: 2, atTime: 3 }
const headerBytes = 9

/** Returns the data of the znode of an entry. */
export function encodeEntry(key: string, { payload, ttlMs, expiresMs }: Entry): Uint8Array {
  const keyBytes = plainKey.test(key) ? 0 : 2 * key.length
  const data = Buffer.allocUnsafe(headerBytes + keyBytes + payload.length)
  const lasts = expiresMs === Infinity
  data[0] = ttlMs === undefined ? (lasts ? kinds.lasting : kinds.atTime) : kinds.afterWrite
  data.writeUIntBE(ttlMs ?? (lasts ? 0 : expiresMs), 1, 6)
  data.writeUInt16BE(keyBytes, 7)
  if (keyBytes > 0) data.write(key, headerBytes, 'utf16le')
  data.set(payload, headerBytes + keyBytes)
  return data
}

/** The part of a znode that an entry is made of. */
export interface EntryZnode {
  readonly data: Uint8Array
  readonly stat: { readonly mtime: number }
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

/** Returns the key of the entry at a path, or `undefined` if only its data has the key. */
export function plainKeyOf(path: string): string | undefined {
  const name = path.slice(path.lastIndexOf('/') + 1)
  return isDigest(name) ? undefined : name
}

/** Returns true for the name of an entry whose key is in its data. */
export function isDigest(name: string): boolean {
  return name.startsWith('#')
}

/** Returns the key of the entry in a znode. */
export function keyOf(path: string, { data }: ReadResult): string {
  const plain = plainKeyOf(path)
  if (plain !== undefined) return plain
  const key = data.subarray(headerBytes, headerBytes + integerAt(data, 7, headerBytes))
  return Buffer.from(key).toString('utf16le')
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
