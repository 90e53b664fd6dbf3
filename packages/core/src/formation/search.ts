/** The search of a peer without data for its ensemble. It keeps the time; bootstrap.ts has the rules. */
import type { Configuration } from '../ensemble/configuration.ts'
import type { EnsembleId } from '../ids.ts'
import type { Random } from '../random.ts'
import type { Announcement } from '../step/announcement.ts'
import { bestEnsembles, bootstrapObstacle, foundersAmong, survey, viewOf } from './bootstrap.ts'
import type { Roster } from './roster.ts'

export type Choice =
  | { readonly type: 'join'; readonly ensembleId: EnsembleId }
  | { readonly type: 'found'; readonly configuration: Configuration }
  | { readonly type: 'wait'; readonly reason: string }

/** All peers must agree for this long before a bootstrap, so that discovery can catch up with replicas that start. */
const agreementMs = 2_000

export class Search {
  /** See `Announcement`. */
  view = 0
  readonly #roster: Roster
  readonly #random: Random
  #agreedSinceMs = Infinity

  constructor(roster: Roster, random: Random) {
    this.#roster = roster
    this.#random = random
  }

  /** Chooses an ensemble, which may be the one that the peer has entered already, or begins one. */
  choose(own: Announcement, nowMs: number): Choice {
    const [viewBefore, agreedSinceMs] = [this.view, this.#agreedSinceMs]
    this.view = 0
    this.#agreedSinceMs = Infinity
    const { heard } = this.#roster
    const best = bestEnsembles(own, heard)
    const [first] = best
    if (best.includes(own.ensembleId)) return { type: 'join', ensembleId: own.ensembleId }
    if (first !== undefined && best.length === 1) return { type: 'join', ensembleId: first }
    if (first !== undefined) {
      const remedy = 'stop the replicas of all but one, and empty their directories'
      const reason = `the ensembles ${best.join(' and ')} answer under one name: ${remedy}`
      return { type: 'wait', reason }
    }
    const answers = survey(this.#roster, nowMs)
    if (typeof answers !== 'string') this.view = viewOf(answers)
    const reason = bootstrapObstacle(own, answers, heard)
    if (reason !== null || typeof answers === 'string')
      return { type: 'wait', reason: reason ?? '' }
    this.#agreedSinceMs = this.view === viewBefore ? Math.min(agreedSinceMs, nowMs) : nowMs
    if (nowMs - this.#agreedSinceMs < agreementMs || answers[0]?.boot !== own.boot) {
      return { type: 'wait', reason: `bootstrap: ${String(answers.length)} replicas agree` }
    }
    const members = foundersAmong(answers, own.founderCount)
    const founding = { version: 1, members, cause: 'bootstrap', supersedes: [] }
    return { type: 'found', configuration: { ensembleId: this.#random.identifier(), ...founding } }
  }
}
