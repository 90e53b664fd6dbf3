/**
 * Lets either voter of a pair (ensemble/pair.ts) continue without the other. The head gives the casting vote to the first that
 * asks, by compare-and-swap. membership/policy.ts then makes the other an observer.
 *
 * Invariant U12: a version of the configuration has at most one holder. The times below only decide who asks first, so a false
 * suspicion costs time, and never data. U18: one that has stalled lets the other ask first.
 */
import { causeOf } from '../../../ensemble/cause.ts'
import { votersOf } from '../../../ensemble/configuration.ts'
import { countsIn, isPair, type CastingVote } from '../../../ensemble/pair.ts'
import type { Announcement, LogPosition } from '../../../step/announcement.ts'
import type { ArchiveOptions, Head } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { isAhead, reachOf } from '../head/reach.ts'
import { headIdOf, ownPairingIn } from './head-identity.ts'
import { assertNamesHead, assertOneHolder } from '../support/invariants.ts'
import { afterStallMs, askAfterMs, busyMs, firstAskMs, headGapMs } from '../support/timing.ts'

interface VoteParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
}

/** Since when a peer lacks a quorum, and when its turn to ask comes. */
interface Lack {
  readonly sinceMs: number
  readonly askMs: number
}

export class CastingVotes {
  readonly #parts: VoteParts
  /** The last vote that this peer has seen in the head, whoever holds it. */
  #given: CastingVote | null = null
  #lack: Lack | null = null
  #wasLate = false
  #wanted: CastingVote | undefined
  /** A peer with a quorum takes thousands of steps a second, and need not look in each. */
  #lookedMs = -Infinity
  /** On a leader: the end of what a quorum has, and since when later pages have waited only for another disk. */
  #commit = { last: 0, sinceMs: 0 }

  constructor(parts: VoteParts) {
    this.#parts = parts
  }

