/**
 * Walks a subtree in pre-order, reading in small batches so that any tree size works. The result is not a consistent
 * snapshot; `Session.scan` gives one, but holds it all in memory.
 */
import type { Stat } from 'conclave'
import type { ZnodeReader } from '../../directory/stopped-tree.ts'
import type { Limits } from '../../frame/command.ts'

export interface FoundZnode {
  readonly path: string
  /** 0 for the znode where the walk began. */
  readonly level: number
  readonly stat: Stat
  /** The value, if the walk reads values. */
  readonly data: Uint8Array | undefined
}

export interface WalkOptions {
  /** How many levels below the first znode. */
  readonly maxLevel: number
  readonly withValues: boolean
  readonly limits: Limits
  /** Called for znodes that this session may not read. */
  readonly onHidden: (path: string) => void
}

interface Reading extends FoundZnode {
  readonly names: readonly string[]
}

/** Number of concurrent reads. Lower with values, which can be 1 MB each. */
const batchSizes = { withValues: 16, withoutValues: 128 }

/** Walks from `root`. Rejects with `NO_NODE` if it does not exist. Skips znodes that are deleted meanwhile. */
export async function* walk(
  reader: ZnodeReader,
  root: string,
  options: WalkOptions,
): AsyncGenerator<FoundZnode, undefined> {
  const { limits } = options
  const first = await read(reader, root, 0, options)
  // If the root is missing, `get` throws the standard error.
  if (first === undefined) await reader.get(root, limits)
  else yield* below(reader, first, options)
  return undefined
}

async function* below(
  reader: ZnodeReader,
  reading: Reading,
  options: WalkOptions,
): AsyncGenerator<FoundZnode, undefined> {
  const { path, names, level } = reading
  yield reading
  const size = options.withValues ? batchSizes.withValues : batchSizes.withoutValues
  for (let start = 0; start < names.length; start += size) {
    const some = names.slice(start, start + size)
    const readings = await Promise.all(
      some.map((name) => read(reader, childPath(path, name), level + 1, options)),
    )
    for (const one of readings) if (one !== undefined) yield* below(reader, one, options)
  }
  return undefined
}

async function read(
  reader: ZnodeReader,
  path: string,
  level: number,
  { maxLevel, withValues, limits, onHidden }: WalkOptions,
): Promise<Reading | undefined> {
  try {
    const found = withValues ? await reader.find(path, limits) : undefined
    const stat = withValues ? found?.stat : await reader.exists(path, limits)
    if (stat === undefined) return undefined
    const hasNames = stat.numChildren > 0 && level < maxLevel
    const names = hasNames ? await reader.children(path, limits) : []
    return { path, level, stat, data: found?.data, names }
  } catch (error) {
    const { code } = error as { readonly code?: unknown }
    if (level > 0 && code === 'NO_AUTH') onHidden(path)
    if (level > 0 && (code === 'NO_AUTH' || code === 'NO_NODE')) return undefined
    throw error
  }
}

/** Returns the path of a child. */
export function childPath(path: string, name: string): string {
  return path === '/' ? `/${name}` : `${path}/${name}`
}
