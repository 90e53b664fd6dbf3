/**
 * The leader's part of formation: observes the members, and proposes what the policy plans. Every leadership has its own
 * object, so a new leader gives each member the whole `replaceAfterMs`.
 */
import { isBound, memberWith, sameAddress, votersOf } from '../ensemble/configuration.ts'
import type { Configuration, Member, MemberAddress } from '../ensemble/configuration.ts'
import type { PeerId } from '../ids.ts'
import type { Replica } from '../state/replica.ts'
import type { Learner } from '../zab/learner.ts'
import type { ZabState } from '../zab/state.ts'
import type { Zab } from '../zab/zab.ts'
import type { Announcement } from '../step/announcement.ts'
import type { Neighbours } from './neighbours.ts'
import { defaultVoterCount, planMembers, type Condition, type Situation } from './policy.ts'
import type { Heard, DiscoveredPeers } from './discovered-peers.ts'
import { freshRequestMs, lagMs, lingerMs, olderNearDeadlineMs, successorLookups } from './timing.ts'

export interface ReconcilerParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly discovered: DiscoveredPeers
  readonly neighbours: Neighbours
  readonly replica: () => Replica
  /** `undefined` keeps more than the default if there are more. */
  readonly voters: number | undefined
  readonly shrink: boolean
  readonly volumes?: boolean | undefined
  readonly isListFixed: boolean
  readonly replaceAfterMs: number
  readonly maxId: PeerId
}

type Learners = ReadonlyMap<PeerId, Readonly<Learner>>

/** For each member, the time since which a condition has held without a break. */
class SinceTimes {
  #sinceMs = new Map<PeerId, number>()

  /** The latest of these times. */
  get latestMs(): number {
    return Math.max(...this.#sinceMs.values())
  }

  sinceMsOf(id: PeerId): number | undefined {
    return this.#sinceMs.get(id)
  }

  /** Notes that the condition holds for these members now, and for no others. */
  note(members: readonly Member[], nowMs: number): void {
    this.#sinceMs = new Map(members.map(({ id }) => [id, this.#sinceMs.get(id) ?? nowMs]))
  }
}

export class Reconciler {
  readonly epoch: number
  /** True if all voters are synced, and no change is pending. */
  isStable = false
  /** See `Announcement`. */
  reached: readonly number[] = []
  /** The members of which a probe should soon show whether they run, and can be reached. */
  doubtful: readonly Member[] = []
  readonly #parts: ReconcilerParts
  /** The members that are no learners, those that are synced, and those that say that they leave. */
  readonly #silent = new SinceTimes()
  readonly #synced = new SinceTimes()
  readonly #leaving = new SinceTimes()
  readonly #leadsSinceMs: number
  #spreadMs = -Infinity
  /** The commits at the last two marks in time. */
  #commits: { readonly older: number; readonly newer: number; readonly atMs: number }

  constructor(parts: ReconcilerParts) {
    const { currentEpoch, lastCommitted, nowMs } = parts.state
    this.epoch = currentEpoch
    this.#parts = parts
    this.#leadsSinceMs = nowMs
    this.#commits = { older: lastCommitted, newer: lastCommitted, atMs: nowMs }
  }

  /** Proposes the next configuration, if there should be one and the last one is applied. */
  step(own: Announcement, learners: Learners): void {
    const { state, zab } = this.#parts
    const { configuration, isReconfiguring } = state.machine
    this.isStable = false
    if (configuration === null || isReconfiguring) return
    this.#observe(configuration, own, learners)
    const next = isBound(configuration)
      ? this.#plan(configuration, own, learners)
      : this.#binding(configuration, own)
    if (next !== null && zab.hasSyncedQuorum(next.members)) state.machine.configure(next)
  }

