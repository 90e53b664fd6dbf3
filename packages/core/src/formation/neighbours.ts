/** Where the other members are, whom a peer keeps links to, whom it probes how often, and what its probes show. */
import {
  formatAddress,
  isWildcard,
  sameAddress,
  type Member,
  type MemberAddress,
} from '../ensemble/configuration.ts'
import type { FormationEffect } from '../step/effects.ts'
import type { ZabState } from '../zab/state.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'
import { leaderlessMs, lookupMs, probeMs, searchMsPerReplica } from './timing.ts'

/**
 * What the last probe of a member's address has shown. `vacant`: nothing listens there, or another directory does.
 * `failed`: the member may still run there.
 */
export type Reach = 'answered' | 'pending' | 'failed' | 'vacant'

/** Whom a peer wants probed, besides the addresses that discovery has listed. */
export interface ProbeTargets {
  /** It asks something of these. */
  readonly urgent: readonly MemberAddress[]
  /** The peer does not know whether these answer. */
  readonly doubtful: readonly MemberAddress[]
  /** These are probed as if discovery listed them. */
  readonly watched: readonly MemberAddress[]
  /** Its own address, if discovery does not list that. */
  readonly own: MemberAddress | undefined
  /** It has no leader, or leaves. */
  readonly isSearching: boolean
  /** It leads, and so must know whom it can reach. */
  readonly probesLinked: boolean
  readonly members: readonly Member[]
}

type State = Pick<
  ZabState,
  | 'id'
  | 'ensembleId'
  | 'nowMs'
  | 'members'
  | 'configuration'
  | 'configurations'
  | 'outbox'
  | 'isLinked'
>

export class Neighbours {
  readonly #state: State
  readonly #discovered: DiscoveredPeers
  #connected: (FormationEffect & { readonly type: 'connect' }) | null = null

  constructor(state: State, discovered: DiscoveredPeers) {
    this.#state = state
    this.#discovered = discovered
  }

  /** Tells the transport this peer's server id and the members of all configurations that count, if they have changed. */
  connect(): void {
    const { id, ensembleId, configuration, configurations } = this.#state
    const members = [...(configurations.before?.members ?? []), ...this.#state.members]
    const others = new Map(members.filter((one) => one.id !== id).map((one) => [one.id, one]))
    const peers = (id === 0 ? [] : [...others.values()]).flatMap((member) =>
      this.addressesOf([member]).map((address) => ({ id: member.id, ...address })),
    )
    const last = this.#connected
    const isSame =
      last?.id === id &&
      last.configuration === configuration &&
      last.peers.length === peers.length &&
      last.peers.every((one, at) => one.id === peers[at]?.id && sameAddress(one, peers[at]))
    if (isSame) return
    this.#connected = { type: 'connect', id, ensembleId, configuration, peers }
    this.#state.outbox.add(this.#connected)
  }

  /**
   * Begins the lookups and probes that are due. A peer that is not searching leaves out the members that it has links
   * to: it only looks for peers that have moved, and for a second ensemble.
   */
  probe({
    urgent,
    doubtful,
    watched,
    own,
    isSearching,
    probesLinked,
    members,
  }: ProbeTargets): void {
    const { id, nowMs } = this.#state
    const discovered = this.#discovered
    const isOften = isSearching || discovered.awaitsFirstChange
    discovered.lookUp(nowMs, isOften ? lookupMs.searching : lookupMs.settled)
    for (const address of urgent) discovered.probe(address, nowMs, probeMs.urgent)
    for (const address of doubtful) discovered.probe(address, nowMs, probeMs.searching)
    const { recent } = discovered
    const slowedMs = Math.min(searchMsPerReplica * recent.length, probeMs.slowestSearch)
    const everyMs = isSearching ? Math.max(probeMs.searching, slowedMs) : probeMs.settled
    if (own !== undefined) discovered.probe(own, nowMs, everyMs)
    const near = members.filter(
      (one) => one.id === id || (!probesLinked && this.#state.isLinked(one.id)),
    )
    const skipped = isSearching ? [] : this.addressesOf(near)
    for (const address of [...recent, ...watched, ...this.addressesOf(members)]) {
      if (!skipped.some((one) => sameAddress(one, address)))
        discovered.probe(address, nowMs, everyMs)
    }
  }

  /** Returns what is known of a member's address from probes that began at `sinceMs` or later. */
  reachOf(member: Member, sinceMs = -Infinity): Reach {
    const [address] = this.addressesOf([member])
    const last = address && this.#discovered.contactAt(address)?.last
    if (address === undefined) return 'failed'
    if (last === undefined || last === null || last.askedMs < sinceMs) return 'pending'
    const { result } = last
    const heard = this.#discovered.heardOf(member.directoryId)
    if ('announcement' in result && result.announcement.directoryId === member.directoryId) {
      return result.announcement.boot === heard?.boot ? 'answered' : 'pending'
    }
    // Discovery lists a replica before it listens.
    if (heard !== undefined && last.askedMs < heard.firstMs) return 'pending'
    return 'failure' in result && !result.isVacant ? 'failed' : 'vacant'
  }

  /**
   * Returns why a quorum may run although these members do not answer, or `null`. An address that is listed and silent
   * suggests a firewall. One that is not listed any more suggests that its machine is gone.
   */
  hindranceAmong(members: readonly Member[]): string | null {
    const discovered = this.#discovered
    const stored = this.addressesOf(members)
    let unanswered: MemberAddress | undefined
    for (const address of [...discovered.listed, ...stored]) {
      const { result, askedMs = -Infinity } = discovered.contactAt(address)?.last ?? {}
      if (result !== undefined && 'failure' in result) {
        const mayRun = result.isRefused || discovered.isDiscovered(address)
        if (mayRun && !result.isVacant) return result.failure
      } else if (this.#state.nowMs - askedMs >= leaderlessMs) unanswered ??= address
    }
    // Until that probe has timed out, the last answer is from before a partition.
    if (unanswered !== undefined) return `${formatAddress(unanswered)} has not answered yet`
    return discovered.failure === null ? null : `discovery fails: ${discovered.failure}`
  }

  /** Returns where these members are: where each has last said, or else where the configuration has it. */
  addressesOf(members: readonly Member[]): MemberAddress[] {
    const { ensembleId } = this.#state
    return members.flatMap(({ id, directoryId, address }) => {
      const heard =
        directoryId === undefined
          ? this.#discovered.heard.find((one) => one.ensembleId === ensembleId && one.id === id)
          : this.#discovered.heardOf(directoryId)
      const known = heard?.address ?? address
      return known === undefined || isWildcard(known.host) ? [] : [known]
    })
  }
}
