/**
 * Moves the leadership away from a peer that alone has lost the archive, so that the uploads continue.
 *
 * Invariant B14: a leader whose requests keep failing hands over only to a voter that has just written a probe, and not
 * without end. Each hand-over uses up one of the epochs that a takeover skips (B4).
 */
import type { PeerId } from '../../ids.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import type { HeadAccess } from './head-access.ts'
import { firstEpochAfter, ownerOf } from './own-data.ts'
import { maxReliefEpochs, pollMs, reliefMs, renewMs } from './timing.ts'

interface ReliefParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly access: HeadAccess
}

export class Relief {
  readonly #parts: ReliefParts
  #failingSinceMs = Infinity
  #askedMs = -Infinity
  #handedOverMs = -Infinity

  constructor(parts: ReliefParts) {
    this.#parts = parts
  }

  /** The archive works for this leader, or its tenure begins. */
  reset(): void {
    this.#failingSinceMs = Infinity
    this.#askedMs = -Infinity
  }

  /** A request of this leader has failed. One that is only slow does not count. `isPaused` is true if its ensemble waits for the head. */
  onFailure(isPaused: boolean): void {
    const { state, zab } = this.#parts
    const { nowMs } = state
    this.#failingSinceMs = Math.min(this.#failingSinceMs, nowMs)
    const afterMs = isPaused ? pollMs : reliefMs.afterMs
    if (nowMs < Math.max(this.#failingSinceMs, this.#askedMs) + afterMs) return
    if (nowMs < this.#handedOverMs + reliefMs.everyMs) return
    this.#askedMs = nowMs
    for (const id of zab.syncedLearners) {
      if (state.voters.includes(id)) state.send(id, { type: 'relief-request' })
    }
  }

  onRequest(): void {
    this.#parts.access.read('probe', 0, { onAnswer: () => this.#onProbed() })
  }

  #onProbed(): void {
    const { state, zab, access } = this.#parts
    const head = access.reading?.head
    if (!head || ![ownerOf(head), head.claimant].includes(state.ensembleId)) return
    const fromEpoch = ownerOf(head) === state.ensembleId ? head.epoch : firstEpochAfter(head)
    if (state.currentEpoch - fromEpoch < maxReliefEpochs)
      state.send(zab.followed, { type: 'relief-offer' })
  }

  onOffer(from: PeerId): void {
    const { state, zab } = this.#parts
    if (state.nowMs - this.#askedMs > renewMs || zab.servedLearners === null) return
    if (!state.voters.includes(from) || !zab.syncedLearners.includes(from)) return
    this.#handedOverMs = state.nowMs
    zab.handOver(from)
  }
}
