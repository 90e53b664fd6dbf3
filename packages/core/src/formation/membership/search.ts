/**
 * Chooses the ensemble that a peer without data joins, or bootstraps one once the discovered peers have agreed for long
 * enough. Peers agree if they announce the same view: a hash of the peers that their discovery finds. `own` is the
 * state that this peer announces. bootstrap.ts has the stateless rules.
 */
import { type Configuration, type Member } from '../../ensemble/configuration.ts'
import type { EnsembleId } from '../../ids.ts'
import type { Random } from '../../random.ts'
import type { Announcement } from '../../step/announcement.ts'
import {
  awaitsIntroduction,
  bestEnsembles,
  bootstrapCause,
  dataLostCause,
  disagreement,
  foundersAmong,
  survey,
  viewOf,
} from './bootstrap.ts'
import { loneStartObstacle } from './lone-start.ts'
import type { Neighbours } from '../discovery/neighbours.ts'
import type { SearchObstacle } from '../support/obstacle.ts'
import type { DiscoveredPeers } from '../discovery/discovered-peers.ts'
import { agreementMs } from '../support/timing.ts'

/** What a peer without data does next. */
export type Choice =
  | { readonly type: 'join'; readonly ensembleId: EnsembleId }
  | { readonly type: 'bootstrap'; readonly configuration: Configuration }
  | { readonly type: 'wait'; readonly obstacle: SearchObstacle }

export interface SearchParts {
  readonly discovered: DiscoveredPeers
  readonly neighbours: Neighbours
  readonly random: Random
  readonly voterCount: number
  /** Only with the option `backup`. A closed head proves that the ensemble which the peers may have seen has stopped. */
  readonly applicant: { readonly hasSeenClosedHead: boolean } | undefined
}

/** How many lookups must confirm the agreement. `ofFew` applies if fewer replicas than `voterCount` may bootstrap. */
const confirmations = { usual: 1, ofFew: 4 }

/** The view that the peers agree on, with the time and the lookup count at which the agreement began. */
interface Agreement {
  readonly view: number
  readonly sinceMs: number
  readonly lookupCount: number
}

export class Search {
  /** A hash of the peers that discovery finds, or 0 if unknown. Peers announce it to compare their findings. */
  view = 0
  readonly #parts: SearchParts
  #agreement: Agreement | null = null

  constructor(parts: SearchParts) {
    this.#parts = parts
  }

  /** Chooses an ensemble to join, preferring the one whose configuration the peer has stored, or bootstraps one. */
  choose(own: Announcement, nowMs: number): Choice {
    const before = this.#agreement
    this.view = 0
    this.#agreement = null
    const best = bestEnsembles(own, this.#parts.discovered)
    const [first] = best
    if (best.includes(own.ensembleId)) return { type: 'join', ensembleId: own.ensembleId }
    if (first === undefined && this.#parts.discovered.hasRegistry)
      return this.#startAlone(own, nowMs)
    if (first === undefined) return this.#bootstrap(own, before, nowMs)
    if (best.length === 1) return { type: 'join', ensembleId: first }
    return waitFor({ type: 'several-ensembles', ensembleIds: best })
  }

  #startAlone(own: Announcement, nowMs: number): Choice {
    const { discovered, random } = this.#parts
    const { address, hasSeenData } = own
    if (discovered.listing !== null && discovered.failure === null) this.view = viewOf([own])
    const obstacle = loneStartObstacle(own, discovered, nowMs)
    if (obstacle !== null || address === undefined)
      return waitFor(obstacle ?? { type: 'awaiting-lookup' })
    const members = foundersAmong([{ ...own, address }], 1)
    return bootstrapOf(random.identifier(), members, hasSeenData ? dataLostCause : bootstrapCause)
  }

  /**
   * Bootstraps an ensemble, or returns why the peer must wait. Bootstrapping must be enabled (`founderCount` > 0), no
   * peer may have seen data, and all listed peers must answer with the same view for `agreementMs` and further lookups.
   * Then only the peer with the lowest directory id bootstraps, and the others join it.
   */
  #bootstrap(own: Announcement, before: Agreement | null, nowMs: number): Choice {
    const { discovered, neighbours, random, voterCount, applicant } = this.#parts
    const hasEnded = applicant?.hasSeenClosedHead === true
    const answers = survey(own, discovered, nowMs)
    const allAnswered = Array.isArray(answers)
    if (allAnswered) this.view = viewOf(answers)
    if (own.founderCount === 0) {
      return waitFor({ type: 'bootstrap-off', problem: allAnswered ? null : answers })
    }
    if (!hasEnded && [own, ...discovered.introduced].some(({ hasSeenData }) => hasSeenData)) {
      return waitFor({
        type: 'data-seen-earlier',
        networkProblem: neighbours.networkProblemAmong([]),
      })
    }
    if (!allAnswered) return waitFor(answers)
    const obstacle = disagreement(own, answers)
    if (obstacle !== null) return waitFor(obstacle)
    const { view } = this
    const { lookupCount } = discovered
    const agreement = before?.view === view ? before : { view, sinceMs: nowMs, lookupCount }
    this.#agreement = agreement
    const needed = own.founderCount < voterCount ? confirmations.ofFew : confirmations.usual
    const hasLasted =
      nowMs - agreement.sinceMs >= agreementMs && lookupCount - agreement.lookupCount >= needed
    const isActor = answers[0]?.boot === own.boot
    if (!hasLasted || !isActor || awaitsIntroduction(discovered, nowMs)) {
      return waitFor({ type: 'bootstrap-pending', count: answers.length })
    }
    return bootstrapOf(random.identifier(), foundersAmong(answers, voterCount), bootstrapCause)
  }
}

function bootstrapOf(ensembleId: EnsembleId, members: readonly Member[], cause: string): Choice {
  return {
    type: 'bootstrap',
    configuration: { ensembleId, version: 1, members, cause, supersedes: [] },
  }
}

function waitFor(obstacle: SearchObstacle): Choice {
  return { type: 'wait', obstacle }
}
