/**
 * The hold: the waiting period during which the replicas with a registry must agree before they recover or restore a
 * lost ensemble.
 *
 * Each replica announces a hash of the replicas that it sees, and replicas agree if their hashes are equal. An "empty"
 * replica has no data, or only a corrupt store. The "actor" is the replica that will start the new ensemble. A replica announces its
 * hash and its countdown in the field `healing`.
 *
 * Invariant F14: the same processes with data agree. A failed lookup resets the hold. The claim of the head keeps two owners
 * apart, so the time for which the head has not changed counts too, and a break only pauses the hold (U9).
 *
 * Invariant B8: if all stores with data are corrupt, and the archive has a chain of their service, they count as no data.
 */
import { memberWith, type MemberAddress } from '../../ensemble/configuration.ts'
import type { EnsembleId } from '../../ids.ts'
import type { Replica } from '../../state/replica.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { ZabState } from '../../zab/state.ts'
import { collectAnswers, type Answer } from '../membership/bootstrap.ts'
import type { DiscoveredPeers } from '../discovery/discovered-peers.ts'
import type { RecoveryBlocker } from '../support/obstacle.ts'
import {
  agreementMs,
  closingHoldMs,
  freshProbeMs,
  recoveryHoldMs,
  sessionMarginMs,
} from '../support/timing.ts'
import { planRecovery, type RecoveryPlan } from './plan.ts'

export interface HoldParts {
  readonly state: ZabState
  readonly discovered: DiscoveredPeers
  readonly replica: () => Replica
  readonly applicant: {
    readonly unchangedMs: number
    readonly hasOwnerEnded: boolean
    replacesCorrupt(ensembleId: EnsembleId): boolean
  }
}

/** An automatic recovery that all replicas agree on. */
export interface PendingRecovery extends RecoveryPlan {
  /** The time left until the hold ends. */
  readonly inMs: number
  readonly listed: readonly Answer[]
  /** True once the hold has also elapsed on all other replicas, and they have stopped voting. */
  readonly isConfirmed: boolean
}

export class Hold {
  /** The hash of the replicas that must agree throughout the hold, or 0. */
  dataView = 0
  holdMs = recoveryHoldMs
  readonly #parts: HoldParts
  /** The other replicas of the last round. */
  #others: readonly Announcement[] = []
  #agreedSinceMs = Infinity
  /** How long the head had not changed when the current agreement began. */
  #earlierMs = 0
  #lastStepMs = -Infinity
  #sessionExpiryMs = 0

  constructor(parts: HoldParts) {
    this.#parts = parts
  }

  /** The addresses of the other replicas. They are probed even if the registry omits them. */
  get addresses(): readonly MemberAddress[] {
    return this.#others.flatMap(({ address }) => address ?? [])
  }

  get isRunning(): boolean {
    return this.#agreedSinceMs < Infinity
  }

  /** Ends the hold, because there is a leader. */
  end(): void {
    this.#reset()
    this.#others = []
  }

  /**
   * Advances the hold, and returns the countdown or the reason why there is none. `own` is this peer's announcement.
   * - The timer starts once a recovery is possible, and all replicas agree. It runs for the longest `holdMs` of the
   *   required replicas.
   * - The timer is reset if discovery fails, a recovery is ruled out, or a required replica changes or disagrees.
   * - The timer runs on, but the recovery is blocked, while only empty replicas are missing or disagree.
   */
  step(own: Announcement): PendingRecovery | RecoveryBlocker {
    const { state, discovered, applicant } = this.#parts
    const { nowMs, quorum } = state
    // A peer that was paused has not seen what happened meanwhile.
    if (nowMs - this.#lastStepMs > freshProbeMs) this.#reset()
    this.#lastStepMs = nowMs
    const { lookupProblem, lookupCount, listing } = discovered
    if (lookupProblem !== null)
      return this.#resetFor({ type: 'lookup-failed', failure: lookupProblem })
    if (lookupCount === 0 || listing === null) return { type: 'awaiting-lookup' }
    const listed = this.#survey(own)
    const others = this.#collectOthers(own, listed)
    const replicas = [own, ...others]
    const restorer = this.#restorerAmong(replicas)
    const someHaveData = restorer === undefined && replicas.some(({ hasData }) => hasData)
    const plan = planRecovery({ own, replicas, listed, quorum, restorer })
    if (!('actor' in plan)) return this.#resetFor(plan)
    // Only a change among these replicas resets the hold: the non-empty ones in a recovery, and all in a bootstrap.
    const required = someHaveData ? replicas.filter((one) => !isEmpty(one)) : replicas
    this.#setDataView(viewOf(required))
    if (!this.isRunning) this.#earlierMs = Math.floor(applicant.unchangedMs)
    this.#setHoldMs(plan.isUrgent)
    const dissenting = others.filter(({ healing }) => healing?.dataView !== this.dataView)
    if (dissenting.some((one) => required.includes(one))) this.#agreedSinceMs = Infinity
    if (dissenting[0] !== undefined)
      return { type: 'replica-disagrees', address: dissenting[0].address }
    this.#agreedSinceMs = Math.min(this.#agreedSinceMs, nowMs)
    const holds = required.map((one) => (one === own ? this : one.healing)?.holdMs ?? 0)
    const endMs = this.#agreedSinceMs + Math.max(...holds)
    // An empty replica may have started in the middle of the hold, so it uses the actor's countdown.
    const announcedMs = required.includes(own) ? undefined : plan.actor.healing?.leftMs
    if (announcedMs === null) return { type: 'replica-disagrees', address: plan.actor.address }
    const inMs = announcedMs ?? Math.max(0, Math.ceil(endMs - nowMs))
    // A member that returns during the hold may resume voting, and relies on this peer to discover it (F16). So require
    // a lookup that began after the hold ended.
    const hasFreshLookup = !someHaveData || discovered.listedAsOfMs >= endMs
    if (inMs === 0 && plan.actor === own && !hasFreshLookup) discovered.lookUp(nowMs, 0)
    const isConfirmed = hasFreshLookup && others.every(({ healing }) => healing?.hasAgreed === true)
    return { ...plan, inMs, listed, isConfirmed }
  }

  /** Returns the listed replicas that answer. The registry lists this peer, even if a NAT keeps it from reaching itself. */
  #survey(own: Announcement): readonly Answer[] {
    const { state, discovered } = this.#parts
    const { answers } = collectAnswers(own, discovered, state.nowMs)
    const { address } = own
    return address !== undefined && answers.length === 0 ? [{ ...own, address }] : answers
  }

