/**
 * Decides when a peer warns of a pause, of its end, of a missing voter, and of a lost failover. outage-warnings.ts has the texts. A *pause*
 * is a time in which a peer that has served is not ready, applies none of the writes in its log, or knows of an outage of the shared storage.
 *
 * Each event gets one warning, and a short failover only that of its missing voter. The watch has no timer: it samples
 * after the driver's steps. Its delays count only the time in which the peer has run, so a process that was frozen does
 * not blame the others.
 */
import type { Clock } from '@conclave/runtime'
import type { Status } from '../api/peer.ts'
import type { Warn } from '../driver/formation-work.ts'
import {
  missingVotersText,
  pausedText,
  resumedText,
  storageBackText,
  storageLostText,
  voterName,
  type Absence,
  type EndedPause,
} from './outage-warnings.ts'
import { currentOutageOf, storageFailureOf, waitsForStorage } from './storage-wait.ts'
import { noFailoverText } from './voter-findings.ts'
import { waitReasonsOf } from './wait-reasons.ts'

export interface OutageParts {
  readonly clock: Pick<Clock, 'nowMs' | 'wallMs'>
  readonly warn: Warn
  readonly status: () => Status
  /** Returns true if the archive's head shows a rewind that no replica has restored yet. */
  readonly isRewound: () => boolean
  /** The start of a pause of which the peer has warned before its store was replaced. */
  readonly pausedSinceMs: number | undefined
}

const sampleMs = 250
/** A running peer steps at least once a second. */
const maxGapMs = 1_250
/** Longer than a failover, and as long as the default timeout of a call, whose error refers to the log. */
const longPauseMs = 4_000
/** A peer without a leader knows the cause only after the 3 s of an election. The warning waits for a reason that lasts longer. */
const settledCauseMs = 3_500
/** After a pause of this length, a missing voter is reported at once. */
const noticeablePauseMs = 1_000
/**
 * How long a voter may be missing. Another process needs a moment to take over a shared peer. A listed member cannot
 * leave in order, so it gets the time of a restart.
 */
const graceMs = { discovered: 3_000, listed: 60_000 }

/** How long the failover may be gone. That outlasts a restart of a database, and the first backoffs of a replica that stalls. */
const noFailoverMs = 10_000

/** If writes wait for the storage again within `withinMs`, that wait ends only after `calmMs` without trouble. */
const recurrence = { withinMs: 60_000, calmMs: 10_000 }

/** A condition that lasts. `sinceMs` is on the wall clock. */
interface Lasting {
  readonly sinceMs: number
  observedMs: number
  isReported: boolean
}

export class OutageWatch {
  readonly #parts: OutageParts
  #sampledMs = -Infinity
  #last: { readonly status: Status; readonly wallMs: number } | undefined
  #hasServed = false
  /** `isOfStorage` is set once the storage was slow or failing during it. */
  #pause: (Lasting & { isOfStorage?: true }) | undefined
  #cause: { readonly key: string; readonly sinceMs: number } | undefined
  #noFailover: Lasting | undefined
  #lastPause: EndedPause | undefined
  /** A reported wait for the shared storage, and when it was last seen. */
  #storageWait: EndedPause | undefined
  #storageBackMs = -Infinity
  /** Bounded by the number of members. */
  readonly #absences = new Map<number, Lasting & Absence>()

  constructor(parts: OutageParts) {
    this.#parts = parts
    const sinceMs = parts.pausedSinceMs
    if (sinceMs !== undefined) this.#pause = { sinceMs, observedMs: 0, isReported: true }
  }

  /** The start of the current pause, once it is reported. */
  get pausedSinceMs(): number | undefined {
    return this.#pause?.isReported === true ? this.#pause.sinceMs : this.#storageWait?.sinceMs
  }

