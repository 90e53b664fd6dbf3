/**
 * The hold: the waiting period during which all replicas without volumes must agree before they recover or bootstrap a
 * lost ensemble.
 *
 * Each replica announces a hash of the replicas that it sees, and replicas agree if their hashes are equal. An "empty"
 * replica has no data. The "actor" is the replica that will start the new ensemble.
 *
 * Invariant F14: the same processes with data agree without a break. A failed lookup resets the hold, and so does a
 * silent address that may have data (absences.ts). Empty replicas may come and go: they only delay a recovery until
 * they agree.
 */
import { memberWith, sameAddress, type MemberAddress } from '../ensemble/configuration.ts'
import type { Replica } from '../state/replica.ts'
import type { Announcement } from '../step/announcement.ts'
import type { ZabState } from '../zab/state.ts'
import { Absences } from './absences.ts'
import { collectAnswers, type Answer } from './bootstrap.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'
import type { RestartBlock } from './obstacle.ts'
import { closingHoldMs, freshProbeMs, restartHoldMs, sessionMarginMs } from './timing.ts'
import { planRestart, type RestartPlan } from './restart-plan.ts'

export interface HoldParts {
  readonly state: ZabState
  readonly discovered: DiscoveredPeers
  readonly replica: () => Replica
  readonly voterCount: number
}

/** An automatic recovery that all replicas agree on. */
export interface Pending extends RestartPlan {
  /** The time left until the hold ends. */
  readonly inMs: number
  readonly listed: readonly Answer[]
  /** True once the hold has also elapsed on all other replicas, and they have stopped voting. */
  readonly isConfirmed: boolean
}

export class Hold {
  /** The hash of all replicas, or 0 while some do not answer. Older versions compare only this hash. */
  view = 0
  /** The hash of the replicas that must agree throughout the hold, or 0. */
  dataView = 0
  holdMs = restartHoldMs
  readonly #parts: HoldParts
  readonly #absences: Absences
  /** The other replicas of the last round. */
  #others: readonly Announcement[] = []
  #agreedSinceMs = Infinity
  #lastStepMs = -Infinity
  #sessionExpiryMs = 0

  constructor(parts: HoldParts) {
    this.#parts = parts
    this.#absences = new Absences(parts.discovered)
  }

  /** The addresses of the other replicas. They are probed even if a lookup returns a sample that omits them. */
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
   * - The timer starts once a restart is possible, and all replicas agree. It runs for the longest `holdMs` of the
   *   required replicas.
   * - The timer is reset if discovery fails, a restart is ruled out, or a required replica changes or disagrees.
   * - The timer runs on, but the restart is blocked, while only empty replicas are missing or disagree.
   */
  step(own: Announcement): Pending | RestartBlock {
    const { state, discovered, voterCount } = this.#parts
    const { nowMs, quorum } = state
    // A peer that was paused has not seen what happened meanwhile.
    if (nowMs - this.#lastStepMs > freshProbeMs) this.#reset()
    this.#lastStepMs = nowMs
    const { trouble, answerCount } = discovered
    if (trouble !== null) return this.#resetFor({ type: 'lookup-failed', failure: trouble })
    if (answerCount === 0) return { type: 'no-lookup' }
    const { answers: listed, gaps } = collectAnswers(own, discovered, nowMs)
    const { restarting, delay, reset } = this.#absences.classify(gaps, isEmpty(own))
    if (reset !== undefined) return this.#resetFor(reset)
    const others = this.#gather(own, listed).filter(
      (one) => !isEmpty(one) || !restarting.some((address) => sameAddress(address, one.address)),
    )
    const replicas = [own, ...others]
    const isRecovery = replicas.some(({ hasData }) => hasData)
    if (!isRecovery && gaps[0] !== undefined) return this.#resetFor(gaps[0].gap)
    const restartingCount = restarting.length
    const plan = planRestart({ own, replicas, restartingCount, listed, quorum, voterCount })
    if (!('actor' in plan) && plan.type !== 'too-few-to-restart') {
      return this.#resetFor(delay ?? plan)
    }
    // Only a change among these replicas resets the hold: the non-empty ones in a recovery, and all in a bootstrap.
    const required = isRecovery ? replicas.filter((one) => !isEmpty(one)) : replicas
    this.#setDataView(viewOf(required), own.isLeaving && isRecovery)
    this.view = gaps.length === 0 && 'actor' in plan ? viewOf(replicas) : 0
    const dissenting = others.filter((one) => !this.#agrees(one))
    if (dissenting.some((one) => required.includes(one))) this.#agreedSinceMs = Infinity
    if (delay !== undefined) return delay
    if (!('actor' in plan)) return plan
    if (dissenting[0] !== undefined) return { type: 'disagrees', address: dissenting[0].address }
    this.#agreedSinceMs = Math.min(this.#agreedSinceMs, nowMs)
    const holds = required.map((one) => (one === own ? this : one.healing)?.holdMs ?? 0)
    const endMs = this.#agreedSinceMs + Math.max(...holds)
    // An empty replica may have started in the middle of the hold, so it uses the actor's countdown.
    const announcedMs = required.includes(own) ? undefined : plan.actor.healing?.leftMs
    if (announcedMs === null)
      return gaps[0]?.gap ?? { type: 'disagrees', address: plan.actor.address }
    const inMs = announcedMs ?? Math.max(0, Math.ceil(endMs - nowMs))
    // A member that returns during the hold relies on being found (F16), so require a lookup from after the hold.
    const hasFreshLookup = !isRecovery || discovered.listedAsOfMs >= endMs
    if (inMs === 0 && plan.actor === own && !hasFreshLookup) discovered.lookUp(nowMs, 0)
    const isConfirmed = hasFreshLookup && others.every(({ healing }) => healing?.hasAgreed === true)
    return { ...plan, inMs, listed, isConfirmed }
  }

  #reset(): void {
    this.view = 0
    this.dataView = 0
    this.#agreedSinceMs = Infinity
    this.#absences.clear()
  }

  #resetFor(block: RestartBlock): RestartBlock {
    this.#reset()
    return block
  }

  #setDataView(dataView: number, isClosing: boolean): void {
    if (dataView !== this.dataView) {
      this.#reset()
      this.dataView = dataView
      this.#sessionExpiryMs = this.#sessionsEndMs()
    }
    this.holdMs = Math.max(isClosing ? closingHoldMs : restartHoldMs, this.#sessionExpiryMs)
    this.#absences.noteEmpty(dataView)
  }

  #agrees({ healing }: Announcement): boolean {
    if (healing?.dataView !== undefined) return healing.dataView === this.dataView
    return this.view !== 0 && healing?.view === this.view
  }

  /** Returns the other replicas that answer and are listed, introduced, members, or already part of this hold. */
  #gather(own: Announcement, listed: readonly Answer[]): readonly Announcement[] {
    const { state, discovered } = this.#parts
    const known = [own, ...listed, ...discovered.introduced, ...this.#others]
    const counts = ({ directoryId }: Announcement): boolean =>
      known.some(
        (one) => one.directoryId === directoryId || memberWith(one.configuration, directoryId),
      )
    this.#others = discovered.heard.filter(
      (one) => state.nowMs - one.atMs <= freshProbeMs && counts(one),
    )
    return this.#others
  }

  /** Returns the longest session timeout in the log, plus a margin. After that time, no process holds a lock. */
  #sessionsEndMs(): number {
    const { state, replica } = this.#parts
    let longestMs = 0
    for (const { timeoutMs } of replica().sessions.sessions()) {
      longestMs = Math.max(longestMs, timeoutMs)
    }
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