  /** Returns the replica that replaces its corrupt store by the archive, unless an intact store is among them. */
  #restorerAmong(replicas: readonly Announcement[]): Announcement | undefined {
    // Files that were set aside before the store turned corrupt are never taken back, so they do not count.
    const isCorrupt = (one: Announcement): boolean => one.hasData && one.healing?.isDamaged === true
    if (!replicas.every((one) => isEmpty(one) || isCorrupt(one))) return undefined
    return replicas
      .filter((one) => one.hasData && this.#parts.applicant.replacesCorrupt(one.ensembleId))
      .sort((a, b) => (a.directoryId < b.directoryId ? -1 : 1))[0]
  }

  #reset(): void {
    this.dataView = 0
    this.#agreedSinceMs = Infinity
  }

  #resetFor(blocker: RecoveryBlocker): RecoveryBlocker {
    this.#reset()
    return blocker
  }

  #setDataView(dataView: number): void {
    if (dataView === this.dataView) return
    this.#reset()
    this.dataView = dataView
    this.#sessionExpiryMs = this.#longestSessionMs()
  }

  #setHoldMs(isUrgent: boolean): void {
    const usualMs = isUrgent ? closingHoldMs : recoveryHoldMs
    const leftMs = Math.max(usualMs, this.#sessionExpiryMs) - this.#earlierMs
    // The claim of a closed head waits for the sessions that were left.
    this.holdMs = Math.max(agreementMs, this.#parts.applicant.hasOwnerEnded ? 0 : leftMs)
  }

  /**
   * Returns the other replicas that have answered lately and belong to this service: discovery links them to this peer,
   * a configuration names them, or they are already part of this hold.
   */
  #collectOthers(own: Announcement, listed: readonly Answer[]): readonly Announcement[] {
    const { state, discovered } = this.#parts
    const known = [own, ...listed, ...discovered.introduced, ...this.#others]
    const belongsToService = ({ directoryId }: Announcement): boolean =>
      known.some(
        (one) => one.directoryId === directoryId || memberWith(one.configuration, directoryId),
      )
    this.#others = discovered.heard.filter(
      (one) => state.nowMs - one.atMs <= freshProbeMs && belongsToService(one),
    )
    // The head decides, and a survivor waits for no empty replica (U5).
    return this.#others.filter((one) => isEmpty(own) || !isEmpty(one))
  }

  /** Returns the longest session timeout in the log, plus a margin. After that time, no process holds a lock. */
  #longestSessionMs(): number {
    const { state, replica } = this.#parts
    let longestMs = replica().sessions.longestTimeoutMs
    for (const page of state.history.pagesAfter(replica().end.last) ?? []) {
      for (const txn of state.options.codec.decode(page)) {
        if (txn.type === 'create-session') longestMs = Math.max(longestMs, txn.timeoutMs)
      }
    }
    return longestMs + sessionMarginMs
  }
}

function isEmpty({ healing }: Announcement): boolean {
  return healing?.isEmpty === true
}

/** Returns a non-zero hash of the boot ids and ensemble ids. Boot ids are random, so a sum is enough. */
function viewOf(replicas: readonly Announcement[]): number {
  const span = 2 ** 48
  const add = (sum: number, { boot, ensembleId }: Announcement): number =>
    (sum + (boot % span) + (ensembleId % span)) % span
  return replicas.reduce(add, 0) + 1
}
