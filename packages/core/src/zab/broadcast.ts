/**
 * BROADCAST on the leader's side: each page goes to the leader's log and to every enrolled learner.
 * A page is committed when a quorum has it durably, and every holder of a read lease has received it. Where a chain may replace
 * the data, the shared storage must have it too (unsaved-pages.ts).
 *
 *   leader     propose              → PROPOSAL to every enrolled learner, and to its own log
 *   follower   log synced up to it  → ACK, which also covers all earlier pages
 *   leader     quorum reached       → COMMIT to every synced learner: together with the next
 *                                     PROPOSAL if the next step sends one, otherwise alone
 *
 * A page is a batch of txns. A learner (follower or observer) is "enrolled" once it has been sent the whole log, and
 * "synced" once it has been sent UPTODATE. A step is one batch of events that the peer handles.
 *
 * Without that storage, a follower that forms a quorum with the leader can commit its forwarded writes without that round trip:
 *
 *   leader     log synced up to it  → LEADER-ACK to every such follower
 *   follower   log synced up to it  → commits
 *
 * Nothing here looks inside a page. Invariants: Z5, pages are sent in zxid order, without gaps; Z9,
 * a page is committed only when a quorum has it durably, and commits are sent in page order.
 */
import { assert } from '../assert.ts'
import type { PeerId } from '../ids.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import type { GrantedLeases } from './granted-leases.ts'
import type { Learner } from './learner.ts'
import type { ZabState } from './state.ts'
import type { UnsavedPages } from './unsaved-pages.ts'

/** The time between two pages of a throttled leader. It does not stop, so locks go on, and a hung disk is noticed. */
const throttledPageMs = 250

export class Broadcast {
  /** Set before the first page, if commits wait for the shared storage. */
  unsaved: UnsavedPages | null = null
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<PeerId, Learner>
  readonly #leases: GrantedLeases
  /** The last durable zxid of each peer whose acks count towards a quorum. */
  readonly #positions = new Map<PeerId, number>()
  /** Ends of the pages that are proposed but not committed, oldest first. */
  readonly #outstanding: Zxid[] = []
  /** Whether a COMMIT is pending: `new` if it is from this step, `due` if it is from the previous step. */
  #pendingCommit: 'no' | 'new' | 'due' = 'no'
  /** The earliest time for the next COMMIT with a digest, the hash by which learners verify their state (D1). */
  #nextDigestMs = 0
  /** True if a learner has forwarded writes since the last proposal. */
  #hasForwarded = false
  /** The last zxid of the first page proposed after the latest forwarded writes. */
  #awaitedUpTo = zeroZxid
  /** The highest zxid that a LEADER-ACK has named. */
  #leaderAckedUpTo = zeroZxid
  #proposedMs = -Infinity

  constructor(state: ZabState, learners: ReadonlyMap<PeerId, Learner>, leases: GrantedLeases) {
    this.#state = state
    this.#learners = learners
    this.#leases = leases
  }

  /** Number of pages that are proposed but not committed. */
  get outstandingCount(): number {
    return this.#outstanding.length
  }

