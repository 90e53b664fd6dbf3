/** Decides whom a peer probes in addition to the discovered addresses. discovery/neighbours.ts schedules the probes. */
import { isBound, sameAddress, type Member, type MemberAddress } from '../ensemble/configuration.ts'
import type { ZabState } from '../zab/state.ts'
import type { ChosenEnsemble } from './chosen-ensemble.ts'
import type { DiscoveredPeers } from './discovery/discovered-peers.ts'
import type { Neighbours, ProbeTargets } from './discovery/neighbours.ts'
import type { OwnAddress } from './discovery/own-address.ts'

interface Parts {
  readonly state: ZabState
  readonly discovered: DiscoveredPeers
  readonly neighbours: Neighbours
}

/** The peer that probes. */
interface Prober {
  /** Its leader, while it is synced. */
  readonly leader: Member | undefined
  /** `released` is the part of `leaving` after the departure is committed. */
  readonly phase: 'searching' | 'joining' | 'serving' | 'leaving' | 'released' | 'left' | 'stopped'
  readonly isStopping: boolean
  readonly address: Pick<OwnAddress, 'value' | 'watched'>
  readonly zone: string | undefined
  /** Its stored address, until that is probed (F2). */
  readonly addressToCheck: MemberAddress | undefined
  /** Only on the leader: the members that are not known to be running and reachable. */
  readonly unverified: readonly Member[] | undefined
  /** With a registry: true if its leader is paused, so that it must notice the end of that soon. */
  readonly awaitsLease: boolean
  /** The other replicas of a hold. */
  readonly watched: readonly MemberAddress[]
}

export function probeTargetsOf(
  { state, discovered, neighbours }: Parts,
  chosen: ChosenEnsemble,
  prober: Prober,
): ProbeTargets {
  const { leader, phase, addressToCheck, unverified, watched } = prober
  const own = prober.address.watched
  const awaited = neighbours.addressesOf(awaitedMembers(state, chosen, prober))
  // Some platforms unlist a terminating replica. It must keep probing, so that new replicas do not bootstrap.
  const isLeaving = phase === 'leaving' || phase === 'released'
  const leaseHolders = discovered.hasRegistry && leader && leader.id !== state.id ? [leader] : []
  return {
    urgent: addressToCheck === undefined ? awaited : [addressToCheck, ...awaited],
    unverified: neighbours.addressesOf(unverified ?? (prober.awaitsLease ? leaseHolders : [])),
    watched,
    leaseHolders: neighbours.addressesOf(leaseHolders),
    own: own !== undefined && !discovered.isInLastLookup(own) ? own : undefined,
    isSearching: leader === undefined || !state.isBound || isLeaving,
    probesLinked: unverified !== undefined,
    members: chosen.id === state.ensembleId ? state.members : (chosen.newest?.members ?? []),
  }
}

/**
 * Returns the members to probe urgently, because this peer waits for them:
 * - after its departure is committed, the voters, which must confirm the departure;
 * - without a server id, the leader, which must admit the peer;
 * - while it joins, stops or leaves, or its entry in the configuration is out of date, the leader.
 */
function awaitedMembers(
  { id }: ZabState,
  chosen: ChosenEnsemble,
  { leader, phase, isStopping, address, zone }: Prober,
): readonly Member[] {
  if (phase === 'released') return chosen.otherMembers.filter(({ role }) => role === 'voter')
  if (id === 0) {
    const leaders = chosen.others.map((one) => one.leader)
    return isBound(chosen.newest)
      ? chosen.otherMembers.filter((one) => leaders.includes(one.id))
      : []
  }
  const { member } = chosen
  if (member === undefined || leader === undefined || leader.id === id) return []
  const isEntryCurrent =
    sameAddress(member.address, address.value ?? member.address) &&
    member.zone === zone &&
    member.hasLeft === undefined
  return phase === 'serving' && isEntryCurrent && !isStopping ? [] : [leader]
}
