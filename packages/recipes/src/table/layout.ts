/**
 * The znodes of a table, which holds the keys of one map or limiter.
 * docs/decisions/0039-maps-and-limiters-are-tables.md has the reasons, and the core's batch/ the formats of the data.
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
import { entryPath, isPlainKey, maxKeyLength, showType, storedKeyOf } from '@conclave/core/internal'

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
    return entryPath(this.keys, name)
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
  if (isPlainKey(key)) return key
  return `#${createHash('sha256').update(key, 'utf16le').digest('base64url')}`
}

/** Returns what the entry of a key must store of it. */
export function keyToStore(key: string): string {
  return isPlainKey(key) ? '' : key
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

/** Returns true if `checkKey` accepts the key. */
export function isKey(key: unknown): boolean {
  return typeof key === 'string' && key.length <= maxKeyLength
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
  return Buffer.from(storedKeyOf(data)).toString('utf16le')
}
