/**
 * Computes the initial changes of a watch, which precede its live events: the existing znodes, or the changes after a
 * zxid. They are collected synchronously, so they show one consistent state. Data is copied lazily, during iteration.
 */
import {
  childPath,
  mayRead,
  statOf,
  type Identity,
  type RecentChanges,
  type Replica,
  type WatchEvent,
  type Zxid,
  type ZnodeReading,
} from '@conclave/core/internal'
import type { Change, Depth } from '@conclave/core'
import { publicChange, publicReading } from './session-results.ts'

export interface BeginningRequest {
  readonly replica: Replica
  readonly recent: RecentChanges
  readonly since: Zxid | 'initial'
  readonly path: string
  readonly depth: Depth
  readonly identities: readonly Identity[]
}

const forgotten: Change = { type: 'gap', reason: 'forgotten' }

/** Returns the initial changes of a watch, or a gap if the changes after `since` are no longer retained. */
export function beginningOf(request: BeginningRequest): Iterator<Change, undefined> {
  const { replica, recent, since, path, depth, identities } = request
  if (since === 'initial') return initialChanges(replica, identities, path, depth)
  const changes = recent.after(since, path, depth, identities)
  return changes === null ? [forgotten].values() : publicChanges(changes)
}

function* publicChanges(events: readonly WatchEvent[]): Generator<Change, undefined> {
  for (const event of events) yield publicChange(event)
}

const levelsBelow: Readonly<Record<Depth, number>> = { node: 0, children: 1, subtree: Infinity }

/** Returns the znodes that the watch covers, as `snapshot` changes. */
function initialChanges(
  replica: Replica,
  identities: readonly Identity[],
  path: string,
  depth: Depth,
): Iterator<Change, undefined> {
  const found: (readonly [path: string, reading: ZnodeReading])[] = []
  const collect = (at: string, below: number): void => {
    const znode = replica.tree.get(at)
    if (znode === undefined) return
    if (mayRead(znode, identities)) found.push([at, { data: znode.data, stat: statOf(znode) }])
    if (below === 0 || znode.numChildren === 0) return
    for (const name of replica.tree.childrenOf(at)) {
      collect(childPath(at, name), below - 1)
    }
  }
  collect(path, levelsBelow[depth])
  return snapshotChanges(found.reverse(), replica.lastApplied)
}

/** Yields the znodes from the last to the first, and lets go of each one's data. */
function* snapshotChanges(
  found: (readonly [path: string, reading: ZnodeReading])[],
  zxid: Zxid,
): Generator<Change, undefined> {
  for (let next = found.pop(); next !== undefined; next = found.pop()) {
    yield { type: 'snapshot', path: next[0], zxid, ...publicReading(next[1]) }
  }
}
