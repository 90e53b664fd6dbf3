/** For each member, the time since which a condition has held without a break. */
import type { Member } from '../../ensemble/configuration.ts'
import type { PeerId } from '../../ids.ts'

export class SinceTimes {
  #sinceMs = new Map<PeerId, number>()

  /** The latest of these times. */
  get latestMs(): number {
    return Math.max(...this.#sinceMs.values())
  }

  sinceMsOf(id: PeerId): number | undefined {
    return this.#sinceMs.get(id)
  }

  /** Notes that the condition holds for these members now, and for no others. */
  note(members: readonly Member[], nowMs: number): void {
    this.#sinceMs = new Map(members.map(({ id }) => [id, this.#sinceMs.get(id) ?? nowMs]))
  }
}
