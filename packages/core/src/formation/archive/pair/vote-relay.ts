/**
 * Fetches the casting vote for a voter that cannot use the archive, such as one whose password has expired. That voter announces
 * the vote that it wants. A replica without a vote, usually the replacement of the lost one, swaps it into the head, and announces
 * what the head then has. casting-vote.ts has the voter's side.
 *
 * Invariant U19: the relay swaps a vote only into the head that the voter has named, and only if it is free there (U12).
 */
import type { CastingVote } from '../../../ensemble/pair.ts'
import type { Announcement, RelayedVote } from '../../../step/announcement.ts'
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import { freshRequestMs } from '../../support/timing.ts'
import { isAhead, reachOf } from '../head/reach.ts'
import { isFree } from './casting-vote.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { headIdOf, ownPairingIn } from './head-identity.ts'
import { assertOneHolder } from '../support/invariants.ts'

interface RelayParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly access: HeadAccess
}

export class VoteRelay {
  readonly #parts: RelayParts
  #wish: {
    readonly vote: CastingVote
    readonly voter: Announcement
    readonly atMs: number
  } | null = null

  constructor(parts: RelayParts) {
    this.#parts = parts
  }

  /** What the head has, if it gives the vote to the voter that asks. */
  get relayed(): RelayedVote | undefined {
    const head = this.#parts.access.reading?.head
    const vote = head?.pairing?.vote
    const isFor = vote !== undefined && vote.directoryId === this.#wish?.vote.directoryId
    return head && isFor ? { vote, ...reachOf(head) } : undefined
  }

  onHeard(voter: Announcement): void {
    const vote = voter.ownership?.wantedVote
    if (vote !== undefined) this.#wish = { vote, voter, atMs: this.#parts.state.nowMs }
    else if (voter.directoryId === this.#wish?.vote.directoryId) this.#wish = null
  }

  /** A peer without a leader watches the head anyway, so this makes no read. */
  step(): void {
    if (this.#wish === null) return
    const { state, options, access } = this.#parts
    const { vote, voter, atMs } = this.#wish
    if (state.isVoter || state.nowMs - atMs > freshRequestMs) {
      this.#wish = null
      return
    }
    const head = access.reading?.head
    const pairing = head && ownPairingIn(head, voter.ensembleId)
    if (!head || !pairing || headIdOf(pairing, options.origin) !== vote.headId) return
    if (isAhead(reachOf(head), voter) || !isFree(pairing.vote, vote)) return
    assertOneHolder(head, vote)
    access.write({ ...head, pairing: { ...pairing, vote } })
  }
}
