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

export interface Usage {
  /** The number of jobs that each worker has claimed. */
  readonly running: Readonly<Record<string, number>>
  /** The oldest first. */
  readonly starts: readonly Starts[]
}

/** `claimed` is the number of starts in the write itself. They count `withinMs` after the znode's `mtime`. */
interface StoredUsage extends Usage {
  readonly claimed: number
  readonly withinMs?: number
}

export const noUsage: Usage = { running: {}, starts: [] }

export function parseUsage(data: Uint8Array, mtime: number, path: string): Usage {
  if (data.length === 0) return noUsage
  const { running, starts, claimed, withinMs = 0 } = parseStored(data, path) as StoredUsage
  // `mtime` is rounded down.
  const own: Starts[] = claimed === 0 ? [] : [[mtime + 1 + withinMs, claimed]]
  return { running, starts: [...starts, ...own].sort(([a], [b]) => a - b) }
}

/** Returns the time from the sending of a claim in which it must start. */
export function startWithinMs({ windowMs }: QueueRate, commitMs: number): number {
  const commitsMs = Math.min(startLimit.commitCount * commitMs, startLimit.maxMs)
  return Math.ceil(Math.max(windowMs / slotsPerWindow, commitsMs))
}

/** Takes back the starts that count at these times. Merging only moves a start later, so the first entry that is not earlier has it. */
export function refunded(usage: Usage, times: readonly number[]): Usage {
  const starts = [...usage.starts]
  for (const time of times) {
    const at = starts.findIndex(([ms]) => ms >= time)
    const [ms, count] = starts[at] ?? []
    if (count === 1) starts.splice(at, 1)
    else if (ms !== undefined && count !== undefined) starts[at] = [ms, count - 1]
  }
  return { ...usage, starts }
}

/** Moves the starts to the present that lie beyond any deadline, because the clock was set back. Returns `usage` itself if there are none. */
export function redated(usage: Usage, { rate }: Limits, latestMs: number): Usage {
  if (rate === false) return usage
  const horizonMs = latestMs + startWithinMs(rate, Infinity) + 1_000
  if ((usage.starts.at(-1)?.[0] ?? 0) <= horizonMs) return usage
  const starts = usage.starts.map(([ms, count]): Starts => [
    ms > horizonMs ? Math.ceil(latestMs) : ms,
    count,
  ])
  return { ...usage, starts: starts.sort(([a], [b]) => a - b) }
}

/** Returns the text of the znode after a write that claims this many jobs. */
export function formatUsage(
  usage: Usage,
  claims: { readonly claimed: number; readonly withinMs: number },
  limits: Limits,
  nowMs: number,
): string {
  const { rate } = limits
  const starts: Starts[] = []
  const slotOf = ([ms]: Starts): number =>
    rate === false ? 0 : Math.floor((ms * slotsPerWindow) / rate.windowMs)
  for (const one of startsInWindow(usage, limits, nowMs)) {
    const last = starts.at(-1)
    if (last === undefined || slotOf(last) < slotOf(one)) starts.push(one)
    else starts[starts.length - 1] = [Math.max(last[0], one[0]), last[1] + one[1]]
  }
  const { running } = usage
  return JSON.stringify({ format, running, starts, ...(rate === false ? { claimed: 0 } : claims) })
}

/** Returns how many jobs may start now. */
export function roomOf(usage: Usage, limits: Limits, nowMs: number): number {
  const running = Object.values(usage.running).reduce((sum, count) => sum + count, 0)
  const started = startsInWindow(usage, limits, nowMs).reduce((sum, [, count]) => sum + count, 0)
  const limit = limits.rate === false ? Infinity : limits.rate.limit
  return Math.min(limits.maxRunning - running, limit - started)
}

/** Returns when the oldest start leaves the window; `Infinity` if there is none. */
export function nextRoomMs(usage: Usage, limits: Limits, nowMs: number): number {
  const [oldest] = startsInWindow(usage, limits, nowMs)
  return oldest === undefined || limits.rate === false ? Infinity : oldest[0] + limits.rate.windowMs
}

function startsInWindow({ starts }: Usage, { rate }: Limits, nowMs: number): readonly Starts[] {
  return rate === false ? [] : starts.filter(([ms]) => ms + rate.windowMs > nowMs)
}
