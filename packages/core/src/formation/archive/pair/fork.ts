/**
 * Notices that this leader's ensemble runs twice. That happens if somebody restores an earlier version of the head, which then
 * gives the casting vote of one pair a second time. The logs differ from then on, so Zab cannot merge them.
 *
 * Invariant U14: a leader does not replace the head of another leader of its epoch (tenure.ts). If it keeps its quorum while
 * that other leader renews the head, it sets its files aside, and joins with a new directory.
 */
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { ownerOf, profileOf } from '../head/own-data.ts'
import type { Tenure } from '../ownership/tenure.ts'

interface ForkParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly access: HeadAccess
}

export class Fork {
  readonly #parts: ForkParts
  /** The first head of the other leader that this one has read, and the first round after a later one. */
  #seen: { readonly epoch: number; readonly counter: number; round?: number } | null = null

  constructor(parts: ForkParts) {
    this.#parts = parts
  }

  /** A leader that was merely deposed completes no round. */
  get isProven(): boolean {
    const { state, zab } = this.#parts
    const { round } = this.#seen ?? {}
    if (round === undefined || zab.servedLearners === null) return false
    const echoed = [...zab.servedLearners.values()].filter((one) => one.round >= round)
    return state.quorum.includes([state.id, ...echoed.map(({ peer }) => peer)])
  }

  step(tenure: Tenure | null): void {
    const { state, zab, access } = this.#parts
    const head = access.reading?.head
    if (tenure?.isDisplaced !== true || tenure.epoch !== this.#seen?.epoch) this.#seen = null
    if (tenure?.isDisplaced !== true || !head) return
    const own = state.options.formation?.directoryId
    const isRivals = ownerOf(head) === state.ensembleId && (profileOf(head)?.leader ?? own) !== own
    if (!isRivals || head.claimant !== 0 || head.isClosed) this.#seen = null
    else if (this.#seen === null) this.#seen = { epoch: tenure.epoch, counter: head.counter }
    else if (head.counter !== this.#seen.counter) this.#seen.round ??= zab.nextRound()
  }
}
