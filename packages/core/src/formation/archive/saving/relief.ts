/**
 * Moves the leadership away from a peer that alone has lost the archive, so that the saves continue.
 *
 * Invariant B14: a leader whose requests keep failing hands over only to a voter that has just written a probe, and not
 * without end. Each hand-over uses up one of the epochs that a takeover skips (B4).
 */
import type { PeerId } from '../../../ids.ts'
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { HeadAccess } from '../head/head-access.ts'
import type { MarkerAccess } from '../head/marker-access.ts'
import { firstEpochAfter, ownerOf } from '../head/own-data.ts'
import { isLeftBehind } from '../head/move.ts'
import { maxReliefEpochs, pollMs, reliefMs, renewMs, urgentReliefMs } from '../support/timing.ts'

interface ReliefParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly marker: MarkerAccess
}

export class Relief {
  readonly #parts: ReliefParts
  #failingSinceMs = Infinity
  #askedMs = -Infinity
  #handedOverMs = -Infinity
  #hasStoodAside = false

  constructor(parts: ReliefParts) {
    this.#parts = parts
  }

  /** The archive works for this leader, or its tenure begins. */
  reset(isWorking: boolean): void {
    this.#failingSinceMs = Infinity
    this.#askedMs = -Infinity
    this.#hasStoodAside &&= !isWorking
  }

  /**
   * A request that this leader has sent at `sentMs` has failed. One that is only slow does not count. `isPaused` is true if its
   * ensemble waits for the head.
   */
  onFailure(sentMs: number, isPaused: boolean): void {
    const { state, zab, options } = this.#parts
    const { nowMs } = state
    const { afterMs, everyMs } = options.replacesData ? urgentReliefMs : reliefMs
    this.#failingSinceMs = Math.min(this.#failingSinceMs, sentMs)
    if (nowMs < Math.max(this.#failingSinceMs, this.#askedMs) + (isPaused ? pollMs : afterMs))
      return
    if (zab.status.phase !== 'broadcast') return this.#maybeStandAside()
    if (nowMs < this.#handedOverMs + everyMs) return
    this.#askedMs = nowMs
    for (const id of zab.syncedLearners) {
      if (state.voters.includes(id)) state.send(id, { type: 'relief-request' })
    }
  }

  /** A leader that cannot save its history has no follower to ask. So each voter lets the others try, once in an outage. */
  #maybeStandAside(): void {
    if (this.#hasStoodAside) return
    this.#hasStoodAside = true
    this.#parts.zab.handOver()
  }

  onRequest(): void {
    this.#parts.access.read('probe', 0, { onAnswer: () => this.#onProbed() })
  }

  #onProbed(): void {
    const { state, zab, options, access, marker } = this.#parts
    const head = access.reading?.head
    if (!head || ![ownerOf(head), head.claimant].includes(state.ensembleId)) return
    if (isLeftBehind(head, marker.applied)) return
    const fromEpoch = ownerOf(head) === state.ensembleId ? head.epoch : firstEpochAfter(head)
    // An epoch that no head names gives out no token if commits wait for the archive.
    if (options.replacesData || state.currentEpoch - fromEpoch < maxReliefEpochs)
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
