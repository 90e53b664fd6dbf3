/**
 * Finds the members whose memory must not limit the data, such as a script beside a service (ADR 0060). Only peers with a
 * registry announce their memory, because only there do two replicas both vote. policy.ts moves the votes.
 *
 * A member is *undersized* if its memory limit is clearly below that of the voters. Limits are compared, not capacities:
 * those differ between equal replicas too, which must keep protecting each other. The leader is never undersized: it is most
 * likely the service, which a larger script must not fill beyond its memory.
 */
import { footprintOf, type MemorySize } from '../../budgets.ts'
import type { Member } from '../../ensemble/configuration.ts'
import type { DirectoryId, PeerId } from '../../ids.ts'
import type { Replica } from '../../state/replica.ts'
import type { ZabState } from '../../zab/state.ts'
import type { DiscoveredPeers } from '../discovery/discovered-peers.ts'
import { stabilizationMs } from '../support/timing.ts'

/** An undersized member has at most this part of a voter's limit. */
const maxLimitPart = 3 / 4
/** The parts of its capacity at which a member loses its room, as maps would begin to evict, and below which it regains it. */
const fullPart = { lost: 7 / 8, regained: 3 / 4 }

export class MemoryRoom {
  readonly #state: ZabState
  readonly #discovered: DiscoveredPeers
  /** When each member without room was last seen to be nearly full. Bounded by the number of members. */
  #fullAtMs = new Map<DirectoryId | undefined, number>()

  constructor(state: ZabState, discovered: DiscoveredPeers) {
    this.#state = state
    this.#discovered = discovered
  }

  /**
   * The voter whose capacity does not count, even while it has room: memory can fill up faster than a vote moves. Of more than
   * three voters, none loses its vote for its memory.
   */
  get undersizedVoter(): PeerId | undefined {
    const voters = this.#state.members.filter(({ role }) => role === 'voter')
    return voters.length > 3 ? undefined : voters.find((one) => this.#larger(one).length > 0)?.id
  }

  /** Returns true if the member is undersized, and the data has nearly filled it within the last minute. */
  isLacking({ directoryId }: Member): boolean {
    return this.#fullAtMs.has(directoryId)
  }

  step({ tree }: Replica): void {
    const { members, nowMs } = this.#state
    const treeBytes = footprintOf(tree.size, tree.bytes)
    const next = new Map<DirectoryId | undefined, number>()
    for (const member of members) {
      const capacityBytes = this.#sizeOf(member)?.capacityBytes ?? Infinity
      const lastMs = this.#fullAtMs.get(member.directoryId)
      const part = lastMs === undefined ? fullPart.lost : fullPart.regained
      if (lastMs === undefined && treeBytes < part * capacityBytes) continue
      const larger = this.#larger(member)
      if (larger.length === 0) continue
      // If the larger voters are fuller, the lost failover would gain no room.
      const isLimiting = larger.some((one) => one.capacityBytes > capacityBytes)
      const atMs = isLimiting && treeBytes >= part * capacityBytes ? nowMs : (lastMs ?? -Infinity)
      if (nowMs - atMs < stabilizationMs) next.set(member.directoryId, atMs)
    }
    this.#fullAtMs = next
  }

  /** Returns the voters beside which the member is undersized. A voter must be so beside all: two small ones of three are the service. */
  #larger(member: Member): MemorySize[] {
    const own = this.#sizeOf(member)
    if (own === undefined || own.limitBytes === Infinity || member.id === this.#state.id) return []
    const sizes = this.#state.members
      .filter(({ id, role }) => role === 'voter' && id !== member.id)
      .filter((one) => one.id === this.#state.id || this.#discovered.heardOf(one.directoryId))
      .map((one) => this.#sizeOf(one))
    const larger = sizes.filter(
      (one): one is MemorySize => own.limitBytes <= maxLimitPart * (one?.limitBytes ?? 0),
    )
    return member.role === 'voter' && larger.length < sizes.length ? [] : larger
  }

  #sizeOf({ id, directoryId }: Member): MemorySize | undefined {
    if (!this.#discovered.hasRegistry) return undefined
    return id === this.#state.id
      ? this.#state.memorySize
      : this.#discovered.heardOf(directoryId)?.memorySize
  }
}
