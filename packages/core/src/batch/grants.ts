/**
 * The stored state of one key of an exact rate limiter: a log of *grants* (allowed takes, each with its cost and its
 * time on the leader's clock), and the processes that most recently received a grant. The latest grant takes its time
 * from the znode's `mtime`, so the writer need not know the leader's time in advance.
 *
 * Invariant: processes with different windows, as during a rollout, keep each other's grants. A write neither drops a
 * grant nor ends the entry while the longer window still counts it.
 */
import { CoordinationError } from '../errors.ts'
import { expiryOf, type Entry } from './entry.ts'
import { packLists, unpackLists } from './numbers.ts'
import type { Time } from './write-set.ts'

/**
 * These bound the size of an entry. Beyond `exactCount` grants, the window is divided into `slotCount` slots, and the
 * grants of a slot are merged into the slot's latest grant.
 */
const exactCount = 32
const slotCount = 64
const maxTakers = 16
/** A time that is further ahead than this is no error of an estimate: the leader's clock was set back. */
export const maxAheadMs = 5_000

export interface Grant {
  /** When the grant was written; `Infinity` if it is not written yet. */
  readonly atMs: number
  readonly cost: number
}

export interface Grants {
  /** The oldest first. */
  readonly grants: readonly Grant[]
  /** The ids of the processes that most recently got a grant, the latest last. Contenders take turns by them. */
  readonly takers: readonly number[]
}

/** The window of another writer that is longer than this process's, and when that writer's last grant leaves it. */
type LongerWindow = [perMs: number, untilMs: number]

/** The window of the process that writes, at the leader's time. */
export interface Window {
  readonly perMs: number
  readonly time: Time
}

/** `times` lacks the time of the latest grant if this write adds that grant: the znode's `mtime` has it. */
type Stored = [times: number[], costs: number[], takers: number[], longer?: LongerWindow]

/** Returns the grants in an entry. */
export function readGrants(entry: Entry | undefined): Grants {
  if (entry === undefined) return { grants: [], takers: [] }
  const [times, costs, takers] = storedIn(entry)
  // A new leader's clock can be behind, so keep the latest grant from being dated before the previous one.
  const lastMs = Math.max(entry.writtenMs ?? Infinity, times.at(-1) ?? 0)
  return { grants: costs.map((cost, at) => ({ atMs: times[at] ?? lastMs, cost })), takers }
}

/**
 * Lets the grants that lie in the future count from the next write. They would otherwise block their key for as long as the
 * clock was set back. Returns `stored` itself if there are none.
 */
export function redated(stored: Grants, nowMs: number): Grants {
  const horizonMs = nowMs + maxAheadMs
  const lastMs = stored.grants.at(-1)?.atMs ?? Infinity
  if (lastMs <= horizonMs || lastMs === Infinity) return stored
  const grants = stored.grants.filter(({ atMs }) => atMs <= horizonMs)
  grants.push({ atMs: Infinity, cost: costAfter(stored, horizonMs) })
  return { ...stored, grants }
}

/** Returns the entry with one more grant. Drops the grants that have left every window. `grants` are those of `entry`. */
export function withGrant(
  entry: Entry | undefined,
  { grants, takers }: Grants,
  { cost, taker }: { readonly cost: number; readonly taker: number },
  window: Window,
): Entry {
  const { perMs } = window
  const { provenMs } = window.time
  const longer = entry && longerWindowIn(entry, window)
  const longestMs = longer?.[0] ?? perMs
  const kept = grants.filter(({ atMs }) => atMs >= provenMs - longestMs)
  kept.push({ atMs: Infinity, cost })
  const slotOf = (atMs: number): number => {
    if (kept.length <= exactCount) return atMs
    // The slots of the longer window have negative numbers, so that no grant is merged into this window.
    const spanMs = atMs >= provenMs - perMs ? perMs : longestMs
    return Math.floor(atMs / Math.max(1, spanMs / slotCount)) * (spanMs === perMs ? 1 : -1)
  }
  const [times, costs]: [number[], number[]] = [[], []]
  for (const grant of kept) {
    const isMerged = slotOf(times.at(-1) ?? NaN) === slotOf(grant.atMs)
    if (isMerged) times.pop()
    times.push(grant.atMs)
    costs.push(grant.cost + (isMerged ? (costs.pop() ?? 0) : 0))
  }
  const latest = [...takers.filter((one) => one !== taker), taker].slice(-maxTakers)
  return entryOf([times.slice(0, -1), costs, latest], window, longer)
}

/** Returns the entry after refunding `cost` from the newest grants; `undefined` if nothing is left. */
export function withoutLatest(entry: Entry, cost: number, window: Window): Entry | undefined {
  const { grants, takers } = readGrants(entry)
  let left = grants.reduce((sum, grant) => sum + grant.cost, 0) - cost
  const [times, costs]: [number[], number[]] = [[], []]
  for (const grant of grants) {
    if (left <= 0) break
    // A grant that is not written yet is the last one, and gets the time of the write.
    if (grant.atMs !== Infinity) times.push(grant.atMs)
    costs.push(Math.min(grant.cost, left))
    left -= grant.cost
  }
  if (costs.length === 0) return undefined
  return entryOf([times, costs, [...takers]], window, longerWindowIn(entry, window))
}

/** Returns the longer window that still counts the entry's grants, if there is one. */
function longerWindowIn(entry: Entry, { perMs, time }: Window): LongerWindow | undefined {
  const nowMs = Math.max(time.earliestMs, time.provenMs)
  // An entry lives 1 ms longer than the window of its writer, unless that writer has noted a longer one.
  const lifeMs = entry.ttlMs ?? entry.expiresMs - (entry.writtenMs ?? nowMs)
  if (lifeMs <= perMs + 1) return undefined
  const [, , , noted] = storedIn(entry)
  const longer = noted ?? [lifeMs - 1, expiryOf(entry, nowMs)]
  return longer[0] > perMs && longer[1] > time.provenMs ? longer : undefined
}

function storedIn({ payload }: Entry): Stored {
  const lists = unpackLists(payload)
  if (lists !== undefined && lists.length >= 3) return lists as Stored
  const message = 'the key has an entry that no limiter has written: reset the key'
  throw new CoordinationError('BAD_ARGUMENT', message)
}

function entryOf(stored: Stored, { perMs, time }: Window, longer?: LongerWindow): Entry {
  let ttlMs = perMs + 1
  if (longer !== undefined) {
    stored[3] = longer
    const leftMs = Math.ceil(longer[1] - Math.max(time.earliestMs, time.provenMs))
    // The entry outlives this window, which tells the next writer to look for the note.
    ttlMs = Math.max(ttlMs + 1, Math.min(leftMs, longer[0] + 1))
  }
  return { payload: packLists(stored as number[][]), ttlMs, expiresMs: Infinity }
}

/** Returns the payload of a fixed window: a single grant. The window ends when the entry expires. */
export function windowOf(hits: number): Uint8Array {
  return packLists([[], [hits], []] satisfies Stored)
}

/** Returns the sum of the grants after a time. */
export function costAfter({ grants }: Grants, ms: number): number {
  return grants.reduce((sum, { atMs, cost }) => (atMs > ms ? sum + cost : sum), 0)
}

/** Returns the timestamp of the newest grant that must expire for the usage to drop to `allowed`. */
export function blockingMs({ grants }: Grants, allowed: number): number {
  let sum = 0
  return grants.findLast(({ cost }) => (sum += cost) > allowed)?.atMs ?? -Infinity
}