  /**
   * An upper bound of the zxids that any peer has committed. After LEADER-ACK, a follower can be ahead of the leader
   * (C7).
   */
  get readIndex(): Zxid {
    return Math.max(this.#state.lastCommitted, this.#leaderAckedUpTo) as Zxid
  }

  /** The end of what a quorum has durably. */
  get quorumPosition(): number {
    return this.#state.quorum.reachedBy(this.#positions)
  }

  /** Records that a voter's log is durable up to `upTo`. */
  noteDurable(voter: PeerId, upTo: Zxid): void {
    this.#positions.set(voter, upTo)
  }

  /** Forgets the acks of a voter: they count only as long as the link that they came on. */
  forget(voter: PeerId): void {
    this.#positions.delete(voter)
  }

  /**
   * Commits every page that a quorum has durably, and that no holder lacks (C12). All positions belong to one history, so a later
   * page never reaches its quorum before an earlier one (Z9). Committing a configuration can change
   * the quorum, and the new quorum may already have more pages: then this runs again.
   */
  advanceCommit(): void {
    const { quorum, lastCommitted } = this.#state
    const { unsaved, quorumPosition } = this
    if (unsaved !== null) unsaved.quorumUpTo = Math.max(unsaved.quorumUpTo, quorumPosition) as Zxid
    const limit = Math.min(this.#leases.receivedByHolders(), unsaved?.limit ?? Infinity)
    const reached = Math.min(quorumPosition, limit) as Zxid
    if (reached <= lastCommitted) return
    const refusal = this.#state.commit(reached, '')
    assert(refusal === null, 'Z9: a position is a page end of the history')
    while ((this.#outstanding[0] ?? Infinity) <= reached) this.#outstanding.shift()
    if (this.#pendingCommit === 'no') this.#pendingCommit = 'new'
    if (this.#state.quorum !== quorum) this.advanceCommit()
  }

  /** Notes that a learner has forwarded writes, and so waits for the next page. */
  noteForwarded(): void {
    this.#hasForwarded = true
  }

  /**
   * Sends LEADER-ACK if a learner waits for pages that are durable here, but not committed. It goes to all eligible
   * followers, so that a client that learns of the write can read it at any of them, as after a COMMIT.
   */
  acknowledge(): void {
    if (this.unsaved !== null) return
    const { id, configurations, quorum, lastCommitted } = this.#state
    const durable = this.#positions.get(id) ?? 0
    const awaited = Math.min(durable, this.#awaitedUpTo)
    // Only the leader commits a configuration (Z18).
    if (awaited <= lastCommitted || configurations.before !== null) return
    for (const learner of this.#learners.values()) {
      const { peer, stage } = learner
      if (stage !== 'synced') continue
      const upTo = Math.min(durable, this.#leases.receivedByHolders(peer)) as Zxid
      if (Math.min(upTo, awaited) <= Math.max(lastCommitted, learner.leaderAckedUpTo)) continue
      if (!quorum.includes([id, peer])) continue
      learner.leaderAckedUpTo = upTo
      if (upTo > this.#leaderAckedUpTo) this.#leaderAckedUpTo = upTo
      this.#state.send(peer, { type: 'leader-ack', upTo })
    }
  }

  /**
   * Delays COMMIT by one step. A client often writes again as soon as its write is committed; then
   * COMMIT and the new PROPOSAL travel together, and each follower wakes up once instead of twice. With shared storage,
   * a commit takes so long that the step costs more than it saves.
   */
  endStep(): void {
    if (this.#pendingCommit === 'due' || this.unsaved !== null) this.announce()
    if (this.#pendingCommit === 'no') return
    this.#pendingCommit = 'due'
    this.#state.output.stepAgain()
  }

  /** Sends the last commit to every synced learner, unless they know it already. */
  announce(): void {
    if (this.#pendingCommit === 'no') return
    this.#pendingCommit = 'no'
    const { lastCommitted, machine } = this.#state
    const digest = machine.end.last === lastCommitted ? this.#digestIfDue() : ''
    const commit = { type: 'commit', upTo: lastCommitted, digest } as const
    for (const { peer, stage } of this.#learners.values()) {
      if (stage === 'synced') this.#state.send(peer, commit)
    }
  }

  /**
   * Returns the digest once per heartbeat, otherwise ''. Hashing after every page would cost too
   * much (D1).
   */
  #digestIfDue(): string {
    const { nowMs, options, machine } = this.#state
    if (nowMs < this.#nextDigestMs) return ''
    this.#nextDigestMs = nowMs + options.timing.heartbeatMs
    return machine.digest
  }

  #isVoterCatchingUp(): boolean {
    for (const { peer, stage, sync } of this.#learners.values()) {
      const catchesUp = stage === 'syncing' && sync?.catchesUp === true
      if (catchesUp && this.#state.quorum.voters.has(peer)) return true
    }
    return false
  }

  /**
   * Proposes the pages that the state machine has ready, up to `maxPagesOutstanding`. While a voter catches up, only
   * one page is in flight. Otherwise the voter might never catch up under constant load, and another failure could cost
   * the quorum.
   */
  propose(): void {
    const { machine, history, options, isThrottled, nowMs } = this.#state
    while (this.#outstanding.length < options.limits.maxPagesOutstanding) {
      if (this.#outstanding.length > 0 && this.#isVoterCatchingUp()) return
      if (isThrottled && nowMs - this.#proposedMs < throttledPageMs) return
      const draft = machine.nextDraft(history.end)
      if (draft === null) return
      this.announce()
      const page = options.codec.encode(draft)
      this.#state.append({ type: 'page', page })
      this.#outstanding.push(page.last)
      this.unsaved?.onProposed(page, draft.txns)
      this.#proposedMs = nowMs
      const proposal = { type: 'proposal', page } as const
      for (const { peer, sync } of this.#learners.values()) {
        if (sync?.enrolled === true) this.#state.send(peer, proposal)
      }
      if (this.#hasForwarded) this.#awaitedUpTo = page.last
      this.#hasForwarded = false
    }
  }
}
