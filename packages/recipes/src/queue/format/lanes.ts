/**
 * The znodes that make `perGroup` exact. Groups hash into *lanes*, and a batch has the jobs of one lane.
 *
 *     jobs/lane-7/fence-12     the *fence*: each transaction that claims in the lane replaces it with the next
 *     jobs/lane-7/starts-NAME  the *window* of a group: its recent starts, while it is under a rate
 *
 * They are below `jobs`, so that one watch reports them in order with the batches. The number of a fence is in its name,
 * because a client reads a znode's data only after the event, when it can be ahead of the batches. A lane is deleted only
 * with its queue: a stale claim could otherwise meet the same number again.
 */
import { hashOfName } from '../../support/encoding/name-hash.ts'
import { nameOf } from '../../table/layout.ts'
import type { QueueRate } from './settings.ts'
import { format, parseStored } from './stored-json.ts'
import { mergedStarts, startsOf, type Claimed, type RecentStarts } from './usage.ts'

/** More lanes make a transaction touch more batches and fences. With fewer, some of ten workers would have none. */
export const laneCount = 12
const lanePrefix = 'lane-'

/** What a window counts against `maxBytes`. */
export const windowBytes = 600

export interface GroupWindow extends RecentStarts {
  readonly group: string
}

export interface Fence {
  readonly lane: number
  /** 0 while the lane does not exist. */
  readonly number: number
}

export function laneOf(group: string): number {
  return (hashOfName(group) >>> 8) % laneCount
}

/** The names that follow are paths below `jobs`. */
export function laneName(lane: number): string {
  return `${lanePrefix}${lane}`
}

export function fenceName({ lane, number }: Fence): string {
  return `${laneName(lane)}/fence-${number}`
}

export function windowName(group: string): string {
  return `${laneName(laneOf(group))}/starts-${nameOf(group)}`
}

/** Returns true if the name that begins at `from` is no bucket's: it belongs to a lane, or to the rules of groups. */
export function isOfGroups(name: string, from = 0): boolean {
  return name.startsWith(lanePrefix, from) || name.startsWith('rules', from)
}

export function isWindowName(name: string): boolean {
  return /^lane-\d+\/starts-/.test(name)
}

/** Returns the fence that a name or a path ends with, if any. */
export function parseFence(name: string): Fence | undefined {
  const [, lane, number] = /(?:^|\/)lane-(\d+)\/fence-(\d+)$/.exec(name) ?? []
  return lane === undefined ? undefined : { lane: Number(lane), number: Number(number) }
}

/** Returns the text of a window after a write with these claims. */
export function formatWindow(
  window: GroupWindow,
  claims: Claimed,
  rate: QueueRate,
  nowMs: number,
): string {
  const starts = mergedStarts(window, rate, nowMs)
  return JSON.stringify({ format, group: window.group, starts, ...claims })
}

/** Throws like `parseStored`. */
export function parseWindow(data: Uint8Array, mtime: number, path: string): GroupWindow {
  const stored = parseStored(data, path) as GroupWindow & Claimed
  return { group: stored.group, starts: startsOf(stored, mtime) }
}
