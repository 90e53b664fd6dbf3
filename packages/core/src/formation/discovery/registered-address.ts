/**
 * Chooses the address of a peer with a registry among those of its interfaces. The peer reaches itself at all of them, so
 * unlike own-address.ts, it learns only from the others which one works.
 */
import { sameAddress, type MemberAddress } from '../../ensemble/configuration.ts'
import type { DirectoryId } from '../../ids.ts'
import { maxSightings, type ProbeResult } from '../../step/announcement.ts'
import { probeMs } from '../support/timing.ts'
import type { Heard } from './discovered-peers.ts'

export class RegisteredAddress {
  value: MemberAddress | undefined
  /** No probe of itself tells this peer anything. */
  readonly watched = undefined
  readonly #directoryId: DirectoryId
  /** The last address that has worked. It is missing among the candidates while its interface is down. */
  #proven: MemberAddress | undefined
  #candidates: readonly MemberAddress[] = []

  constructor(directoryId: DirectoryId, stored: MemberAddress | undefined) {
    this.#directoryId = directoryId
    this.#proven = stored
  }

  onLocated(candidates: readonly MemberAddress[]): void {
    this.#candidates = candidates
    this.value = this.#firstOwnOf([this.#proven, ...candidates])
  }

  /** Takes the interface that leads to the leader, so that all members use the leader's network. */
  onProbed(address: MemberAddress, result: ProbeResult): void {
    if ('failure' in result) return
    const { id, leader, directoryId, address: announced } = result.announcement
    const isOtherLeader = leader !== 0 && leader === id && directoryId !== this.#directoryId
    if (isOtherLeader && sameAddress(address, announced)) this.#takeFirstOf([result.ownAddress])
  }

  /** Changes the address if a replica without a leader has had time to try all, and reaches this peer only at others. */
  onHeard({ leader, sightings, atMs, firstMs }: Heard): void {
    const mayLackSome = atMs - firstMs < probeMs.searching || sightings.length >= maxSightings
    if (leader !== 0 || mayLackSome) return
    const reachedAt = sightings
      .filter(({ directoryId }) => directoryId === this.#directoryId)
      .map(({ address }) => address)
    this.#takeFirstOf([reachedAt.find((one) => sameAddress(one, this.value)), ...reachedAt])
  }

  #takeFirstOf(addresses: readonly (MemberAddress | undefined)[]): void {
    const found = this.#firstOwnOf(addresses)
    if (found !== undefined) this.value = this.#proven = found
  }

  #firstOwnOf(addresses: readonly (MemberAddress | undefined)[]): MemberAddress | undefined {
    return addresses.find((one) => this.#candidates.some((own) => sameAddress(own, one)))
  }
}
