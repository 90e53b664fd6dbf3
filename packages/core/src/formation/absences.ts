/**
 * Classifies the discovered addresses that do not answer during the hold: the waiting period in which all replicas must
 * agree before an automatic recovery (F14). An empty replica is one without data.
 *
 *   the address                  last seen in this hold    effect
 *   refuses connections          as an empty replica       none: its container is restarting
 *   is silent                    as an empty replica       delays the recovery
 *   refuses, or is not probed    never                     delays it; resets the hold if unlisted before it answers
 *   is silent                    never, or with data       resets the hold: a quorum may run there
 *
 * A replica that does not answer may still have data, and be part of a working quorum. Recovering without it would
 * create a second ensemble. A delay lets the hold's timer run on; a reset starts the timer again.
 */
import { formatAddress, type MemberAddress } from '../ensemble/configuration.ts'
import type { ProbeSummary } from './bootstrap.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'
import type { Gap } from './obstacle.ts'

export interface Absent {
  /** The addresses of empty replicas that are restarting. */
  readonly restarting: readonly MemberAddress[]
  /** The first reason to postpone the recovery, if any. */
  readonly delay: Gap | undefined
  /** The first reason to start the hold again, if any. */
  readonly reset: Gap | undefined
}

export class Absences {
  readonly #discovered: DiscoveredPeers
  /** The listed addresses at which an empty replica has agreed in this hold. */
  #empty = new Set<string>()
  /** The other listed addresses that did not answer in the last round. */
  #unknown: readonly MemberAddress[] = []

  constructor(discovered: DiscoveredPeers) {
    this.#discovered = discovered
  }

  /** Forgets everything, because an empty replica may receive data between two holds. */
  clear(): void {
    this.#empty.clear()
    this.#unknown = []
  }

  /** Records the addresses of the empty replicas that agree on `dataView`, the hash of the replicas with data. */
  noteEmpty(dataView: number): void {
    const isEmpty = (address: MemberAddress): boolean => {
      const result = this.#discovered.contactAt(address)?.last?.result
      const claims = result && 'announcement' in result ? result.announcement.healing : undefined
      return this.#wasEmpty(address) || (claims?.isEmpty === true && claims.dataView === dataView)
    }
    this.#empty = new Set(this.#discovered.recent.filter(isEmpty).map(formatAddress))
  }

  /**
   * Applies the table above. An empty peer forgets the other replicas whenever it restarts, so it treats every refusing
   * address as restarting, and leaves the decision to the replicas with data.
   */
  classify(gaps: ProbeSummary['gaps'], isOwnEmpty: boolean): Absent {
    const discovered = this.#discovered
    const dropped = this.#unknown.find((address) => !discovered.isDiscovered(address))
    const restarting: MemberAddress[] = []
    const unknown: MemberAddress[] = []
    let delay: Gap | undefined
    let reset: Gap | undefined = dropped && { type: 'no-answer', address: dropped }
    for (const { address, gap } of gaps) {
      // Vacant: the connection was refused, so no process listens at the address.
      const isVacant = gap.type === 'probe-failed' && gap.isVacant
      const wasEmpty = this.#wasEmpty(address)
      if (isVacant && (wasEmpty || isOwnEmpty)) restarting.push(address)
      else if (wasEmpty) delay ??= gap
      else if (isVacant || discovered.contactAt(address)?.last === null) {
        unknown.push(address)
        delay ??= gap
      } else reset ??= gap
    }
    this.#unknown = unknown
    return { restarting, delay, reset }
  }

  #wasEmpty(address: MemberAddress): boolean {
    return this.#empty.has(formatAddress(address))
  }
}