  /** Who holds the vote of the pair in force, if it is given. Only a later version has another. */
  get holder(): 'this-peer' | 'other' | null {
    const { inForce, castingVote } = this.#parts.state.configurations
    if (countsIn(castingVote, inForce)) return 'this-peer'
    return countsIn(this.#given, inForce) ? 'other' : null
  }

  /** The vote that this peer cannot fetch itself: see vote-relay.ts. */
  get wanted(): CastingVote | undefined {
    return this.#wanted
  }

  /** True if this peer would now ask late, because it has just stalled. */
  get isLate(): boolean {
    const { nowMs, stalledMs } = this.#parts.state
    return nowMs < stalledMs + afterStallMs
  }

  /** True if it was so when it last asked. The other voter may then have had good reason to go. */
  get wasLate(): boolean {
    return this.#wasLate
  }

  /** Only the head's content counts, so a lost answer or a restart needs no case of its own. */
  onHeadAccessed(): void {
    const head = this.#parts.access.reading?.head
    const vote = head?.pairing?.vote
    if (head && vote !== undefined) this.#onGiven(vote, reachOf(head))
  }

  onHeard({ ownership }: Announcement): void {
    const relayed = ownership?.relayed
    if (relayed !== undefined && this.#wanted !== undefined) this.#onGiven(relayed.vote, relayed)
  }

  /** `isLeaving` is true once this peer closes. */
  step(isLeaving: boolean): void {
    const { state, zab, access } = this.#parts
    const { nowMs, members } = state
    if (this.#lack === null && nowMs < this.#lookedMs + busyMs) return
    this.#lookedMs = nowMs
    this.#wanted = undefined
    const lack = this.#noteLack()
    if (lack === null || zab.role === 'follower') return
    const isLate = state.stalledMs > lack.sinceMs - afterStallMs
    if (nowMs < lack.askMs + (isLate ? afterStallMs : 0)) return
    // A voter that is about to stop would only keep the vote from the one that restarts first.
    if (isLeaving && members.some(({ id, hasLeft }) => id === state.id && hasLeft)) return
    this.#wasLate = isLate
    if (access.failure !== undefined) this.#wanted = this.#usefulVote(this.#namedHeadId)
    if (access.isBusy) return
    // A connection that was idle for long may be dead.
    const limit = { withinMs: access.failedMs < lack.askMs ? firstAskMs : undefined }
    if (access.reading === undefined) return access.read('read', headGapMs, limit)
    if (access.reading.head !== null) this.#maybeAsk(access.reading.head, limit)
  }

  #onGiven(vote: CastingVote, reach: LogPosition): void {
    const { state, zab } = this.#parts
    const wasQuorum = state.quorum.includes([state.id])
    this.#given = vote
    const isOwn = vote.directoryId === state.options.formation?.directoryId
    if (isOwn && !isAhead(reach, this.#position)) state.configurations.hold(vote)
    // A leader in discovery counts its quorum only when a learner answers, and a quorum alone never times out.
    const isStuck =
      !wasQuorum && state.quorum.includes([state.id]) && zab.status.phase === 'discovery'
    if (isStuck) zab.endEpoch()
  }

  #noteLack(): Lack | null {
    const { state, zab } = this.#parts
    const { nowMs, configurations } = state
    const hasPair = isPair(configurations.inForce) || isPair(configurations.before)
    if (!hasPair || !this.#lacksQuorum()) return (this.#lack = null)
    const waitMs = zab.servedLearners === null ? askAfterMs.other : askAfterMs.leader
    return (this.#lack ??= { sinceMs: nowMs, askMs: nowMs + waitMs })
  }

  #lacksQuorum(): boolean {
    const { state, zab } = this.#parts
    const { id, nowMs, history, quorum, options } = state
    const last = zab.unsaved?.quorumUpTo ?? state.lastCommitted
    const leads = zab.servedLearners !== null
    if (!leads || history.durable.last <= last || last !== this.#commit.last)
      this.#commit = { last, sinceMs: nowMs }
    if (!leads) return !zab.isFollowing
    // A follower whose disk hangs still answers pings.
    const isStalled = nowMs - this.#commit.sinceMs > options.timing.diskStallMs
    return isStalled || !quorum.includes([id, ...zab.syncedLearners])
  }

  #maybeAsk(head: Head, limit: { readonly withinMs: number | undefined }): void {
    const { state, access, options } = this.#parts
    const pairing = ownPairingIn(head, state.ensembleId)
    if (pairing === undefined || isAhead(reachOf(head), this.#position)) return
    const vote = this.#usefulVote(headIdOf(pairing, options.origin))
    if (vote === undefined || !isFree(pairing.vote, vote)) return
    assertOneHolder(head, vote)
    assertNamesHead(vote, state.configurations)
    access.write({ ...head, pairing: { ...pairing, vote } }, limit)
  }

  get #position(): LogPosition {
    const { currentEpoch, history } = this.#parts.state
    return { epoch: currentEpoch, last: history.end.last }
  }

  /** The id by which the pair names a head at this peer's origin. */
  get #namedHeadId(): string | undefined {
    const { state, options } = this.#parts
    const { inForce, before } = state.configurations
    return [inForce, before]
      .flatMap((one) => causeOf(one).headIds)
      .find((id) => id.endsWith(`@${options.origin}`))
  }

  #usefulVote(headId: string | undefined): CastingVote | undefined {
    const { configurations, options } = this.#parts.state
    const { inForce, before } = configurations
    const directoryId = options.formation?.directoryId
    if (headId === undefined || inForce === null || directoryId === undefined) return undefined
    const vote = { headId, from: (before ?? inForce).version, upTo: inForce.version, directoryId }
    return this.#isUseful(vote) ? vote : undefined
  }

  /** Returns true if the vote would give this peer a quorum. Otherwise it would only keep the other from getting one. */
  #isUseful(vote: CastingVote): boolean {
    const { state, zab } = this.#parts
    const { id, configurations, links, quorum } = state
    const isIntact = state.remembers && (state.allSynced || zab.servedLearners !== null)
    const pairs = [configurations.before, configurations.inForce].filter(isPair)
    const paired = pairs.flatMap(({ members }) => votersOf(members))
    const present = [id, ...[...links].filter((peer) => !paired.includes(peer))]
    return (
      isIntact && !quorum.includes(present) && configurations.quorumWith(vote).includes(present)
    )
  }
}

/** The head has only the last record, so no earlier version is free. Its holder may extend it. */
export function isFree(given: CastingVote | undefined, wanted: CastingVote): boolean {
  if (given === undefined || given.upTo < wanted.from) return true
  const isOwn = given.directoryId === wanted.directoryId
  return isOwn && given.from <= wanted.from && given.upTo < wanted.upTo
}
