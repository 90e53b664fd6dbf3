/**
 * Reads the znodes for a dump. A scan gives a consistent snapshot, but a remote session buffers it in memory, and so
 * refuses a large tree. Such a tree is instead walked a few znodes at a time. That is a snapshot too, unless the walk
 * finds a znode that has changed since it began.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Call, ScannedZnode, Session, ZnodeSource, Zxid } from '@conclave/core'
import type { DumpedParents } from './dumped-parents.ts'

export type FoundZnode = Pick<ScannedZnode, 'path' | 'data' | 'stat'>

type Walkable = Pick<Session, 'get' | 'children' | 'sync'>

/** Receives what the reading finds beside the znodes. */
export interface Findings {
  readonly parents: DumpedParents
  /** Called for a znode whose data or children are newer than the start of a walk. */
  readonly onChanged: (path: string) => void
}

/** The number of concurrent reads. Kept small, because each value can have 1 MB. */
const readTogether = 32

/** Yields a znode and all below it that the session may read, parents first. Adds each to the `parents` of `findings`. */
export async function* znodesBelow(
  source: ZnodeSource,
  path: string,
  call: Call,
  findings: Findings,
): AsyncGenerator<FoundZnode> {
  let isBegun = false
  try {
    for await (const znode of source.scan(path, { depth: 'subtree', ...call })) {
      isBegun = true
      findings.parents.add(znode)
      yield znode
    }
  } catch (error) {
    if (isBegun || codeOf(error) !== 'LIMIT_EXCEEDED' || !isWalkable(source)) throw error
    const startZxid = await source.sync(call)
    yield* walk(source, { path, ...(await source.get(path, call)) }, call, {
      ...findings,
      startZxid,
    })
  }
}

async function* walk(
  source: Walkable,
  znode: FoundZnode,
  call: Call,
  findings: Findings & { readonly startZxid: Zxid },
): AsyncGenerator<FoundZnode> {
  const { path, stat } = znode
  const { parents, onChanged, startZxid } = findings
  if (Math.max(stat.mzxid, stat.pzxid) > startZxid) onChanged(path)
  parents.add(znode)
  yield znode
  if (stat.numChildren === 0) return
  const names = await source.children(path, call).catch((error: unknown) => {
    if (codeOf(error) !== 'NO_NODE') throw error
    return []
  })
  const recount = (by: number): void => {
    if (by !== 0) onChanged(path)
    parents.recount(path, by)
  }
  recount(names.length - stat.numChildren)
  const read = async (name: string): Promise<FoundZnode | undefined> => {
    const child = `${path === '/' ? '' : path}/${name}`
    try {
      return { path: child, ...(await source.get(child, call)) }
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') recount(-1)
      else if (codeOf(error) !== 'NO_AUTH') throw error
      return undefined
    }
  }
  for (let at = 0; at < names.length; at += readTogether) {
    for (const child of await Promise.all(names.slice(at, at + readTogether).map(read))) {
      if (child !== undefined) yield* walk(source, child, call, findings)
    }
  }
}

function isWalkable(source: ZnodeSource): source is ZnodeSource & Walkable {
  return 'get' in source && 'children' in source && 'sync' in source
}

function codeOf(error: unknown): string | undefined {
  return error instanceof CoordinationError ? error.code : undefined
}
