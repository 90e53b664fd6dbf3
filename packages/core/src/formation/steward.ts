/**
 * The leader's part of formation: observes the members, and proposes what the policy plans. Every leadership has its own
 * object, so a new leader gives each member the whole `replaceAfterMs`.
 */
import { isBound, memberWith, votersOf } from '../ensemble/configuration.ts'
import type { Configuration, Member } from '../ensemble/configuration.ts'
import type { PeerId } from '../ids.ts'
import type { Replica } from '../state/replica.ts'
import type { Learner } from '../zab/learner.ts'
import type { ZabState } from '../zab/state.ts'
import type { Zab } from '../zab/zab.ts'
import type { Announcement } from '../step/announcement.ts'
import { planMembers, type Condition } from './policy.ts'
import type { Roster } from './roster.ts'

export const defaultVoterCount = 3

/** A learner has caught up if it has what was committed this long ago, at most twice as long. */
const lagMs = 500
/** A peer that wants something of the leader repeats that much more often. */
const freshMs = 2_000
/**
 * A leader that leaves keeps its vote this long if there are observers. Replicas that are stopped together say so at
 * slightly different times, and a successor that leaves too would cost a second election.
 */
const lingerMs = 500

export interface StewardParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly roster: Roster
  readonly replica: () => Replica
  /** `undefined` keeps more than the default if there are more. */
  readonly voters: number | undefined
  readonly replaceAfterMs: number
  readonly maxId: PeerId
}

type Learners = ReadonlyMap<PeerId, Readonly<Learner>>

export class Steward {
  readonly epoch: number
  /** True if all voters are synced, and no change is pending. */
  isStable = false
  readonly #parts: StewardParts
  /** Since when each member that is no learner has been none. */
  readonly #silentSinceMs = new Map<PeerId, number>()
  readonly #leadsSinceMs: number
  #leavingSinceMs = Infinity
  /** The commits at the last two marks in time. */
  #commits: { readonly older: number; readonly newer: number; readonly atMs: number }

  constructor(parts: StewardParts) {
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
    this.#observe(configuration, learners)
    const next = isBound(configuration)
      ? this.#plan(configuration, own, learners)
      : this.#binding(configuration, own)
    if (next !== null && zab.hasSyncedQuorum(next.members)) state.machine.configure(next)
  }

  #observe({ members }: Configuration, learners: Learners): void {
    const { id, nowMs, lastCommitted } = this.#parts.state
    const silent = members.map((one) => one.id).filter((one) => one !== id && !learners.has(one))
    for (const known of this.#silentSinceMs.keys()) {
      if (!silent.includes(known)) this.#silentSinceMs.delete(known)
    }
    for (const one of silent) if (!this.#silentSinceMs.has(one)) this.#silentSinceMs.set(one, nowMs)
    if (nowMs - this.#commits.atMs < lagMs) return
    this.#commits = { older: this.#commits.newer, newer: lastCommitted, atMs: nowMs }
  }

  #plan(configuration: Configuration, own: Announcement, learners: Learners): Configuration | null {
    const { state, roster, replica, replaceAfterMs, maxId } = this.#parts
    const { members, ensembleId } = configuration
    const voters = members.filter(({ role }) => role === 'voter')
    const voterCount = this.#parts.voters ?? Math.max(defaultVoterCount, votersOf(members).length)
    const conditionOf = (member: Member): Condition =>
      member.id === state.id
        ? {
            silentMs: 0,
            isCaughtUp: true,
            claims: this.#ownClaims(member, own, members.length > voters.length),
          }
        : this.#conditionOf(member, learners.get(member.id))
    const applicants = roster.heard.filter(
      ({ joins, directoryId, atMs }) =>
        joins === ensembleId &&
        state.nowMs - atMs < freshMs &&
        // A former leader may have admitted an earlier applicant, and seen it leave.
        atMs >= this.#leadsSinceMs &&
        memberWith(configuration, directoryId) === undefined,
    )
    let hosts: ReadonlySet<PeerId> | undefined
    const hasSessions = (id: PeerId): boolean =>
      (hosts ??= new Set(Array.from(replica().sessions.sessions(), ({ host }) => host))).has(id)
    const known = { configuration, leader: state.id, conditionOf, applicants, hasSessions }
    const next = planMembers({ ...known, voterCount, replaceAfterMs, maxId })
    this.isStable =
      next === null &&
      !own.isLeaving &&
      voters.length >= voterCount &&
      voters.map(conditionOf).every((one) => one.isCaughtUp && one.claims?.isLeaving !== true)
    return next
  }

  #ownClaims({ hasLeft }: Member, own: Announcement, hasObservers: boolean): Announcement {
    if (!own.isLeaving || hasLeft === true || !hasObservers) return own
    const { nowMs } = this.#parts.state
    this.#leavingSinceMs = Math.min(this.#leavingSinceMs, nowMs)
    return nowMs - this.#leavingSinceMs < lingerMs ? { ...own, isLeaving: false } : own
  }

  #conditionOf({ id, directoryId }: Member, learner: Readonly<Learner> | undefined): Condition {
    const { state, roster } = this.#parts
    const sinceMs = this.#silentSinceMs.get(id)
    return {
      silentMs: sinceMs === undefined ? 0 : Math.max(1, state.nowMs - sinceMs),
      isCaughtUp: learner?.stage === 'synced' && learner.ackedUpTo >= this.#commits.older,
      claims: roster.heardOf(directoryId),
    }
  }

  /** Returns the listed members, bound to their directories; `null` until each of them can read that (F7). */
  #binding(configuration: Configuration, own: Announcement): Configuration | null {
    const known = [own, ...this.#parts.roster.heard].filter(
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
