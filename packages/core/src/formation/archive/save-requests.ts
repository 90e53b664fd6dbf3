/**
 * The requests for a save that a leader has got, its own among them, and their answers. saves.ts has the asking side.
 *
 * Invariant B13: a peer that exits is released once its writes are saved, and the quorum no longer needs its vote. If
 * all exit, the leader pauses, and releases them once its whole log is saved. It gives a final head a moment too (U15).
 */
import type { PeerId } from '../../ids.ts'
import { maxFailureLength, type SaveMessage } from '../../step/messages.ts'
import type { Learner } from '../../zab/learner.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import type { Zxid } from '../../zxid.ts'
import type { MarkerAccess } from './marker-access.ts'
import { exitHoldMs, exitLingerMs } from './timing.ts'

export type SaveRequest = Omit<Extract<SaveMessage, { type: 'save-request' }>, 'type'>
export type SaveReply = Omit<Extract<SaveMessage, { type: 'save-reply' }>, 'type'>

/** How far the leader has come. */
export interface SaveProgress {
  readonly savedUpTo: Zxid
  readonly failure: string | undefined
  /** False if the head is closed or not this leader's, so that an exit has no upload to wait for. */
  readonly mayUpload: boolean
  /** True while the leader is about to make the head final. */
  readonly awaitsFinalHead: boolean
}

interface Asked {
  request: SaveRequest
  /** A request ends with its link. The leader's own has no learner. */
  readonly learner: Readonly<Learner> | undefined
  reply?: SaveReply
}

interface RequestParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly marker: MarkerAccess
  /** The leader's own side. */
  readonly saves: { readonly hasStandby: boolean }
}

export class SaveRequests {
  readonly #state: ZabState
  readonly #zab: Zab
  readonly #marker: MarkerAccess
  readonly #own: RequestParts['saves']
  /** At most one for each member. */
  readonly #open = new Map<PeerId, Asked>()
  #exitsSinceMs = Infinity

  constructor({ state, zab, marker, saves }: RequestParts) {
    this.#state = state
    this.#zab = zab
    this.#marker = marker
    this.#own = saves
  }

  get isEmpty(): boolean {
    return this.#open.size === 0
  }

  /** The highest zxid that a peer waits for. */
  get upTo(): number {
    if (!this.areAllExiting)
      return Math.max(0, ...Array.from(this.#open.values(), ({ request }) => request.upTo))
    const { last } = this.#state.history.end
    // A final marker is not worth an upload.
    return this.#marker.zxid === last && this.#marker.applied?.isFinal === true ? last - 1 : last
  }

  /** The highest zxid that an exiting peer waits for. */
  get exitUpTo(): number {
    if (this.areAllExiting) return this.upTo
    const exiting = [...this.#open.values()].filter(({ request }) => request.isExiting)
    return Math.max(0, ...exiting.map(({ request }) => request.upTo))
  }

  get areAllExiting(): boolean {
    return (
      this.isExiting(this.#state.id) && this.#zab.syncedLearners.every((id) => this.isExiting(id))
    )
  }

  /** Writes after the last upload would be lost, unless a standby keeps them. Its calls must not time out before it takes over. */
  get holdsWrites(): boolean {
    if (!this.areAllExiting) return false
    const isReleased = this.#open.get(this.#state.id)?.reply?.mayExit === true
    return !this.#own.hasStandby || isReleased || this.#isExitYoung
  }

  /** True while the leader exits, and should not hand over its vote yet. */
  get lingers(): boolean {
    const own = this.#open.get(this.#state.id)
    if (own?.request.isExiting !== true) return false
    const isSaved = (own.reply?.upTo ?? 0) >= own.request.upTo
    return this.#state.nowMs < this.#exitsSinceMs + exitLingerMs[isSaved ? 'saved' : 'unsaved']
  }

  isExiting(id: PeerId): boolean {
    return this.#open.get(id)?.request.isExiting === true
  }

  add(from: PeerId, request: SaveRequest): void {
    const learner = this.#zab.servedLearners?.get(from)
    const isOwn = from === this.#state.id
    if (!isOwn && learner?.stage !== 'synced') return
    if (isOwn && !this.isExiting(from)) this.#exitsSinceMs = this.#state.nowMs
    const earlier = this.#open.get(from)
    if (earlier !== undefined && earlier.learner === learner) earlier.request = request
    else this.#open.set(from, { request, learner })
  }

  /** Answers each peer whose answer has changed, and forgets the requests that are fulfilled. */
  answer(progress: SaveProgress, onOwn: (reply: SaveReply) => void): void {
    const upTo = progress.savedUpTo
    const failure = progress.failure?.slice(0, maxFailureLength) ?? null
    for (const [id, asked] of this.#open) {
      const { request, learner, reply: before } = asked
      const isGone = learner !== this.#zab.servedLearners?.get(id)
      if (isGone || (upTo >= request.upTo && !request.isExiting)) this.#open.delete(id)
      if (isGone) continue
      const mayExit = request.isExiting && this.#mayExit(id, request, progress)
      if (before?.upTo === upTo && before.failure === failure && before.mayExit === mayExit)
        continue
      asked.reply = { upTo, failure, mayExit }
      if (learner === undefined) onOwn(asked.reply)
      else this.#state.send(id, { type: 'save-reply', ...asked.reply })
    }
  }

  get #isExitYoung(): boolean {
    return this.#state.nowMs < this.#exitsSinceMs + exitHoldMs
  }

  #mayExit(id: PeerId, { upTo }: SaveRequest, progress: SaveProgress): boolean {
    const { savedUpTo, mayUpload, awaitsFinalHead } = progress
    if (this.areAllExiting)
      return !mayUpload || (savedUpTo >= this.upTo && !(awaitsFinalHead && this.#isExitYoung))
    return (!mayUpload || savedUpTo >= upTo) && !this.#needsVoteOf(id)
  }

  /** Returns true until membership/policy.ts has moved a vote that the quorum needs, and no election can need it (F5). */
  #needsVoteOf(id: PeerId): boolean {
    const state = this.#state
    if (state.options.formation?.shrink !== true || !state.isBound) return false
    if (state.machine.isReconfiguring || !state.isConfigurationDurable) return true
    const synced = [state.id, ...this.#zab.syncedLearners]
    const staying = state.members
      .filter((one) => synced.includes(one.id) && one.hasLeft !== true && !this.isExiting(one.id))
      .map((one) => one.id)
    return state.voters.includes(id) && !state.quorum.includes(staying)
  }
}
