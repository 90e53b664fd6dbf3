/**
 * The znode `usage`, which makes `maxRunning` and `rate` exact. While a queue has one of them, each transaction that
 * claims jobs also sets this znode with a version check. So no two workers can both take the last room.
 *
 * A commit or a blocked event loop can delay a start. So under a rate, a claim starts before a deadline or is returned, and it
 * counts as a start at that deadline.
 */
import type { Limits, QueueRate } from './settings.ts'
import { format, parseStored } from './stored-json.ts'

/** Starts within this part of the window share an entry, with the time of the last. That bounds the znode's size. */
const slotsPerWindow = 64
/** A claim has this many commits to start, but at most `maxMs`, unless a slot of the window is longer. */
const startLimit = { commitCount: 4, maxMs: 10_000 }

/** A number of starts, and the leader's time of the last of them. */
type Starts = readonly [ms: number, count: number]

/** What counts against a rate: that of the queue, or that of a group (lanes.ts). */
export interface RecentStarts {
  /** The oldest first. */
  readonly starts: readonly Starts[]
}

export interface Usage extends RecentStarts {
  /** The number of jobs that each worker has claimed. */
  readonly running: Readonly<Record<string, number>>
}

/** `claimed` is the number of starts in the write itself. They count `withinMs` after the znode's `mtime`. */
export interface Claimed {
  readonly claimed: number
  readonly withinMs?: number
}

export const noUsage: Usage = { running: {}, starts: [] }

export function parseUsage(data: Uint8Array, mtime: number, path: string): Usage {
  if (data.length === 0) return noUsage
  const stored = parseStored(data, path) as Usage & Claimed
  return { running: stored.running, starts: startsOf(stored, mtime) }
}

/** Returns the starts of a znode, with those of its last write. */
export function startsOf(stored: RecentStarts & Claimed, mtime: number): Starts[] {
  const { starts, claimed, withinMs = 0 } = stored
  // `mtime` is rounded down.
  const own: Starts[] = claimed === 0 ? [] : [[mtime + 1 + withinMs, claimed]]
  return [...starts, ...own].sort(([a], [b]) => a - b)
}

/** Returns the time from the sending of a claim in which it must start. */
export function startWithinMs(rate: QueueRate | false, commitMs: number): number {
  if (rate === false) return Infinity
  const commitsMs = Math.min(startLimit.commitCount * commitMs, startLimit.maxMs)
  return Math.ceil(Math.max(rate.windowMs / slotsPerWindow, commitsMs))
}

/** Takes back the starts that count at these times. Merging only moves a start later, so the first entry that is not earlier has it. */
export function refunded<Recent extends RecentStarts>(
  recent: Recent,
  times: readonly number[],
): Recent {
  if (times.length === 0) return recent
  const starts = [...recent.starts]
  for (const time of times) {
    const at = starts.findIndex(([ms]) => ms >= time)
    const [ms, count] = starts[at] ?? []
    if (count === 1) starts.splice(at, 1)
    else if (ms !== undefined && count !== undefined) starts[at] = [ms, count - 1]
  }
  return { ...recent, starts }
}

/** Returns a time that lies beyond the deadline of any claim. */
export function horizonMsOf(rate: QueueRate, latestMs: number): number {
  return latestMs + startWithinMs(rate, Infinity) + 1_000
}

/** Moves the starts to the present that lie beyond any deadline, because the clock was set back. Returns `recent` itself if there are none. */
export function redated<Recent extends RecentStarts>(
  recent: Recent,
  rate: QueueRate,
  latestMs: number,
): Recent {
  const horizonMs = horizonMsOf(rate, latestMs)
  if ((recent.starts.at(-1)?.[0] ?? 0) <= horizonMs) return recent
  const starts = recent.starts.map(([ms, count]): Starts => [
    ms > horizonMs ? Math.ceil(latestMs) : ms,
    count,
  ])
  return { ...recent, starts: starts.sort(([a], [b]) => a - b) }
}

/** Returns the text of the znode after a write that claims this many jobs. */
export function formatUsage(
  usage: Usage,
  claims: Claimed,
  { rate }: Limits,
  nowMs: number,
): string {
  const starts = rate === false ? [] : mergedStarts(usage, rate, nowMs)
  const { running } = usage
  return JSON.stringify({ format, running, starts, ...(rate === false ? { claimed: 0 } : claims) })
}

/** Returns the starts that are still in the window, with one entry for each of its slots. */
export function mergedStarts(recent: RecentStarts, rate: QueueRate, nowMs: number): Starts[] {
  const starts: Starts[] = []
  const slotOf = ([ms]: Starts): number => Math.floor((ms * slotsPerWindow) / rate.windowMs)
  for (const one of startsInWindow(recent, rate, nowMs)) {
    const last = starts.at(-1)
    if (last === undefined || slotOf(last) < slotOf(one)) starts.push(one)
    else starts[starts.length - 1] = [Math.max(last[0], one[0]), last[1] + one[1]]
  }
  return starts
}

/** Returns how many jobs may start now. */
export function roomOf(
  usage: Usage,
  { maxRunning, rate }: Pick<Limits, 'maxRunning' | 'rate'>,
  nowMs: number,
): number {
  const running = Object.values(usage.running).reduce((sum, count) => sum + count, 0)
  return Math.min(maxRunning - running, rate === false ? Infinity : rateRoomOf(usage, rate, nowMs))
}

/** Like `roomOf`, for the rate alone. */
export function rateRoomOf(recent: RecentStarts, rate: QueueRate, nowMs: number): number {
  return startsInWindow(recent, rate, nowMs).reduce((room, [, count]) => room - count, rate.limit)
}

/** Returns when the oldest start leaves the window; `Infinity` if there is none. */
export function nextRoomMs(recent: RecentStarts, rate: QueueRate | false, nowMs: number): number {
  if (rate === false) return Infinity
  return (startsInWindow(recent, rate, nowMs)[0]?.[0] ?? Infinity) + rate.windowMs
}

function startsInWindow({ starts }: RecentStarts, rate: QueueRate, nowMs: number): Starts[] {
  return starts.filter(([ms]) => ms + rate.windowMs > nowMs)
}
