/**
 * Whether a peer without volumes may use its number. Its ensemble may have been recovered while it was stopped, or after it
 * has agreed to that. With others like it, it would then be a second ensemble.
 *
 * Invariant F16: such a peer votes only after a member that votes has answered, or every listed address.
 */
import type { Announcement } from '../step/announcement.ts'
import type { DiscoveredPeers, Heard } from './discovered-peers.ts'
import type { Doubt } from './obstacle.ts'
import { freshProbeMs } from './timing.ts'
import { beats } from './lineage.ts'

/** Returns the peers that are introduced, or may be soon: an introduction takes a lookup and a probe. */
export function possibleRivals(discovered: DiscoveredPeers, nowMs: number): readonly Heard[] {
  const { heard, introduced } = discovered
  return heard.filter((one) => introduced.includes(one) || nowMs - one.firstMs < freshProbeMs)
}

/** Returns `null` if what the peer has heard after `sinceMs` lets it vote. */
export function doubtOf(
  own: Announcement,
  discovered: DiscoveredPeers,
  sinceMs: number,
  nowMs: number,
): Doubt | null {
  const rival = possibleRivals(discovered, nowMs).find(
    (one) => beats(one, own) || (beats(own, one) && one.id !== 0 && !!one.healing),
  )
  if (rival !== undefined) return { type: 'rival', address: rival.address }
  const isVouchedFor = discovered.heard.some(
    ({ ensembleId, id, atMs }) => ensembleId === own.ensembleId && id !== 0 && atMs > sinceMs,
  )
  if (isVouchedFor) return null
  if (discovered.failure !== null) return { type: 'lookup-failed', failure: discovered.failure }
  if (discovered.discoveredMs < sinceMs) return { type: 'no-lookup' }
  for (const address of discovered.recent) {
    const last = discovered.contactAt(address)?.last ?? null
    if (last === null || last.askedMs < sinceMs) return { type: 'no-answer', address }
    const { result } = last
    if ('failure' in result && !result.isVacant && discovered.isDiscovered(address)) {
      return { type: 'probe-failed', ...result }
    }
  }
  return null
}
