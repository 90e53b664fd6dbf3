/**
 * What a peer that waits has observed of the head: how long it has not changed, whether its owner was alive, and the
 * peer's own claim. That outlasts restarts, which a liveness probe may cause more often than one hold takes.
 *
 * Only the time between two successive reads of one run counts, so no wall clock is involved.
 *
 * Invariants: B3 the time of the hold is that of one version of the head, without an outage; B9 restarts cause no
 * endless wait; U9 a restart or a single failure only pauses the hold.
 */
import type { EnsembleId } from '../../../ids.ts'
import type { Head, HeadReading, WatchRecord } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import { ownerOf } from './own-data.ts'
import { maxPollGapMs, outageMs } from '../support/timing.ts'
import type { WatchFile } from './watch-file.ts'

const blank: WatchRecord = {
  service: 0,
  version: '',
  unchangedMs: 0,
  claimant: 0,
  liveOwner: 0,
  ownerSilentMs: 0,
}

export class HeadWatch {
  /** The last head that this run has seen, even if a request has failed since. `null` if it was missing. */
  head: Head | null | undefined
  /** When a read has last shown that another peer has written the head. */
  changedMs = -Infinity
  /** Since when every read of this run has found no head, without a failure. */
  #missingSinceMs = Infinity
  readonly #state: ZabState
  readonly #file: WatchFile
  #record: WatchRecord
  /** The end of the time that is counted; `null` unless the last request was a read that counts. */
  #countedUpToMs: number | null = null
  #failingSinceMs = Infinity

  constructor(state: ZabState, stored: WatchRecord | undefined, file: WatchFile) {
    this.#state = state
    this.#record = stored ?? blank
    this.#file = file
  }

  get record(): WatchRecord {
    return this.#record
  }

  /** True if this peer has seen the current owner write the head. */
  get hasSeenOwnerAlive(): boolean {
    const { liveOwner } = this.#record
    return liveOwner !== 0 && this.head?.lineage.at(-1) === liveOwner
  }

  get missingMs(): number {
    return Math.max(0, this.#state.nowMs - this.#missingSinceMs)
  }

  get holdsClaim(): boolean {
    const { claimant } = this.#record
    return claimant !== 0 && this.head?.claimant === claimant
  }

  /** Forgets everything, because the peer follows a leader. */
  clear(): void {
    this.head = undefined
    this.#missingSinceMs = Infinity
    this.#countedUpToMs = null
    this.#failingSinceMs = Infinity
    this.#note(blank)
    this.#file.deleteHold()
  }

  /** Forgets how long the head has not changed, after an outage or a sign that the owner lives. */
  restartHold(): void {
    this.#missingSinceMs = Infinity
    this.#countedUpToMs = null
    this.#note({ ...this.#record, unchangedMs: 0, failedAfterMs: undefined })
  }

  /** Forgets that and the own claim. The stored hold is deleted durably. */
  discardHold(): void {
    this.restartHold()
    if (this.#record.claimant !== 0) this.#note({ ...this.#record, claimant: 0 })
    this.#file.deleteHold()
  }

  /** A failure pauses the hold. An outage resets it, because the owner could not renew the head either. */
  onFailed(sentMs: number): void {
    this.#missingSinceMs = Infinity
    this.#failingSinceMs = Math.min(this.#failingSinceMs, sentMs)
    if (this.#state.nowMs - this.#failingSinceMs >= outageMs) return this.restartHold()
    this.#countedUpToMs = null
    this.#note({ ...this.#record, failedAfterMs: this.#record.unchangedMs })
  }

  onWritten({ head }: HeadReading): void {
    this.head = head
    this.#countedUpToMs = null
    this.#failingSinceMs = Infinity
    if (head === null || head.claimant === 0) return this.#note(blank)
    this.#note({ ...this.#record, service: head.service, unchangedMs: 0, claimant: head.claimant })
  }

  onRead(reading: HeadReading, counts: boolean, sentMs: number): void {
    this.#failingSinceMs = Infinity
    const { nowMs } = this.#state
    if (reading.head === null) {
      const sinceMs = this.head === null ? Math.min(this.#missingSinceMs, nowMs) : nowMs
      this.clear()
      this.head = null
      this.#missingSinceMs = sinceMs
      return
    }
    const { head, version } = reading
    const before = this.#record.service === head.service ? this.#record : blank
    const isSame = before.version === version
    const gapMs = counts && this.#countedUpToMs !== null ? sentMs - this.#countedUpToMs : null
    const wasPaused = gapMs !== null && gapMs >= maxPollGapMs
    const isCounting = gapMs !== null && isSame && !wasPaused
    const watchedMs = isCounting ? gapMs : 0
    if (gapMs !== null && !isSame) this.changedMs = nowMs
    this.#note({
      service: head.service,
      version,
      unchangedMs: isSame && !wasPaused ? before.unchangedMs + watchedMs : 0,
      failedAfterMs: isSame && !wasPaused ? before.failedAfterMs : undefined,
      claimant: before.claimant,
      liveOwner: this.#liveOwnerIn(head, before.liveOwner),
      ownerSilentMs: isSame || head.claimant !== 0 ? before.ownerSilentMs + watchedMs : 0,
    })
    this.head = head
    // A version is certain only from the answer of its first read to the request of its last one.
    this.#countedUpToMs = isCounting ? sentMs : counts ? nowMs : null
    if (reading.withheld?.isServed === true) this.restartHold()
  }

  /** Compares only the heads of one run: a change during a stop may be long ago. */
  #liveOwnerIn(head: Head, known: EnsembleId): EnsembleId {
    const before = this.head
    if (before === undefined || before?.counter === head.counter) return known
    if (before === null) return ownerOf(head)
    // The command that completes a move writes the owner's head.
    if (before.copiedFrom !== undefined || before.movedTo !== undefined) return known
    // A rewind puts an operator in the owner's place, and is no sign of life.
    if (before.generation !== head.generation) return this.hasSeenOwnerAlive ? ownerOf(head) : known
    const isOnlyClaimed =
      head.claimant !== 0 && head.epoch === before.epoch && head.isClosed === before.isClosed
    return isOnlyClaimed ? known : ownerOf(head)
  }

  #note(record: WatchRecord): void {
    const matters = isWorthKeeping(record) || isWorthKeeping(this.#record)
    this.#record = record
    if (matters) this.#file.write(record)
  }
}

function isWorthKeeping({ unchangedMs, claimant, liveOwner }: WatchRecord): boolean {
  return unchangedMs > 0 || claimant !== 0 || liveOwner !== 0
}
