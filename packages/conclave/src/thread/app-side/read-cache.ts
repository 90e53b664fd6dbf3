/**
 * Caches read results in the application's thread. The peer's thread increments a version counter in shared memory
 * whenever a path changes, so an entry is valid while its counter is unchanged.
 */
import type { ReadResult, Stat } from '@conclave/core'
import type { ReadType, StateAnswers, StateRead } from '../../session/local/applied-state.ts'

/** Limits of the whole cache. */
const maxEntries = 4_096
const maxBytes = 4 * 1_024 * 1_024
/** After making room, this many results are turned away, so that reads across a large map neither copy nor evict much. */
const skippedCount = 2_048
/** Approximate memory for the name of a child, without its text. */
const nameBytes = 32

/** Reads the counter of a path. */
export interface PathVersions {
  versionOf(path: string): number
}

/** The cached results for one path. `null` means that the znode does not exist. */
interface Entry {
  readonly version: number
  znode?: ReadResult | null
  stat?: Stat | null
  children?: readonly string[]
  bytes: number
}

export class ReadCache {
  readonly #versions: PathVersions
  readonly #entries = new Map<string, Entry>()
  #bytes = 0
  #skipCount = 0

  constructor(versions: PathVersions) {
    this.#versions = versions
  }

  /** Returns the cached znode, if any. Its `data` is shared, not copied. */
  znode(path: string): ReadResult | undefined {
    const known = this.#current(path)?.znode
    return known ? { data: known.data, stat: { ...known.stat } } : undefined
  }

  /** Returns a copy of the cached result, or `undefined` on a miss. */
  answerTo<Type extends ReadType>({
    type,
    path,
  }: StateRead<Type>): { readonly value: StateAnswers[Type] } | undefined {
    const entry = this.#current(path)
    if (entry === undefined) return undefined
    const value = valueOf(entry, type)
    return value === undefined ? undefined : { value: (value ?? undefined) as StateAnswers[Type] }
  }

  /** Returns false for most results while the cache is too small for what is read. A path that is read often gets in anyway. */
  admitsNext(): boolean {
    return (this.#skipCount = Math.max(-1, this.#skipCount - 1)) < 0
  }

  /** Caches a result, if its type is cacheable. `version` is the path's counter from before the read was sent. */
  keep<Type extends ReadType>(
    { type, path }: StateRead<Type>,
    version: number,
    answer: StateAnswers[Type],
  ): void {
    const bytes = bytesOf(type, answer)
    if (bytes === undefined || bytes > maxBytes / 4) return
    let entry = this.#entries.get(path)
    if (entry?.version !== version) {
      this.#evict(path)
      entry = { version, bytes: 0 }
      this.#entries.set(path, entry)
    }
    // A concurrent read has already cached this result.
    if (isKnown(entry, type)) return
    put(entry, type, answer)
    entry.bytes += bytes
    this.#bytes += bytes
    if (this.#isAbove(1)) this.#makeRoom()
  }

  #isAbove(part: number): boolean {
    return this.#entries.size > part * maxEntries || this.#bytes > part * maxBytes
  }

  /** Evicts many entries at once, because each iterator of a `Map` first passes the gaps of all earlier evictions. */
  #makeRoom(): void {
    if (this.#entries.size > maxEntries) this.#skipCount = skippedCount
    for (const oldest of this.#entries.keys()) {
      if (!this.#isAbove(0.95)) return
      this.#evict(oldest)
    }
  }

  #current(path: string): Entry | undefined {
    const entry = this.#entries.get(path)
    if (entry === undefined || entry.version === this.#versions.versionOf(path)) return entry
    this.#evict(path)
    return undefined
  }

  #evict(path: string): void {
    this.#bytes -= this.#entries.get(path)?.bytes ?? 0
    this.#entries.delete(path)
  }
}

function isKnown({ znode, stat, children }: Entry, type: ReadType): boolean {
  switch (type) {
    case 'exists':
      return stat !== undefined
    case 'children':
      return children !== undefined
    default:
      return znode !== undefined
  }
}

/** Stores a copy of the answer, because the caller may write to the original. */
function put(entry: Entry, type: ReadType, answer: unknown): void {
  if (type === 'children') {
    entry.children = [...(answer as readonly string[])]
  } else if (type === 'exists') {
    entry.stat = answer === undefined ? null : { ...(answer as Stat) }
  } else {
    const znode = answer as ReadResult | undefined
    entry.znode = znode ? { data: new Uint8Array(znode.data), stat: { ...znode.stat } } : null
  }
}

/** Returns a copy of the result, `null` if the znode does not exist, or `undefined` on a miss. */
function valueOf({ znode, stat, children }: Entry, type: ReadType): unknown {
  switch (type) {
    case 'get':
      // If there is no znode, ask the peer: it returns the right error.
      return znode ? { data: new Uint8Array(znode.data), stat: { ...znode.stat } } : undefined
    case 'find':
      return znode ? { data: new Uint8Array(znode.data), stat: { ...znode.stat } } : znode
    case 'exists': {
      const known = stat === undefined && znode !== undefined ? (znode?.stat ?? null) : stat
      return known ? { ...known } : known
    }
    case 'children':
      return children && [...children]
    default:
      return undefined
  }
}

/** Returns the approximate size of a result, or `undefined` if its type is not cacheable. */
function bytesOf(type: ReadType, answer: unknown): number | undefined {
  switch (type) {
    case 'get':
    case 'find':
      return (answer as ReadResult | undefined)?.data.length ?? 0
    case 'exists':
      return 0
    case 'children':
      return (answer as readonly string[]).reduce((sum, { length }) => sum + length + nameBytes, 0)
    default:
      return undefined
  }
}
