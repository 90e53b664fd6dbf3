/** Where the other members are, whom a peer keeps links to, and whom it probes how often. */
import {
  isWildcard,
  sameAddress,
  type Member,
  type MemberAddress,
} from '../ensemble/configuration.ts'
import type { FormationEffect } from '../step/effects.ts'
import type { ZabState } from '../zab/state.ts'
import type { Roster } from './roster.ts'

/** Time between two probes of an address: while something is asked of that peer, during a search, and otherwise. */
const probeMs = { urgent: 100, searching: 500, slowestSearch: 3_000, settled: 5_000 }
/** A search slows down by this for each replica, so that many that start together do not spend all time on probes. */
const searchMsPerReplica = 50
const lookupMs = { searching: 1_000, settled: 5_000 }

export class Neighbours {
  readonly #state: ZabState
  readonly #roster: Roster
  #connected: (FormationEffect & { readonly type: 'connect' }) | null = null

  constructor(state: ZabState, roster: Roster) {
    this.#state = state
    this.#roster = roster
  }

  /** Tells the transport this peer's number and the members of all configurations that count, if they have changed. */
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
  probe(urgent: readonly MemberAddress[], isSearching: boolean): void {
    const { id, nowMs, members } = this.#state
    const roster = this.#roster
    roster.lookUp(nowMs, isSearching ? lookupMs.searching : lookupMs.settled)
    for (const address of urgent) roster.probe(address, nowMs, probeMs.urgent)
    const slowedMs = Math.min(searchMsPerReplica * roster.discovered.length, probeMs.slowestSearch)
    const everyMs = isSearching ? Math.max(probeMs.searching, slowedMs) : probeMs.settled
    const near = members.filter((one) => one.id === id || this.#state.isLinked(one.id))
    const skipped = isSearching ? [] : this.addressesOf(near)
    for (const address of [...roster.discovered, ...this.addressesOf(members)]) {
      if (!skipped.some((one) => sameAddress(one, address))) roster.probe(address, nowMs, everyMs)
    }
  }

  /** Returns where these members are: where each has last said, or else where the configuration has it. */
  addressesOf(members: readonly Member[]): MemberAddress[] {
    const { ensembleId } = this.#state
    return members.flatMap(({ id, directoryId, address }) => {
      const heard =
        directoryId === undefined
          ? this.#roster.heard.find((one) => one.ensembleId === ensembleId && one.id === id)
          : this.#roster.heardOf(directoryId)
      const known = heard?.address ?? address
      return known === undefined || isWildcard(known.host) ? [] : [known]
    })
  }
}
