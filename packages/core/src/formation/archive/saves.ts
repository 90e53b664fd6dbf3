/**
 * A peer's wait until the archive has its writes: for durable calls, and before its process exits. The peer asks each
 * leader until one answers. save-requests.ts has the leader's side.
 *
 * Invariant B12: a write counts as saved only if a head that its ensemble owns names it. Every claim swaps that same
 * head, so no clock is involved.
 */
import type { PeerId } from '../../ids.ts'
import type { Replica } from '../../state/replica.ts'
import type { ArchiveOptions, Head, SaveEvent } from '../../step/archive.ts'
import { saveProtocolVersion } from '../../step/messages.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import { samePageEnd, type Zxid } from '../../zxid.ts'
import { leaderlessMs } from '../support/timing.ts'
import type { HeadAccess } from './head-access.ts'
import { assertSaved } from './invariants.ts'
import type { MarkerAccess } from './marker-access.ts'
import { ownerOf, savedUpToIn } from './own-data.ts'
import { describeBlocker } from './reasons.ts'
import type { SaveReply, SaveRequest } from './save-requests.ts'
import { headGapMs, rewarnMs } from './timing.ts'

interface SaveParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly marker: MarkerAccess
  readonly replica: () => Replica
  /** The version of the protocol on the last link to each peer. */
  readonly versions: ReadonlyMap<PeerId, number>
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
  #nextReadMs = -Infinity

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

  #onHeadRead(): void {
    const { state, zab, access, marker, options } = this.#parts
    if (!this.isWaiting || !this.#isOlder(zab.followed)) return
    const { reading, failure } = access
    this.#failure =
      failure === undefined
        ? `the leader runs an older version, which uploads to ${options.label} every 10 s if it has the option backup`
        : describeBlocker({ type: 'failing', failure }, options.label)
    if (reading === undefined) return
    if (reading.head === null) {
      // Listed members announce nothing, but this service has never used an archive.
      if (!reading.hasChains && marker.applied === null) this.onRefusal()
      return
    }
    const upTo = this.#savedUpToBy(reading.head)
    if (upTo > this.savedUpTo) assertSaved(upTo, reading, state.ensembleId)
    this.#confirm(upTo)
  }

  /** `leaderWithoutArchive` is the leader, if discovery has shown that it has no archive. */
  step(leaderWithoutArchive: PeerId | undefined): void {
    const { state, zab } = this.#parts
    const leader = zab.followed
    if (leader !== 0 || zab.servedLearners !== null) this.#syncedMs = state.nowMs
    if (leader === 0) this.#sent = null
    else if (this.#isOlder(leader)) this.#maybeReadHead(leader === leaderWithoutArchive)
    else this.#maybeAsk(leader)
    if (this.#exitUpTo !== null) this.#maybeGiveUpExit(leader)
  }

  /** Returns true if the peer knows no `save-request`. */
  #isOlder(peer: PeerId): boolean {
    return (this.#parts.versions.get(peer) ?? Infinity) < saveProtocolVersion
  }

  /** Ends an exit for which no leader's release will come. */
  #maybeGiveUpExit(leader: PeerId): void {
    if (this.#isOlder(leader) || this.#syncedMs === -Infinity) this.#finishExit()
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

  /** An older leader would not answer, so this peer reads the head until a regular upload is there. */
  #maybeReadHead(isLeaderWithoutArchive: boolean): void {
    const { state, access } = this.#parts
    if (!this.isWaiting) return
    if (isLeaderWithoutArchive) return this.onRefusal()
    if (access.isBusy || state.nowMs < this.#nextReadMs) return
    this.#nextReadMs = state.nowMs + headGapMs
    access.read('read', 0, { onAnswer: () => this.#onHeadRead() })
  }

  #savedUpToBy(head: Head): number {
    const { ensembleId, currentEpoch, history } = this.#parts.state
    if (head.chain === null || ownerOf(head) !== ensembleId || head.epoch !== currentEpoch) return 0
    // An older copy of the disks can reach the same zxids with other writes.
    const { end } = head.chain
    const own = history.find(end.last)
    const isOwnHistory = own === undefined ? end.last < history.start.last : samePageEnd(own, end)
    return isOwnHistory ? savedUpToIn(head) : 0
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
