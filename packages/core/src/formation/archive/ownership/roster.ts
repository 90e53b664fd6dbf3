/**
 * The members that a leader with discovery names in the head, so that replicas with a registry find them.
 *
 * Invariant U2: a silent member stays in the configuration until a written head omits it. So every later leader misses
 * it too, even after a restart. U10: the head marks the members that nobody reaches.
 */
import { memberWith, type Member } from '../../../ensemble/configuration.ts'
import type { DirectoryId } from '../../../ids.ts'
import type { Registration } from '../../../step/registry.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { RollCall } from '../../membership/reconciler.ts'
import { unreachedMs } from '../../support/timing.ts'
import type { HeadAccess } from '../head/head-access.ts'

export class Roster {
  readonly #state: ZabState
  readonly #access: HeadAccess
  #own: Registration | undefined
  #omitted: readonly Member[] = []
  #unreached: readonly Member[] = []

  constructor(state: ZabState, access: HeadAccess) {
    this.#state = state
    this.#access = access
  }

  /** With a registry: all addresses of this peer. The configuration has only one, which no other peer may have tried. */
  get own(): Registration | undefined {
    return this.#own
  }

  /** The members for the next head, the leader first. */
  get members(): readonly Registration[] {
    const { id: ownId, members, configurations } = this.#state
    return members
      .filter(({ id, hasLeft }) => hasLeft !== true && !this.#omitted.some((one) => one.id === id))
      .sort((a, b) => Number(b.id === ownId) - Number(a.id === ownId))
      .flatMap(({ id, directoryId, address }) => {
        if (id === ownId && this.own !== undefined) return this.own
        if (directoryId === undefined || address === undefined) return []
        const isCommitted = memberWith(configurations.committed, directoryId) !== undefined
        const isUnreached = this.isUnreached(directoryId)
        return isCommitted
          ? { directoryId, addresses: [address], ...(isUnreached && { isUnreached }) }
          : []
      })
  }

  /** True if the head cannot be written, so that it may name only replicas that are gone. */
  get isStale(): boolean {
    return this.#access.failure !== undefined
  }

  onRegistered(own: Registration): void {
    this.#own = own
  }

  /** Decides which observers the next head omits, and which it marks as unreached. A mark stays until the observer answers (U10). */
  step({ gone, unanswered }: RollCall): void {
    this.#omitted = gone
    this.#unreached = unanswered
      .filter(({ member, forMs }) => this.isUnreached(member.directoryId) || forMs >= unreachedMs)
      .map(({ member }) => member)
  }

  isUnreached(directoryId: DirectoryId | undefined): boolean {
    return this.#unreached.some((one) => one.directoryId === directoryId)
  }

  /** Returns false only if this leader's last write has succeeded, and omits the member. */
  mayName({ directoryId }: Member): boolean {
    const profile = this.#access.written?.profile
    if (profile?.epoch !== this.#state.currentEpoch) return true
    return profile.members?.some((one) => one.directoryId === directoryId) ?? true
  }
}
