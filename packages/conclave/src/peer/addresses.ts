/**
 * Chooses the addresses at which a peer with a static member list dials the others. The replicated configuration has
 * the addresses, including those of members that were added later. An address in the peer's own options takes
 * precedence, because it may lead through a NAT, until a reconfiguration moves that member.
 *
 * A restarted peer cannot know which of the two addresses is newer, so it tries both in turn.
 */
import {
  isWildcard,
  sameAddress,
  type Configuration,
  type CoreView,
  type Member,
  type MemberAddress,
  type PeerId,
} from '@conclave/core/internal'
import type { PeerAddress, Transport } from '@conclave/net'
import type { PeerOptions } from '../options/options.ts'
import type { PeerMember } from './api/peer.ts'

/** The configurations and the role of a peer, as far as they decide which peers it connects to. */
interface KnownMembership {
  readonly configuration: Configuration | null
  readonly configurationBefore: Configuration | null
  readonly isMember: boolean
}

export class MemberAddresses {
  readonly #options: PeerOptions
  /** Each member's address when this peer first saw it in a configuration. Used to detect that it has moved. */
  readonly #firstSeenAddresses = new Map<PeerId, MemberAddress>()

  #dialled: readonly PeerAddress[]
  #configuration: Configuration | null | undefined

  constructor(options: PeerOptions) {
    this.#options = options
    this.#dialled = options.network?.addresses ?? []
  }

  /** Tells a transport the peers to connect to, and this peer's identity in handshakes. */
  update(
    transport: Transport,
    { configuration, configurationBefore, ensembleId, status }: CoreView,
  ): void {
    const isMember = status.ready && status.membership !== 'none'
    const dialled = this.dialled({ configuration, configurationBefore, isMember })
    const isChanged = configuration !== this.#configuration
    if (isChanged) transport.setIdentity({ id: this.#options.id, ensembleId, configuration })
    if (!sameAddresses(dialled, this.#dialled)) transport.setPeers(dialled)
    this.#configuration = configuration
    this.#dialled = dialled
  }

  /** Returns the members as `status()` shows them, with the addresses that this peer uses first. */
  shown(members: readonly Member[]): readonly PeerMember[] {
    return members.map((member) => shownMember(member, this.#addressesOf(member)[0]))
  }

  /**
   * Returns the peers to connect to, with one entry per address. These are the current members, plus the previous
   * members while a reconfiguration is uncommitted. A peer that is not sure of its own membership also dials the
   * members in its options, because its log may have a stale list.
   *
   * Wildcard addresses are skipped, since dialling one would reach this machine. Such a member dials this peer instead.
   */
  dialled({
    configuration,
    configurationBefore,
    isMember,
  }: KnownMembership): readonly PeerAddress[] {
    for (const { id, address } of configuration?.members ?? []) {
      if (address !== undefined && !this.#firstSeenAddresses.has(id))
        this.#firstSeenAddresses.set(id, address)
    }
    // The initial configuration cannot be newer than the options, so the preferred address is enough.
    const maxAddressCount = (configuration?.version ?? 1) === 1 ? 1 : 2
    const lists = [
      configuration?.members,
      configurationBefore?.members,
      isMember ? [] : this.#options.members,
    ]
    const dialled = new Map<string, PeerAddress>()
    for (const member of lists.flatMap((list) => list ?? [])) {
      if (member.id === this.#options.id) continue
      for (const { host, port } of this.#addressesOf(member).slice(0, maxAddressCount)) {
        const peer = { id: member.id, host, port }
        if (!isWildcard(host)) dialled.set(JSON.stringify(peer), peer)
      }
    }
    return [...dialled.values()].sort((a, b) => a.id - b.id)
  }

  /** Returns the addresses at which this peer tries to reach a member, in this order. */
  #addressesOf({ id, address }: Member): readonly MemberAddress[] {
    const own = this.#options.network?.addresses.find((one) => one.id === id)
    if (own === undefined || address === undefined)
      return [own ?? address].flatMap((one) => one ?? [])
    // A wildcard does not identify a machine, so keep the host from the options.
    const listed = isWildcard(address.host) ? { host: own.host, port: address.port } : address
    const first = this.#firstSeenAddresses.get(id)
    const hasMoved = first !== undefined && !sameAddress(first, address)
    return hasMoved ? [listed, own] : [own, listed]
  }
}

/** Returns a member as `status()` shows it. */
export function shownMember(member: Member, address = member.address): PeerMember {
  const { id, role, weight = 1, group, clientAddress, directoryId, zone } = member
  const counts = { weight: role === 'voter' ? weight : undefined, group }
  const place = { host: address?.host, port: address?.port, clientAddress }
  const bound =
    directoryId === undefined ? {} : { directoryId, zone, hasLeft: member.hasLeft ?? false }
  return { id, role, ...counts, ...place, ...bound }
}

/** Returns true if both lists have the same peers, in the same order and with the same addresses. */
function sameAddresses(a: readonly PeerAddress[], b: readonly PeerAddress[]): boolean {
  return (
    a.length === b.length &&
    a.every((one, index) => {
      const other = b[index]
      return other?.id === one.id && sameAddress(one, other)
    })
  )
}
