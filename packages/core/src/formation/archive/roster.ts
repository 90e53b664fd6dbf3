/**
 * The members that a leader with discovery names in the head, so that replicas with a registry find them.
 *
 * Invariant U2: a silent member stays in the configuration until a written head omits it. So every later leader misses
 * it too, even after a restart.
 */
import { memberWith, type Member } from '../../ensemble/configuration.ts'
import type { Registration } from '../../step/registry.ts'
import type { ZabState } from '../../zab/state.ts'
import type { HeadAccess } from './head-access.ts'

export class Roster {
  /** With a registry: all addresses of this peer. The configuration has only one, which no other peer may have tried. */
  own: Registration | undefined
  /** The members that the leader is about to remove. */
  omitted: readonly Member[] = []
  /** The observers that the leader cannot reach (U10). */
  unreached: readonly Member[] = []
  readonly #state: ZabState
  readonly #access: HeadAccess

  constructor(state: ZabState, access: HeadAccess) {
    this.#state = state
    this.#access = access
  }

  /** The members for the next head, the leader first. */
  get members(): readonly Registration[] {
    const { id: ownId, members, configurations } = this.#state
    return members
      .filter(({ id, hasLeft }) => hasLeft !== true && !this.omitted.some((one) => one.id === id))
      .sort((a, b) => Number(b.id === ownId) - Number(a.id === ownId))
      .flatMap(({ id, directoryId, address }) => {
        if (id === ownId && this.own !== undefined) return this.own
        if (directoryId === undefined || address === undefined) return []
        const isCommitted = memberWith(configurations.committed, directoryId) !== undefined
        const isUnreached = this.unreached.some((one) => one.directoryId === directoryId)
        return isCommitted
          ? { directoryId, addresses: [address], ...(isUnreached && { isUnreached }) }
          : []
      })
  }

  /** True if the head cannot be written, so that it may name only replicas that are gone. */
  get isStale(): boolean {
    return this.#access.failure !== undefined
  }

  /** Returns false only if this leader's last write has succeeded, and omits the member. */
  mayName({ directoryId }: Member): boolean {
    const profile = this.#access.written?.profile
    if (profile?.epoch !== this.#state.currentEpoch) return true
    return profile.members?.some((one) => one.directoryId === directoryId) ?? true
  }
}
