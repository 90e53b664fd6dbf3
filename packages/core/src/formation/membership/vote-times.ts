/** Remembers how long each member has voted. A script that was killed is then not missed for ever, as a replica is. */
import type { Configuration, Member } from '../../ensemble/configuration.ts'
import type { DirectoryId } from '../../ids.ts'
import { briefVoteMs } from '../support/timing.ts'

export class VoteTimes {
  /** When this peer has first and last seen each member vote. */
  readonly #times = new Map<DirectoryId | undefined, { firstMs: number; lastMs: number }>()

  note(configuration: Configuration | null, nowMs: number): void {
    if (configuration === null) return
    const { members } = configuration
    // The voters that a peer finds at its start may have voted for any time.
    const firstMs = this.#times.size === 0 ? -Infinity : nowMs
    for (const { directoryId, role } of members) {
      const times = this.#times.get(directoryId)
      if (role === 'voter') this.#times.set(directoryId, { firstMs, ...times, lastMs: nowMs })
    }
    for (const directoryId of this.#times.keys())
      if (!members.some((one) => one.directoryId === directoryId)) this.#times.delete(directoryId)
  }

  isBrief({ directoryId }: Member): boolean {
    const times = this.#times.get(directoryId)
    return times !== undefined && times.lastMs - times.firstMs < briefVoteMs
  }
}
