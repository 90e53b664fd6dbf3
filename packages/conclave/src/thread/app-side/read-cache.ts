/**
 * Keeps the results of reads in the application's thread. Each path has a counter in the shared
 * state. While the counter is unchanged, so is the znode, and it can be read again without asking
 * the peer's thread.
 */
import type { ReadResult, Stat } from '@conclave/core'
import type { ReadType, StateAnswers, StateRead } from '../../session/local/applied-state.ts'

/** Limits for all kept znodes together. */
const maxKept = 4_096
const maxKeptBytes = 4 * 1_024 * 1_024
/** Approximate memory for the name of a child, without its text. */
const nameBytes = 32

/** Reads the counter of a path. */
export interface PathVersions {
  versionOf(path: string): number
}

/** The kept answers about one path. `null` means that there is no znode. */
interface Kept {
  readonly version: number
  znode?: ReadResult | null
  stat?: Stat | null
  children?: readonly string[]
  bytes: number
}

export class ReadCache {
  readonly #versions: PathVersions
  readonly #kept = new Map<string, Kept>()
  #bytes = 0

  constructor(versions: PathVersions) {
    this.#versions = versions
  }

  /** Returns the znode at a path if it is kept. Its `data` is shared, not copied. */
  znode(path: string): ReadResult | undefined {
    const known = this.#current(path)?.znode
    return known ? { data: known.data, stat: { ...known.stat } } : undefined
  }

  /** Returns a copy of the kept answer to a read, or `undefined` if there is none. */
  answerTo<Type extends ReadType>({
    type,
    path,
  }: StateRead<Type>): { readonly value: StateAnswers[Type] } | undefined {
    const kept = this.#current(path)
    if (kept === undefined) return undefined
    const value = valueOf(kept, type)
    return value === undefined ? undefined : { value: (value ?? undefined) as StateAnswers[Type] }
  }

  /** Keeps an answer, if reads of this type are kept. `version` is the counter before the read was sent. */
  keep<Type extends ReadType>(
    { type, path }: StateRead<Type>,
    version: number,
    answer: StateAnswers[Type],
  ): void {
    const bytes = bytesOf(type, answer)
    if (bytes === undefined || bytes > maxKeptBytes / 4) return
    let kept = this.#kept.get(path)
    if (kept?.version !== version) {
      this.#forget(path)
      kept = { version, bytes: 0 }
      this.#kept.set(path, kept)
    }
    // Another caller has read the same at the same time, and its answer is already kept.
    if (isKnown(kept, type)) return
    put(kept, type, answer)
    kept.bytes += bytes
    this.#bytes += bytes
    for (const oldest of this.#kept.keys()) {
      if (this.#kept.size <= maxKept && this.#bytes <= maxKeptBytes) return
      this.#forget(oldest)
    }
  }

  #current(path: string): Kept | undefined {
    const kept = this.#kept.get(path)
    if (kept === undefined || kept.version === this.#versions.versionOf(path)) return kept
    this.#forget(path)
    return undefined
  }

  #forget(path: string): void {
    this.#bytes -= this.#kept.get(path)?.bytes ?? 0
    this.#kept.delete(path)
  }
}

function isKnown({ znode, stat, children }: Kept, type: ReadType): boolean {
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
function put(kept: Kept, type: ReadType, answer: unknown): void {
  if (type === 'children') {
    kept.children = [...(answer as readonly string[])]
  } else if (type === 'exists') {
    kept.stat = answer === undefined ? null : { ...(answer as Stat) }
  } else {
    const znode = answer as ReadResult | undefined
    kept.znode = znode ? { data: new Uint8Array(znode.data), stat: { ...znode.stat } } : null
  }
}

/** Returns a copy of the answer, `null` if there is no znode, or `undefined` if the answer is not kept. */
function valueOf({ znode, stat, children }: Kept, type: ReadType): unknown {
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

/** Returns the approximate size of an answer, or `undefined` if reads of this type are not kept. */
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
