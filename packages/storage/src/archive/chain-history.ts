/**
 * Says which chains are the history of a service. A command uploads its chain before it writes the head, and may be
 * interrupted in between. Such a chain is *abandoned*: it has never been the service's data.
 *
 * An abandoned chain has a later generation than the head, whichever version has uploaded it. A command that raises the
 * head's generation therefore records these chains in `starts`. If the head is lost, all chains count.
 */
import type { ChainStart, Head } from '@conclave/core/internal'
import type { StoredChain } from './chain-objects.ts'

/** Each durable write replaces the head, so it must stay small. */
const maxStartCount = 32

export function isAbandoned({ id, generation, runs }: StoredChain, head: Head | null): boolean {
  // Only a service uploads runs. It can be ahead of a head that an outdated replica has repaired.
  if (head === null || id === head.chain?.id || runs.length > 0) return false
  return generation > head.generation || startIn(head, id)?.fromMs === null
}

export function startIn(head: Head | null, id: string): ChainStart | undefined {
  return head?.starts?.find((start) => start.id === id)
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