  /** Call this after each step. `isUrgent` is true if the peer's readiness may have changed. */
  poll(isUrgent: boolean): void {
    const { clock, status: statusOf } = this.#parts
    const nowMs = clock.nowMs()
    if (!isUrgent && nowMs - this.#sampledMs < sampleMs) return
    const passedMs = Math.min(nowMs - this.#sampledMs, maxGapMs)
    this.#sampledMs = nowMs
    for (const one of [this.#pause, this.#noFailover, ...this.#absences.values()])
      if (one) one.observedMs += passedMs
    const [status, wallMs] = [statusOf(), clock.wallMs()]
    this.#noteAbsences(status, wallMs)
    this.#noteFailover(status, wallMs)
    const stalledSinceMs = this.#stalledSinceMs(status)
    if (this.#isStorageWait(status)) this.#onStorageWait(status, wallMs)
    else if (status.ready && stalledSinceMs === undefined) this.#onServing(status, wallMs)
    else if (this.#hasServed) this.#onPaused(status, stalledSinceMs ?? wallMs, wallMs)
    this.#last = { status, wallMs }
  }

  /** Commits that are only slow make no outage, but can still pause the writes for long. */
  #isStorageWait(status: Status): boolean {
    if (!this.#hasServed || !waitsForStorage(status)) return false
    if (currentOutageOf(status) !== undefined) return true
    const isLong = this.#storageWait !== undefined || (this.#pause?.observedMs ?? 0) >= longPauseMs
    return isLong && status.ready
  }

  #onStorageWait(status: Status, wallMs: number): void {
    const beganMs = currentOutageOf(status)?.sinceMs ?? this.#pause?.sinceMs ?? wallMs
    if (this.#storageWait === undefined) {
      const text = storageLostText(storageFailureOf(status) ?? '', beganMs)
      this.#parts.warn('CONCLAVE_BACKUP_FAILED', text)
    }
    this.#storageWait = { sinceMs: this.#storageWait?.sinceMs ?? beganMs, untilMs: wallMs }
    if (this.#pause?.isReported === false) this.#pause = undefined
  }

  /** `isReported` is true if the end of a pause has just been reported. */
  #maybeEndStorageWait(status: Status, wallMs: number, isReported: boolean): void {
    const wait = this.#storageWait
    if (wait === undefined) return
    const recurs = wait.sinceMs - this.#storageBackMs < recurrence.withinMs
    if (!isReported && recurs && wallMs - wait.untilMs < recurrence.calmMs) return
    this.#storageWait = undefined
    this.#storageBackMs = wallMs
    if (!isReported) this.#parts.warn('CONCLAVE_RESUMED', storageBackText(status, wait))
  }

  #noteAbsences(status: Status, wallMs: number): void {
    const missing = status.missingVoters ?? []
    for (const id of this.#absences.keys()) if (!missing.includes(id)) this.#absences.delete(id)
    for (const id of missing) {
      if (this.#absences.has(id)) continue
      // Take the address now, because the voter may be removed before the warning.
      const name = voterName(id, status)
      this.#absences.set(id, { name, sinceMs: wallMs, observedMs: 0, isReported: false })
    }
  }

  /** A pause has its own warning, and does not end this condition. */
  #noteFailover(status: Status, wallMs: number): void {
    const { ready, failoverFailure } = status
    // Without the storage, writes have stopped already.
    if (currentOutageOf(status) !== undefined) return void (this.#noFailover = undefined)
    if (!ready) return
    if (failoverFailure === undefined) return void (this.#noFailover = undefined)
    const lasting = (this.#noFailover ??= { sinceMs: wallMs, observedMs: 0, isReported: false })
    if (lasting.isReported || lasting.observedMs < noFailoverMs) return
    lasting.isReported = true
    this.#parts.warn('CONCLAVE_NO_FAILOVER', noFailoverText(failoverFailure))
  }

  /** Returns the time of the last sample, if the writes that were in flight then have not advanced. */
  #stalledSinceMs({ lastApplied }: Status): number | undefined {
    if (this.#last === undefined) return undefined
    const { status: before, wallMs } = this.#last
    const isStalled = before.lastApplied === lastApplied && before.lastLogged > lastApplied
    return isStalled ? wallMs : undefined
  }

  #onPaused(status: Status, sinceMs: number, wallMs: number): void {
    const observedMs = Math.min(wallMs - sinceMs, maxGapMs)
    const pause = (this.#pause ??= { sinceMs, observedMs, isReported: false })
    if (waitsForStorage(status)) pause.isOfStorage = true
    if (pause.isReported) return
    const { key = '' } = waitReasonsOf(status)[0] ?? {}
    if (key !== this.#cause?.key) this.#cause = { key, sinceMs: wallMs }
    // A failure of the storage soon counts as an outage, which has its own warning.
    const isSettled = wallMs - this.#cause.sinceMs >= settledCauseMs && !waitsForStorage(status)
    if (pause.observedMs < (isSettled ? longPauseMs : 2 * longPauseMs)) return
    pause.isReported = true
    const { warn, isRewound } = this.#parts
    warn('CONCLAVE_PAUSED', pausedText(status, pause.sinceMs, isRewound()))
  }

  #onServing(status: Status, wallMs: number): void {
    const { warn, pausedSinceMs } = this.#parts
    const pause = this.#pause
    this.#pause = undefined
    this.#cause = undefined
    this.#hasServed = true
    if (pause !== undefined) {
      const ended = { sinceMs: pause.sinceMs, untilMs: wallMs }
      const hasSameStore = pause.sinceMs !== pausedSinceMs
      const isFailover = [...this.#absences.values()].some(({ isReported }) => !isReported)
      const isLong = pause.observedMs >= longPauseMs && pause.isOfStorage !== true
      const needsWarning = pause.isReported || (isLong && !isFailover)
      if (needsWarning) warn('CONCLAVE_RESUMED', resumedText(status, ended, hasSameStore))
      this.#lastPause = needsWarning ? undefined : ended
    }
    this.#maybeEndStorageWait(status, wallMs, pause?.isReported === true)
    // After a long pause, the links to the other voters may still be coming up.
    const isUrgent = pause?.isReported === false && pause.observedMs >= noticeablePauseMs
    this.#maybeReportAbsences(status, isUrgent)
  }

  #maybeReportAbsences(status: Status, isUrgent: boolean): void {
    const discoveredMs = isUrgent ? 0 : graceMs.discovered
    const minMs = status.directoryId === undefined ? graceMs.listed : discoveredMs
    const due = [...this.#absences.values()].filter(
      ({ isReported, observedMs }) => !isReported && observedMs >= minMs,
    )
    if (due.length === 0) return
    for (const absence of due) absence.isReported = true
    this.#parts.warn('CONCLAVE_VOTER_MISSING', missingVotersText(status, due, this.#lastPause))
  }
}
