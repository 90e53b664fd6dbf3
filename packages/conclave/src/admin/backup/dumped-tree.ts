/**
 * Reads the znodes for a dump. A scan gives a consistent snapshot, but a remote session buffers it in memory, and so
 * refuses a large tree. Such a tree is instead walked a few znodes at a time, with a warning.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Call, ScannedZnode, Session, ZnodeSource } from '@conclave/core'
import { warn } from '@conclave/runtime'
import type { DumpedParents } from './dumped-parents.ts'

export type FoundZnode = Pick<ScannedZnode, 'path' | 'data' | 'stat'>

type Walkable = Pick<Session, 'get' | 'children'>

/** The number of concurrent reads. Kept small, because each value can have 1 MB. */
const readTogether = 32

/** Yields a znode and all below it that the session may read, parents first. Adds each to `parents`. */
export async function* znodesBelow(
  source: ZnodeSource,
  path: string,
  call: Call,
  parents: DumpedParents,
): AsyncGenerator<FoundZnode> {
  let isBegun = false
  try {
    for await (const znode of source.scan(path, { depth: 'subtree', ...call })) {
      isBegun = true
      parents.add(znode)
      yield znode
    }
  } catch (error) {
    if (isBegun || codeOf(error) !== 'LIMIT_EXCEEDED' || !isWalkable(source)) throw error
    warn(
      'CONCLAVE_DUMP_NOT_ATOMIC',
      `${path} is too large to be read at one zxid over the wire, so the dump can have a part of the writes that happen meanwhile: stop the writers for an exact copy`,
    )
    yield* walk(source, { path, ...(await source.get(path, call)) }, call, parents)
  }
}

async function* walk(
  source: Walkable,
  znode: FoundZnode,
  call: Call,
  parents: DumpedParents,
): AsyncGenerator<FoundZnode> {
  const { path, stat } = znode
  parents.add(znode)
  yield znode
  if (stat.numChildren === 0) return
  const names = await source.children(path, call).catch((error: unknown) => {
    if (codeOf(error) !== 'NO_NODE') throw error
    return []
  })
  parents.recount(path, names.length - stat.numChildren)
  const read = async (name: string): Promise<FoundZnode | undefined> => {
    const child = `${path === '/' ? '' : path}/${name}`
    try {
      return { path: child, ...(await source.get(child, call)) }
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') parents.recount(path, -1)
      else if (codeOf(error) !== 'NO_AUTH') throw error
      return undefined
    }
  }
  for (let at = 0; at < names.length; at += readTogether) {
    for (const child of await Promise.all(names.slice(at, at + readTogether).map(read))) {
      if (child !== undefined) yield* walk(source, child, call, parents)
    }
  }
}

function isWalkable(source: ZnodeSource): source is ZnodeSource & Walkable {
  return 'get' in source && 'children' in source
}

function codeOf(error: unknown): string | undefined {
  return error instanceof CoordinationError ? error.code : undefined
}
