/**
 * The znode `usage`, which makes `maxRunning` and `rate` exact. While a queue has one of them, each transaction that
 * claims jobs also sets this znode with a version check. So no two workers can both take the last room.
 */
import type { Limits } from './settings.ts'
import { format, parseStored } from './stored-json.ts'

/** Starts within this part of the window share an entry, with the time of the last. That bounds the znode's size. */
const slotsPerWindow = 64

/** A number of starts, and the leader's time of the last of them. */
type Starts = readonly [ms: number, count: number]

export interface Usage {
  /** The number of jobs that each worker has claimed. */
  readonly running: Readonly<Record<string, number>>
  /** The oldest first. */
  readonly starts: readonly Starts[]
}

/** `claimed` is the number of starts in the write itself. Their time is the znode's `mtime`. */
interface StoredUsage extends Usage {
  readonly claimed: number
}

export const noUsage: Usage = { running: {}, starts: [] }

export function parseUsage(data: Uint8Array, mtime: number, path: string): Usage {
  if (data.length === 0) return noUsage
  const { running, starts, claimed } = parseStored(data, path) as StoredUsage
  // `mtime` is rounded down.
  return { running, starts: claimed === 0 ? starts : [...starts, [mtime + 1, claimed]] }
}

/** Returns the text of the znode after a write that claims this many jobs. */
export function formatUsage(usage: Usage, claimed: number, limits: Limits, nowMs: number): string {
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
  return JSON.stringify({ format, running, starts, claimed: rate === false ? 0 : claimed })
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
