/**
 * Gathers the replicas that answer, and measures how long all of them have agreed on a restart.
 *
 * Invariant F14: the condition holds without a break, for the same starts of the same replicas. One lookup that fails, or
 * one listed address that does not answer, begins the time again.
 */
import { memberWith, type MemberAddress } from '../ensemble/configuration.ts'
import type { Replica } from '../state/replica.ts'
import type { Announcement } from '../step/announcement.ts'
import type { ZabState } from '../zab/state.ts'
import { survey, type Answer } from './bootstrap.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'
import type { RestartBlock } from './obstacle.ts'
import { freshProbeMs, restartHoldMs, sessionMarginMs } from './timing.ts'
import { planRestart, type RestartPlan } from './restart-plan.ts'

export interface HoldParts {
  readonly state: ZabState
  readonly discovered: DiscoveredPeers
  readonly replica: () => Replica
  readonly voterCount: number
}

/** A restart that all replicas agree on. */
export interface Pending extends RestartPlan {
  readonly inMs: number
  readonly listed: readonly Answer[]
  /** True if the time is over for each of the others too, and none of them votes any more. */
  readonly isConfirmed: boolean
}

export class Hold {
  /** See `HealingClaims`. */
  view = 0
  holdMs = restartHoldMs
  readonly #parts: HoldParts
  /** The other replicas of the last round. */
  #others: readonly Announcement[] = []
  #sinceMs = Infinity
  #steppedMs = -Infinity

  constructor(parts: HoldParts) {
    this.#parts = parts
  }

  /** Where those replicas are. They are probed even if the last answers of discovery were samples without them. */
  get addresses(): readonly MemberAddress[] {
    return this.#others.flatMap(({ address }) => address ?? [])
  }

  /** Ends the agreement, because there is a leader. */
  end(): void {
    this.view = 0
    this.#others = []
  }

  step(own: Announcement): Pending | RestartBlock {
    const { state, discovered, voterCount } = this.#parts
    const { nowMs, quorum } = state
    // A peer that was paused has not seen what happened meanwhile.
    const viewBefore = nowMs - this.#steppedMs > freshProbeMs ? 0 : this.view
    this.#steppedMs = nowMs
    this.view = 0
    const { trouble } = discovered
    if (trouble !== null) return { type: 'lookup-failed', failure: trouble }
    const listed = survey(own, discovered, nowMs)
    if (!Array.isArray(listed)) return listed
    const others = this.#gather(own, listed)
    const replicas = [own, ...others]
    const plan = planRestart({ own, replicas, listed, quorum, voterCount })
    if (!('actor' in plan)) return plan
    if (viewBefore === 0) this.holdMs = this.#neededHoldMs()
    this.view = viewOf(replicas)
    const apart = others.find(({ healing }) => healing?.view !== this.view)
    if (apart !== undefined || this.view !== viewBefore) this.#sinceMs = nowMs
    if (apart !== undefined) return { type: 'disagrees', address: apart.address }
    const holdMs = Math.max(this.holdMs, ...others.map(({ healing }) => healing?.holdMs ?? 0))
    const inMs = Math.max(0, this.#sinceMs + holdMs - nowMs)
    const isConfirmed = others.every(({ healing }) => healing?.hasAgreed === true)
    return { ...plan, inMs, listed, isConfirmed }
  }

  /** Returns the others that answer: listed or introduced ones, members, and those that have counted so far. */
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

  /** Returns a time in which every session of the log has reached its deadline, so that nobody holds a lock any more. */
  #neededHoldMs(): number {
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
    return Math.max(restartHoldMs, longestMs + sessionMarginMs)
  }
}

/** Returns a hash of the starts and their ensembles, which is never 0. Boots are random, so a sum is enough. */
function viewOf(replicas: readonly Announcement[]): number {
  const span = 2 ** 48
  const add = (sum: number, { boot, ensembleId }: Announcement): number =>
    (sum + (boot % span) + (ensembleId % span)) % span
  return replicas.reduce(add, 0) + 1
}