  #observe({ members }: Configuration, own: Announcement, learners: Learners): void {
    const { state, discovered } = this.#parts
    const { nowMs, lastCommitted } = state
    const isOwn = ({ id }: Member): boolean => id === state.id
    const isSilent = (one: Member): boolean => !isOwn(one) && !learners.has(one.id)
    const isSynced = (one: Member): boolean =>
      isOwn(one) || learners.get(one.id)?.stage === 'synced'
    const isLeaving = (one: Member): boolean =>
      (isOwn(one) ? own : discovered.heardOf(one.directoryId))?.isLeaving === true
    this.#silent.note(members.filter(isSilent), nowMs)
    this.#synced.note(members.filter(isSynced), nowMs)
    this.#leaving.note(members.filter(isLeaving), nowMs)
    if (nowMs - this.#commits.atMs < lagMs) return
    this.#commits = { older: this.#commits.newer, newer: lastCommitted, atMs: nowMs }
  }

  #plan(configuration: Configuration, own: Announcement, learners: Learners): Configuration | null {
    const { state, discovered, replica, shrink, replaceAfterMs, maxId } = this.#parts
    const { members, ensembleId } = configuration
    const voters = members.filter(({ role }) => role === 'voter')
    const voterCount = this.#parts.voters ?? Math.max(defaultVoterCount, votersOf(members).length)
    const ownCondition = this.#ownCondition(configuration, own)
    const others = members.filter(({ id }) => id !== state.id)
    const conditions = new Map(others.map((one) => [one.id, this.#conditionOf(one, learners)]))
    const conditionOf = ({ id }: Member): Condition => conditions.get(id) ?? ownCondition
    const applicants = discovered.heard.filter(
      ({ joins, directoryId, atMs }) =>
        joins === ensembleId &&
        state.nowMs - atMs < freshRequestMs &&
        // A former leader may have admitted an earlier applicant, and seen it leave.
        atMs >= this.#leadsSinceMs &&
        memberWith(configuration, directoryId) === undefined,
    )
    let hosts: ReadonlySet<PeerId> | undefined
    const hasSessions = (id: PeerId): boolean =>
      (hosts ??= new Set(Array.from(replica().sessions.sessions(), ({ host }) => host))).has(id)
    const next = planMembers({
      ...{ configuration, leader: state.id, conditionOf, applicants, hasSessions },
      ...{ voterCount, shrink, replaceAfterMs, maxId },
      successor: this.#successor(configuration),
      sinceSpreadMs: state.nowMs - this.#spreadMs,
    })
    if (next?.spreads === true) this.#spreadMs = state.nowMs
    const isReached = (one: Member): boolean => conditionOf(one).reach === 'answered'
    this.reached = others
      .filter(isReached)
      .flatMap((one) => discovered.heardOf(one.directoryId)?.boot ?? [])
    this.doubtful = others.filter(
      (one) => !isReached(one) && (one.hasLeft === undefined || learners.has(one.id)),
    )
    this.isStable =
      next === null &&
      !own.isLeaving &&
      voters.map(conditionOf).every((one) => one.isCaughtUp && one.leaving === null)
    return next?.configuration ?? null
  }

  #ownCondition(configuration: Configuration, own: Announcement): Condition {
    const { id, nowMs } = this.#parts.state
    const leaving = this.#leavingOf(id, own)
    const lingers =
      leaving !== null &&
      leaving.forMs < lingerMs &&
      !leaving.isNearDeadline &&
      memberWith(configuration, own.directoryId)?.hasLeft === undefined &&
      configuration.members.some(({ role }) => role === 'observer')
    const well = { silentMs: 0, syncedMs: nowMs - this.#leadsSinceMs, isCaughtUp: true }
    return { ...well, reach: 'answered', claims: own, leaving: lingers ? null : leaving }
  }

  #conditionOf(member: Member, learners: Learners): Condition {
    const { state, discovered, neighbours } = this.#parts
    const { id, directoryId } = member
    const [silentSinceMs, syncedSinceMs] = [this.#silent.sinceMsOf(id), this.#synced.sinceMsOf(id)]
    const learner = learners.get(id)
    const claims = discovered.heardOf(directoryId)
    const reach = neighbours.reachOf(member, silentSinceMs)
    return {
      silentMs: silentSinceMs === undefined ? 0 : Math.max(1, state.nowMs - silentSinceMs),
      syncedMs: syncedSinceMs === undefined ? null : state.nowMs - syncedSinceMs,
      isCaughtUp: learner?.stage === 'synced' && learner.ackedUpTo >= this.#commits.older,
      // A member with a link runs, whatever is at its address.
      reach: reach === 'vacant' && state.isLinked(id) ? 'failed' : reach,
      claims,
      leaving: this.#leavingOf(id, claims),
    }
  }

  #leavingOf(id: PeerId, claims: Announcement | undefined): Condition['leaving'] {
    const sinceMs = this.#leaving.sinceMsOf(id)
    if (sinceMs === undefined) return null
    const forMs = this.#parts.state.nowMs - sinceMs
    return { forMs, isNearDeadline: claims?.isNearDeadline ?? forMs >= olderNearDeadlineMs }
  }

  /** Returns whether a successor is on its way (F11). Begins lookups after a departure. */
  #successor(configuration: Configuration): Situation['successor'] {
    const { state, discovered, isListFixed } = this.#parts
    const sinceMs = this.#leaving.latestMs
    if (sinceMs === -Infinity) return 'none'
    // Without volumes the data would end here, and DNS may list a successor only later.
    if (this.#parts.volumes === false) return 'coming'
    const isFresh = discovered.lookupEndedMs >= sinceMs + successorLookups.forMs
    if (!isFresh) discovered.lookUp(state.nowMs, successorLookups.everyMs)
    const isSuccessor = (one: Heard | undefined): boolean =>
      one !== undefined &&
      !one.isLeaving &&
      (!one.hasData || one.ensembleId === configuration.ensembleId) &&
      state.nowMs - one.atMs < freshRequestMs &&
      memberWith(configuration, one.directoryId) === undefined
    const hasAnswered = discovered.introduced.some(isSuccessor)
    const closing = discovered.heard.filter(
      (one) => one.isLeaving && one.atMs > sinceMs - freshRequestMs,
    )
    const isStarting = (address: MemberAddress): boolean => {
      const { last = null, directoryId, listedMs = -Infinity } = discovered.contactAt(address) ?? {}
      if (listedMs < sinceMs && !discovered.isDiscovered(address)) return false
      if (last !== null && 'announcement' in last.result && last.askedMs >= sinceMs) {
        // If the last answers were samples without it, it is not introduced yet.
        return isSuccessor(discovered.heardOf(directoryId))
      }
      // A replica that closes with this one is listed for a while after its removal.
      return ![...configuration.members, ...closing].some(
        (one) => sameAddress(one.address, address) || one.directoryId === directoryId,
      )
    }
    const starting = isListFixed ? [] : discovered.recent.filter(isStarting)
    // Static records list a replica that has gone for ever. Its successor at the same address would look the same.
    const mayBeStatic = (address: MemberAddress): boolean =>
      discovered.isUnchanged && discovered.contactAt(address)?.directoryId !== undefined
    if (hasAnswered || !starting.every(mayBeStatic)) return 'coming'
    return isFresh && starting.length === 0 ? 'none' : 'unknown'
  }

  /** Returns the listed members, bound to their directories; `null` until each of them can read that (F7). */
  #binding(configuration: Configuration, own: Announcement): Configuration | null {
    const known = [own, ...this.#parts.discovered.heard].filter(
      ({ ensembleId, mayBind }) => ensembleId === configuration.ensembleId && mayBind,
    )
    const members: Member[] = []
    for (const member of configuration.members) {
      const [claim, rival] = known.filter(({ id }) => id === member.id)
      if (claim === undefined || rival !== undefined) return null
      members.push({ ...member, directoryId: claim.directoryId })
    }
    const cause = 'every member uses discovery now'
    return { ...configuration, version: configuration.version + 1, members, cause, supersedes: [] }
  }
}
