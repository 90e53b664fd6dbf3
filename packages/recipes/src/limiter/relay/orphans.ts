/**
 * Finds the *orphans* for a new process: takes that a crashed process has relayed, but never logged. Only the survivors
 * have them.
 *
 * Each survivor reports the unlogged takes that it has heard of. Those that no other process reports as its own are
 * orphans. The new process adopts them as its own, and so logs them.
 */
import { costOf, type Delta } from '../counting/messages.ts'
import type { Relayed } from './messages.ts'

/** What a process has said at its first contact with this one. */
export interface Report {
  readonly from: string
  readonly sentMs: number
  /** Its own takes that are not logged. */
  readonly own: readonly Delta[]
  readonly relayed: Relayed
}

/** Returns the orphans, with the time that their deltas count from. `id` is that of the new process. */
export function findOrphans(id: string, reports: readonly Report[]): [Delta, sentMs: number][] {
  const present = new Set([id, ...reports.map(({ from }) => from)])
  // While all processes answer, two reports differ only because they are of different moments.
  const survivors = reports.filter(({ relayed }) => relayed.from.some((one) => !present.has(one)))
  const orphans = new Map<string, [Delta, number]>()
  for (const survivor of survivors) {
    const owned = new Map<string, number>()
    for (const { own } of reports.filter((one) => one !== survivor))
      for (const delta of own) owned.set(delta[0], (owned.get(delta[0]) ?? 0) + costOf(delta))
    for (const delta of survivor.relayed.deltas) {
      const rest = withoutOldest(delta, owned.get(delta[0]) ?? 0)
      const [known] = orphans.get(delta[0]) ?? []
      if (costOf(rest) > (known ? costOf(known) : 0)) orphans.set(delta[0], [rest, survivor.sentMs])
    }
  }
  return [...orphans.values()]
}

function withoutOldest(delta: Delta, cost: number): Delta {
  const [takes, rest] = [delta[4], [] as number[]]
  let left = cost
  for (let at = 0; at + 1 < takes.length; at += 2) {
    const [leftMs = 0, taken = 0] = takes.slice(at, at + 2)
    if (taken > left) rest.push(leftMs, taken - left)
    left = Math.max(0, left - taken)
  }
  return delta.with(4, rest) as Delta
}
