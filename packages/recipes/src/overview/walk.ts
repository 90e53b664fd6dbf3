/**
 * Reads a subtree that is too large for a scan, or changes too fast for one. It keeps only the paths that it has not
 * read yet, and the result is not a consistent snapshot.
 */
import type { ReadOptions, ScannedZnode, Session, ZnodeSource } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { codeOf } from '../support/error-codes.ts'

type Reader = Pick<Session, 'find' | 'children'>

/** A znode, or the path of one that the session may not read. */
export type Walked = Omit<ScannedZnode, 'zxid'> | string

/** The number of reads in flight. Each can return 1 MiB. */
const batchSize = 64

/**
 * Returns true if the source is a session. The other source, a stopped peer's data, needs no walk: its scans are
 * unlimited.
 */
export function canWalk(source: ZnodeSource): source is ZnodeSource & Reader {
  return 'find' in source && 'children' in source
}

/**
 * Walks breadth-first, so that jobs and locks come before the depths of a large subtree. Leaves out the subtrees of
 * `skipped`.
 */
export async function* walk(
  reader: Reader,
  root: string,
  skipped: ReadonlySet<string>,
  options: ReadOptions,
): AsyncGenerator<Walked> {
  for (let level = skipped.has(root) ? [] : [root]; level.length > 0;) {
    const below: (readonly string[])[] = []
    for (let from = 0; from < level.length; from += batchSize) {
      const batch = level.slice(from, from + batchSize).map((path) => read(reader, path, options))
      for (const found of await Promise.all(batch)) {
        if (found === undefined) continue
        below.push(found.children)
        yield found.znode
      }
    }
    level = below.flat().filter((path) => !skipped.has(path))
  }
}

/** Returns `undefined` for a znode that was deleted meanwhile. */
async function read(
  reader: Reader,
  path: string,
  options: ReadOptions,
): Promise<{ readonly znode: Walked; readonly children: readonly string[] } | undefined> {
  try {
    const found = await reader.find(path, options)
    if (found === undefined) return undefined
    const names = found.stat.numChildren === 0 ? [] : await reader.children(path, options)
    const znode = { path, ...found }
    return { znode, children: names.map((name) => childPath(path, name)) }
  } catch (error) {
    if (codeOf(error) === 'NO_AUTH') return { znode: path, children: [] }
    if (codeOf(error) === 'NO_NODE') return undefined
    throw error
  }
}
