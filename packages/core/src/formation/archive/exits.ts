/**
 * Remembers which peers have announced their exit, also after their links have ended. Such a process usually restarts on its
 * directory, so membership/policy.ts waits longer for it than for one that has just fallen silent.
 */
import type { PeerId } from '../../ids.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import { leaderlessMs } from '../support/timing.ts'
import type { SaveRequest } from './save-requests.ts'

interface ExitParts {
  readonly state: ZabState
  readonly zab: Zab
}

export class Exits {
  readonly #parts: ExitParts
  /** Until when each peer counts as one that has exited. */
  readonly #untilMs = new Map<PeerId, number>()
  #hasTold = false

  constructor(parts: ExitParts) {
    this.#parts = parts
  }

  has(peer: PeerId): boolean {
    return this.#parts.state.nowMs < (this.#untilMs.get(peer) ?? -Infinity)
  }

  onRequest(from: PeerId, { isExiting }: SaveRequest): void {
    if (isExiting) this.#untilMs.set(from, Infinity)
    else this.#untilMs.delete(from)
  }

  /** The peer has restarted, and needs a moment to follow. */
  onLinkUp(peer: PeerId): void {
    if (this.#untilMs.get(peer) === Infinity)
      this.#untilMs.set(peer, this.#parts.state.nowMs + leaderlessMs)
  }

  /** A leader has nobody to ask for a save, so it sends its own request to the learners, one of which will lead. */
  step(own: SaveRequest): void {
    const { state, zab } = this.#parts
    if (own.isExiting === this.#hasTold) return
    this.#hasTold = own.isExiting
    for (const id of zab.syncedLearners) state.send(id, { type: 'save-request', ...own })
  }
}
