/** The search of a peer without data for its ensemble. It keeps the time; bootstrap.ts has the rules. */
import type { Configuration } from '../ensemble/configuration.ts'
import type { EnsembleId } from '../ids.ts'
import type { Random } from '../random.ts'
import type { Announcement } from '../step/announcement.ts'
import {
  awaitsIntroduction,
  bestEnsembles,
  bootstrapCause,
  disagreement,
  foundersAmong,
  survey,
  viewOf,
} from './bootstrap.ts'
import type { Neighbours } from './neighbours.ts'
import type { SearchObstacle } from './obstacle.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'
import { agreementMs } from './timing.ts'

export type Choice =
  | { readonly type: 'join'; readonly ensembleId: EnsembleId }
  | { readonly type: 'found'; readonly configuration: Configuration }
  | { readonly type: 'wait'; readonly obstacle: SearchObstacle }

export interface SearchParts {
  readonly discovered: DiscoveredPeers
  readonly neighbours: Neighbours
  readonly random: Random
  readonly voterCount: number
}

/** So many lookups must confirm the agreement: more if fewer replicas than the voters may begin. */
const confirmations = { usual: 1, ofFew: 4 }

/** Since when the peers have agreed on a view, and how many lookups were answered before. */
interface Agreement {
  readonly view: number
  readonly sinceMs: number
  readonly answerCount: number
}

export class Search {
  /** See `Announcement`. */
  view = 0
  readonly #parts: SearchParts
  #agreement: Agreement | null = null

  constructor(parts: SearchParts) {
    this.#parts = parts
  }

  /** Chooses an ensemble, which may be the one that the peer has entered already, or begins one. */
  choose(own: Announcement, nowMs: number): Choice {
    const before = this.#agreement
    this.view = 0
    this.#agreement = null
    const best = bestEnsembles(own, this.#parts.discovered)
    const [first] = best
    if (best.includes(own.ensembleId)) return { type: 'join', ensembleId: own.ensembleId }
    if (first === undefined) return this.#bootstrap(own, before, nowMs)
    if (best.length === 1) return { type: 'join', ensembleId: first }
    return waitFor({ type: 'several-ensembles', ensembleIds: best })
  }

  #bootstrap(own: Announcement, before: Agreement | null, nowMs: number): Choice {
    const { discovered, neighbours, random, voterCount } = this.#parts
    const answers = survey(own, discovered, nowMs)
    const isWhole = Array.isArray(answers)
    if (isWhole) this.view = viewOf(answers)
    if (own.founderCount === 0) {
      return waitFor({ type: 'bootstrap-off', gap: isWhole ? null : answers })
    }
    if ([own, ...discovered.introduced].some(({ hasSeenData }) => hasSeenData)) {
      return waitFor({ type: 'seen-data', hindrance: neighbours.hindranceAmong([]) })
    }
    if (!isWhole) return waitFor(answers)
    const obstacle = disagreement(own, answers)
    if (obstacle !== null) return waitFor(obstacle)
    const { view } = this
    const { answerCount } = discovered
    const agreement = before?.view === view ? before : { view, sinceMs: nowMs, answerCount }
    this.#agreement = agreement
    const needed = own.founderCount < voterCount ? confirmations.ofFew : confirmations.usual
    const hasLasted =
      nowMs - agreement.sinceMs >= agreementMs && answerCount - agreement.answerCount >= needed
    if (!hasLasted || answers[0]?.boot !== own.boot || awaitsIntroduction(discovered, nowMs)) {
      return waitFor({ type: 'agreeing', count: answers.length })
    }
    const members = foundersAmong(answers, voterCount)
    const founding = { version: 1, members, cause: bootstrapCause, supersedes: [] }
    return { type: 'found', configuration: { ensembleId: random.identifier(), ...founding } }
  }
}

function waitFor(obstacle: SearchObstacle): Choice {
  return { type: 'wait', obstacle }
}
