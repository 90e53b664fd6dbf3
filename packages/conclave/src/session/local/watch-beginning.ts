/**
 * Computes the initial changes of a watch, which precede its live events: the existing znodes, or the changes after a
 * zxid. They are collected synchronously, so they show one consistent state. Data is copied lazily, during iteration.
 */
import {
  childPath,
  HeldValues,
  mayRead,
  statOf,
  type Identity,
  type RecentChanges,
  type Replica,
  type WatchEvent,
  type Zxid,
  type Znode,
  type ZnodeReading,
} from '@conclave/core/internal'
import type { Change, Depth } from '@conclave/core'
import type { InitialChanges } from '../session-watch.ts'
import { publicChange, publicReading } from './session-results.ts'

export interface BeginningRequest {
  readonly replica: Replica
  readonly recent: RecentChanges
  readonly since: Zxid | 'initial'
  readonly path: string
  readonly depth: Depth
  readonly identities: readonly Identity[]
}

type Found = readonly [Znode, ZnodeReading['stat']]

const done = { done: true, value: undefined } as const
const forgotten: Change = { type: 'gap', reason: 'forgotten' }

/** Returns the initial changes of a watch, or a gap if the changes after `since` are no longer retained. */
export function beginningOf(request: BeginningRequest): InitialChanges {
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
): InitialChanges {
  const found: Found[] = []
  const values = new HeldValues(replica.tree.scans)
  const collect = (at: string, below: number): void => {
    const znode = replica.tree.get(at)
    if (znode === undefined) return
    if (mayRead(znode, identities)) {
      found.push([znode, statOf(znode)])
      values.add(znode)
    }
    if (below === 0 || znode.numChildren === 0) return
    for (const name of replica.tree.childrenOf(at)) {
      collect(childPath(at, name), below - 1)
    }
  }
  collect(path, levelsBelow[depth])
  return snapshotChanges(found, values, replica.lastApplied)
}

/** Has a scope of its own, so that an unread watch does not keep a replaced replica in memory. */
function snapshotChanges(found: Found[], values: HeldValues, zxid: Zxid): InitialChanges {
  found.reverse()
  return {
    next() {
      const next = found.pop()
      if (next === undefined) return done
      const [znode, stat] = next
      const reading = publicReading({ data: values.take(znode), stat })
      return { done: false, value: { type: 'snapshot', path: znode.path, zxid, ...reading } }
    },
    return() {
      found.length = 0
      values.close()
      return done
    },
    detach: () => values.detach(),
  }
}
