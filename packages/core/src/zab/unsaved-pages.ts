/**
 * The pages of a leader that wait for the shared storage. formation/archive saves them.
 *
 * Invariant B15: no session sees a page that is not saved. Such a page is committed only after every peer that will apply it
 * has been told to end its sessions.
 */
import type { PeerId } from '../ids.ts'
import { markerPath } from '../state/archive-marker.ts'
import type { Page } from '../state/page.ts'
import type { Txn } from '../state/txn.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import type { ZabState } from './state.ts'

export class UnsavedPages {
  /** The end of what a quorum has. Only that is saved, so every later leader has whatever the storage has (B16). */
  quorumUpTo = zeroZxid
  /** True while the storage fails, so that a hand-over need not wait for it. */
  isStalled = false
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<PeerId, unknown>
  /** Oldest first. */
  #waiting: { readonly after: Zxid; readonly last: Zxid }[] = []
  #savedUpTo = zeroZxid
  /** The end of the pages that were, or may have been, committed without a save. */
  #abandonedUpTo: Zxid

  /** Call this once a quorum has the leader's history. */
  constructor(state: ZabState, learners: ReadonlyMap<PeerId, unknown>) {
    const { history, lastCommitted, options } = state
    this.#state = state
    this.#learners = learners
    this.quorumUpTo = this.#abandonedUpTo = history.end.last
    const isVisible = (page: Page): boolean => options.codec.decode(page).some(isSeenBySessions)
    if (state.hasUnsavedCommits || history.pagesAfter(lastCommitted)?.some(isVisible) === true)
      this.#waiting.push({ after: lastCommitted, last: history.end.last })
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  get savedUpTo(): Zxid {
    return this.#savedUpTo
  }

  /** How far the leader may commit. */
  get limit(): number {
    return this.#waiting[0]?.after ?? Infinity
  }

  onProposed({ previousLast, last }: Page, txns: readonly Txn[]): void {
    if (txns.some(isSeenBySessions)) this.#waiting.push({ after: previousLast, last })
  }

  onSaved(upTo: Zxid): void {
    if (upTo <= this.#savedUpTo) return
    this.#savedUpTo = upTo
    while ((this.#waiting[0]?.last ?? Infinity) <= upTo) this.#waiting.shift()
    const state = this.#state
    if (!state.hasUnsavedCommits || upTo < this.#abandonedUpTo) return
    state.hasUnsavedCommits = false
    for (const peer of this.#learners.keys()) state.send(peer, { type: 'saved-commits' })
  }

  /** Lets the waiting pages commit without a save, at the price of all sessions. Nothing behind them could commit otherwise. */
  abandon(): void {
    if (this.isEmpty) return
    this.#waiting = []
    this.#abandonedUpTo = this.#state.history.end.last
    this.#state.onUnsavedCommits()
    for (const peer of this.#learners.keys()) warnOfUnsavedCommits(this.#state, peer)
  }
}

/** Call this before a learner gets a commit or a snapshot. */
export function warnOfUnsavedCommits(state: ZabState, peer: PeerId): void {
  if (state.hasUnsavedCommits) state.send(peer, { type: 'unsaved-commits' })
}

/** A leader that may not serve must still commit configurations and the marker. */
function isSeenBySessions(txn: Txn): boolean {
  return (
    txn.type !== 'configure' && !('path' in txn && txn.path === markerPath && txn.session === 0)
  )
}
