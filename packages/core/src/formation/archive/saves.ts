/**
 * A peer's wait until the archive has its writes: for durable calls, and before its process exits. The peer asks each
 * leader until one answers. save-requests.ts has the leader's side.
 *
 * Invariant B12: a write counts as saved only if a head that its ensemble owns names it. Every claim swaps that same
 * head, so no clock is involved.
 */
import type { PeerId } from '../../ids.ts'
import type { Replica } from '../../state/replica.ts'
import type { ArchiveOptions, SaveEvent } from '../../step/archive.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import type { Zxid } from '../../zxid.ts'
import { leaderlessMs } from '../support/timing.ts'
import type { SaveReply, SaveRequest } from './save-requests.ts'
import { rewarnMs } from './timing.ts'

interface SaveParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly replica: () => Replica
}

export class Saves {
  savedUpTo = 0 as Zxid
  /** What this peer asks of its leader, which may be itself. Each change makes a new object. */
  request: SaveRequest = { upTo: 0 as Zxid, isExiting: false }
  /** True if another process will take this peer over after its exit. */
  hasStandby = false
  readonly #parts: SaveParts
  /** The last request that the current leader has got. */
  #sent: SaveRequest | null = null
  #failure: string | undefined
  /** While the process waits for `finish-exit`: the last zxid that it had applied. */
  #exitUpTo: Zxid | null = null
  #warnedMs = -Infinity
  #syncedMs = -Infinity

  constructor(parts: SaveParts) {
    this.#parts = parts
  }

  get isWaiting(): boolean {
    return this.request.upTo > this.savedUpTo
  }

  /** Why the wait does not end, if that is known. */
  get failure(): string | undefined {
    return this.isWaiting ? this.#failure : undefined
  }

  handle(event: SaveEvent): void {
    const { upTo, isExiting } = this.request
    switch (event.type) {
      case 'save-requested':
        if (event.upTo > upTo) this.request = { upTo: event.upTo, isExiting }
        return
      case 'exit-requested':
        this.hasStandby = event.hasStandby
        this.#exitUpTo = this.#parts.replica().lastApplied
        this.request = { upTo: this.#exitUpTo, isExiting: true }
        return
      case 'exit-cancelled':
        this.#exitUpTo = null
        this.request = { upTo, isExiting: false }
    }
  }

  onReply({ upTo, failure, mayExit }: SaveReply): void {
    this.#failure = failure ?? undefined
    this.#confirm(upTo)
    if (mayExit) this.#finishExit(this.#failure)
  }

  /** The leader has no archive. A rollout that adds one must finish, so nothing waits. */
  onRefusal(): void {
    const { state, options } = this.#parts
    this.#confirm(this.request.upTo)
    this.#finishExit()
    if (state.nowMs < this.#warnedMs + rewarnMs) return
    this.#warnedMs = state.nowMs
    const message = `the leader lacks the option backup, so nothing is uploaded to ${options.label}, and durable work does not wait. That is normal during a rollout that adds the option. Otherwise give it to every replica`
    state.outbox.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  step(): void {
    const { state, zab } = this.#parts
    const leader = zab.followed
    if (leader !== 0 || zab.servedLearners !== null) this.#syncedMs = state.nowMs
    if (leader === 0) this.#sent = null
    else this.#maybeAsk(leader)
    if (this.#exitUpTo !== null) this.#maybeGiveUpExit()
  }

  /** Ends an exit for which no leader's release will come. */
  #maybeGiveUpExit(): void {
    if (this.#syncedMs === -Infinity) this.#finishExit()
    else if (this.#parts.state.nowMs - this.#syncedMs > leaderlessMs)
      this.#finishExit('the ensemble has no leader')
  }

  #maybeAsk(leader: PeerId): void {
    const { request } = this
    const matters = this.isWaiting || request.isExiting || this.#sent?.isExiting === true
    if (request === this.#sent || !matters) return
    this.#sent = request
    this.#parts.state.send(leader, { type: 'save-request', ...request })
  }

  #confirm(upTo: number): void {
    if (upTo <= this.savedUpTo) return
    this.savedUpTo = upTo as Zxid
    this.#parts.state.outbox.add({ type: 'saved', upTo: this.savedUpTo })
  }

  #finishExit(whyUnsaved?: string): void {
    if (this.#exitUpTo === null) return
    const failure = this.savedUpTo < this.#exitUpTo ? whyUnsaved : undefined
    this.#parts.state.outbox.add({ type: 'finish-exit', failure })
    this.#exitUpTo = null
  }
}
