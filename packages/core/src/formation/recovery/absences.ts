/**
 * Decides how addresses that discovery lists, but that do not answer, affect the hold: the waiting period in which all
 * replicas must agree before an automatic recovery (F14). A replica that does not answer may still have data, and be
 * part of a working quorum. Recovering without that replica would create a second ensemble.
 *
 * An address is "vacant" if its host reports that nothing listens on the port, and "silent" if there is no usable
 * answer for any other reason. It is "known empty" if a replica without data has answered there during this hold.
 *
 *   address                    known empty   effect
 *   vacant                     yes           none: the replica's process is restarting
 *   silent                     yes           delay
 *   vacant, or not probed yet  no            delay; reset if discovery drops the address before any answer
 *   silent                     no            reset: a quorum may be running there
 *
 * A delay blocks the recovery while the hold's timer runs on. A reset sets the timer back to zero.
 */
import { formatAddress, type MemberAddress } from '../../ensemble/configuration.ts'
import type { ProbeSummary } from '../membership/bootstrap.ts'
import type { DiscoveredPeers } from '../discovery/discovered-peers.ts'
import type { DiscoveryProblem } from '../support/obstacle.ts'

export interface AbsenceEffects {
  /** The addresses of empty replicas whose process is restarting. */
  readonly restarting: readonly MemberAddress[]
  /** The first reason to delay the recovery, if any. */
  readonly delay: DiscoveryProblem | undefined
  /** The first reason to reset the hold, if any. */
  readonly reset: DiscoveryProblem | undefined
}

export class Absences {
  readonly #discovered: DiscoveredPeers
  /** The listed addresses at which an empty replica has agreed in this hold. */
  #knownEmpty = new Set<string>()
  /** The addresses of the table's third row in the last round: their replicas may or may not have data. */
  #unknown: readonly MemberAddress[] = []

  constructor(discovered: DiscoveredPeers) {
    this.#discovered = discovered
  }

  /** Forgets everything, because an empty replica may receive data between two holds. */
  clear(): void {
    this.#knownEmpty.clear()
    this.#unknown = []
  }

  /** Records the addresses of the empty replicas that agree on `dataView`, the hash of the replicas with data. */
  noteEmpty(dataView: number): void {
    const isEmpty = (address: MemberAddress): boolean => {
      const result = this.#discovered.contactAt(address)?.last?.result
      const claims = result && 'announcement' in result ? result.announcement.healing : undefined
      return (
        this.#isKnownEmpty(address) || (claims?.isEmpty === true && claims.dataView === dataView)
      )
    }
    this.#knownEmpty = new Set(this.#discovered.recent.filter(isEmpty).map(formatAddress))
  }

  /**
   * Applies the table above to the addresses without an answer. `isThisPeerEmpty` is an exception: an empty peer may
   * have just restarted, and forgotten which replicas were empty. So it treats every vacant address as restarting, and
   * leaves the decision to the replicas with data.
   */
  classify(problems: ProbeSummary['problems'], isThisPeerEmpty: boolean): AbsenceEffects {
    const discovered = this.#discovered
    const dropped = this.#unknown.find((address) => !discovered.isInLastLookup(address))
    const restarting: MemberAddress[] = []
    const unknown: MemberAddress[] = []
    let delay: DiscoveryProblem | undefined
    let reset: DiscoveryProblem | undefined = dropped && {
      type: 'awaiting-answer',
      address: dropped,
    }
    for (const { address, problem } of problems) {
      const isVacant = problem.type === 'probe-failed' && problem.isVacant
      const isKnownEmpty = this.#isKnownEmpty(address)
      if (isVacant && (isKnownEmpty || isThisPeerEmpty)) restarting.push(address)
      else if (isKnownEmpty) delay ??= problem
      else if (isVacant || discovered.contactAt(address)?.last === null) {
        unknown.push(address)
        delay ??= problem
      } else reset ??= problem
    }
    this.#unknown = unknown
    return { restarting, delay, reset }
  }

  #isKnownEmpty(address: MemberAddress): boolean {
    return this.#knownEmpty.has(formatAddress(address))
  }
}
