/**
 * The stored state of one key of an exact rate limiter: a log of *grants* (allowed takes, each with its cost and its
 * time on the leader's clock), and the processes that most recently received a grant. The latest grant takes its time
 * from the znode's `mtime`, so the writer need not know the leader's time in advance.
 */
import { packValue, unpackValue } from '../support/encoding/message-pack.ts'
import type { Entry } from '../table/layout.ts'

/**
 * These bound the size of an entry. Beyond `exactCount` grants, the window is divided into `slotCount` slots, and the
 * grants of a slot are merged into the slot's latest grant.
 */
const exactCount = 32
const slotCount = 64
const maxTakers = 16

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

/** `times` lacks the time of the latest grant if this write adds that grant: the znode's `mtime` has it. */
type Stored = [times: number[], costs: number[], takers: number[]]

/** Returns the grants in an entry. */
export function readGrants(entry: Entry | undefined): Grants {
  if (entry === undefined) return { grants: [], takers: [] }
  const [times, costs, takers] = unpackValue(entry.payload) as Stored
  // A new leader's clock can be behind, so keep the latest grant from being dated before the previous one.
  const lastMs = Math.max(entry.writtenMs ?? Infinity, times.at(-1) ?? 0)
  return { grants: costs.map((cost, at) => ({ atMs: times[at] ?? lastMs, cost })), takers }
}

/** Returns the payload with one more grant. Drops the grants made at or before the timestamp `expiredMs`. */
export function withGrant(
  { grants, takers }: Grants,
  { cost, taker }: { readonly cost: number; readonly taker: number },
  { expiredMs, perMs }: { readonly expiredMs: number; readonly perMs: number },
): Uint8Array {
  const kept = [...grants.filter(({ atMs }) => atMs > expiredMs), { atMs: Infinity, cost }]
  const slotMs = kept.length > exactCount ? Math.max(1, perMs / slotCount) : 1
  const [times, costs]: [number[], number[]] = [[], []]
  for (const grant of kept) {
    const isMerged = Math.floor((times.at(-1) ?? NaN) / slotMs) === Math.floor(grant.atMs / slotMs)
    if (isMerged) times.pop()
    times.push(grant.atMs)
    costs.push(grant.cost + (isMerged ? (costs.pop() ?? 0) : 0))
  }
  const latest = [...takers.filter((one) => one !== taker), taker].slice(-maxTakers)
  return packValue([times.slice(0, -1), costs, latest] satisfies Stored, 'the state of a limiter')
}

/** Returns the payload after refunding `cost` from the newest grants; `undefined` if nothing is left. */
export function withoutLatest({ grants, takers }: Grants, cost: number): Uint8Array | undefined {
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
  return packValue([times, costs, [...takers]] satisfies Stored, 'the state of a limiter')
}

/** Returns the payload of a fixed window: a single grant. The window ends when the entry expires. */
export function windowOf(hits: number): Uint8Array {
  return packValue([[], [hits], []] satisfies Stored, 'the state of a limiter')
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
