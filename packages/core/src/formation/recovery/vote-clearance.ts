/**
 * Decides whether a peer without volumes may vote again under its server id. Its ensemble may have been recovered while
 * the peer was stopped, or after the peer agreed to a recovery. A quorum of such peers would be a second ensemble.
 *
 * Invariant F16: the peer votes only after a voting member has answered, or after every listed address at which the
 * recovered ensemble (the successor) could run has answered.
 */
import { sameAddress } from '../../ensemble/configuration.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { DiscoveredPeers, Heard } from '../discovery/discovered-peers.ts'
import type { VoteBlocker } from '../support/obstacle.ts'
import { freshProbeMs } from '../support/timing.ts'
import { beats } from './lineage.ts'
import { isManualSeed, isSeedOfClosedHead } from './manual.ts'

/** A period during which a peer does not vote. */
export interface Abstention {
  /** The start of the period. Earlier lookups and probes are ignored. */
  readonly sinceMs: number
  /** True if the peer has restarted in less time than an automatic recovery needs. */
  readonly followsBriefStop: boolean
}

/**
 * Returns the peers that may belong to this service. A peer is `introduced` if our discovery lists it, or its discovery
 * lists us. Other peers count only just after their first contact, because the next lookup may still list them.
 */
export function possibleServicePeers(discovered: DiscoveredPeers, nowMs: number): readonly Heard[] {
  const { heard, introduced } = discovered
  return heard.filter((one) => introduced.includes(one) || nowMs - one.firstMs < freshProbeMs)
}

/**
 * Returns why the peer must not vote yet, or `null` if it may. The first matching case decides:
 * - A peer of a successor answers, or a peer of a superseded ensemble still votes: wait.
 * - A voting member of this ensemble has answered since `sinceMs`: vote, because that member has passed this check.
 * - Otherwise wait for a new lookup and a probe of each address. A silent address could hide a successor; an address at
 *   which nothing listens (`isVacant`) cannot.
 */
export function voteBlockerOf(
  own: Announcement,
  discovered: DiscoveredPeers,
  { sinceMs, followsBriefStop }: Abstention,
  nowMs: number,
): VoteBlocker | null {
  // A peer with a server id votes. Only a peer without volumes (`healing`) is waited for until it resigns.
  const rival = possibleServicePeers(discovered, nowMs).find(
    (one) => beats(one, own) || (beats(own, one) && one.id !== 0 && !!one.healing),
  )
  if (rival !== undefined) return { type: 'rival-ensemble', address: rival.address }
  // The lease keeps a replaced ensemble from serving, so a start needs no answer from the registry (U1).
  if (discovered.hasRegistry) return null
  const isVouchedFor = discovered.heard.some(
    ({ ensembleId, id, atMs }) => ensembleId === own.ensembleId && id !== 0 && atMs > sinceMs,
  )
  if (isVouchedFor) return null
  // The operator has declared that the replicas which do not answer are stopped.
  const isManuallyRecovered = isManualSeed(own.configuration)
  const { failure } = discovered
  if (failure !== null) return isManuallyRecovered ? null : { type: 'lookup-failed', failure }
  const members = own.configuration?.members ?? []
  if (discovered.listedAtMs < sinceMs) return { type: 'awaiting-lookup' }
  for (const address of discovered.recent) {
    const last = discovered.contactAt(address)?.last ?? null
    if (last === null || last.askedMs < sinceMs) return { type: 'awaiting-answer', address }
    const { result } = last
    if (!('failure' in result) || result.isVacant || !discovered.isInLastLookup(address)) continue
    // Nobody served when this seed claimed the head, and it serves only once it owns the head (B9).
    if (isSeedOfClosedHead(own.configuration)) continue
    // An operator can run `conclave recover` on a member at any time, so even a brief stop may have missed that.
    const isMember = members.some((one) => sameAddress(one.address, address))
    const mayHideSuccessor = !isManuallyRecovered && (isMember || !followsBriefStop)
    if (mayHideSuccessor) return { type: 'probe-failed', ...result }
  }
  return null
}
