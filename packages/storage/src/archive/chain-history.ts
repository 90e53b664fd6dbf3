/**
 * Says which chains are the history of a service. A command uploads its chain before it writes the head, and may be
 * interrupted in between. Such a chain is *abandoned*: it has never been the service's data.
 *
 * An abandoned chain has a later generation than the head, whichever version has uploaded it. A command that raises the
 * head's generation therefore records these chains in `starts`. If the head is lost, all chains count.
 *
 * The service also keeps writing during the upload. So `starts` says from when the command's own chain counts.
 */
import type { Chain, ChainStart, Head } from '@conclave/core/internal'
import { chainsAmong, runsUpTo, type ChainName, type StoredChain } from './chain-objects.ts'

/** Each durable write replaces the head, so it must stay small. */
const maxStartCount = 16
/** A time from another machine's log may be this far ahead. */
export const maxClockSkewMs = 60_000

export function isAbandoned({ id, generation, runs }: StoredChain, head: Head | null): boolean {
  // Only a service uploads runs. It can be ahead of a head that an outdated replica has repaired.
  if (head === null || id === head.chain?.id || runs.length > 0) return false
  return generation > head.generation || startIn(head, id)?.fromMs === null
}

function startIn(head: Head | null, id: string): ChainStart | undefined {
  return head?.starts?.find((start) => start.id === id)
}

/** Returns the chains that had started by `atMs`, the latest first, each with its start as `fromMs`. */
export function startedBy(
  names: readonly ChainName[],
  head: Head | null,
  atMs: number,
): ChainName[] {
  return names
    .map((name) => ({ ...name, fromMs: startIn(head, name.id)?.fromMs ?? name.fromMs }))
    .filter(({ fromMs }) => fromMs <= atMs)
    .sort((a, b) => b.fromMs - a.fromMs)
}

/** Returns true if the previous chain has grown beyond a new one, which has therefore never replaced it. */
export function isOvertaken(chain: StoredChain, previous: StoredChain): boolean {
  const end = (chain.runs.at(-1) ?? chain.snapshot)?.last ?? 0
  return (
    previous.generation === chain.generation &&
    runsUpTo(previous).some(({ atMs, last }) => atMs >= chain.fromMs && last > end)
  )
}

/** Returns the start of a command's chain that replaces the data of `head` now. It follows all writes that the head names. */
export function planStart(head: Head, chain: Chain, nowMs: number): ChainStart {
  const { id } = chain
  const startOf = (one: Chain): number =>
    startedBy(chainsAmong([one.id]), head, Infinity)[0]?.fromMs ?? 0
  const [old, begunMs] = [head.chain, startOf(chain)]
  if (old === null) return { id, fromMs: begunMs }
  // By the leader's clock, which may be ahead.
  const lastMs = Math.min(Math.max(old.upToMs, startOf(old)), nowMs + maxClockSkewMs)
  // If the head is lost, only the time in the name is left, so that stays unless the service has written since.
  const fromMs = lastMs < begunMs ? begunMs : Math.max(nowMs, lastMs + 1)
  if (old.generation === head.generation) return { id, fromMs, undoMs: fromMs - 1 }
  // No replica has continued since the last command. After a rewind, later times have the writes that it has discarded.
  // After a restore of the same file, the operator may never have seen its result, and wants to undo both.
  const repeated = old.upToMs === chain.upToMs ? startIn(head, old.id) : undefined
  return { id, fromMs, undoMs: repeated?.undoMs ?? lastMs }
}

/** Returns the `starts` for the head that replaces `head`: with `added`, and with the abandoned ones among `chains`. */
export function nextStarts(
  head: Head,
  chains: readonly StoredChain[],
  added: readonly ChainStart[],
): ChainStart[] | undefined {
  const abandoned = chains.flatMap((chain) =>
    isAbandoned(chain, head) ? { id: chain.id, fromMs: null } : [],
  )
  const all = [...(head.starts ?? []), ...abandoned, ...added]
  const starts = [...new Map(all.map((start) => [start.id, start])).values()]
  return starts.length === 0 ? undefined : starts.slice(-maxStartCount)
}
