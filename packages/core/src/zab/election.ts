/**
 * ELECTION: a peer without a leader (a "looking" peer) finds out which leader to follow, or that it should lead itself.
 * As in ZooKeeper's fast leader election, every looking voter sends its vote and adopts better ones. A quorum for one
 * vote ends the round. A peer that is not looking answers with its leader, so that late peers can join.
 *
 * Votes compare durable histories, so a peer votes only when all its appends are synced. A peer whose store is empty,
 * corrupt or newly restored may have lost its promises (Z19). It does not vote, but waits for an established leader.
 * The exception is the first election of an ensemble, its "founding": all listed voters are present, and their logs are
 * empty or hold only a restored backup. A peer with an intact store votes even if its configuration does not list it,
 * because that configuration may be stale. It never votes for itself then.
 *
 * Only the discovery phase gives promises, and decides whether the elected peer can lead. A wrong choice here costs
 * time, but never data.
 */
import type { PeerId } from '../ids.ts'
import type { Message, Vote } from '../step/messages.ts'
import type { RoutineStep } from '../step/reason.ts'
import { lostQuorum, type LogContent } from './lost-stores.ts'
import type { ZabState } from './state.ts'
import { isBetterVote, sameVote } from './vote.ts'
import { zeroZxid } from '../zxid.ts'

export type Notification = Extract<Message, { type: 'notification' }>

/** The result of an election. */
export type Elected =
  | { readonly type: 'lead'; readonly founding: boolean }
  | {
      readonly type: 'follow'
      readonly leader: PeerId
      readonly founding: boolean
      /**
       * The leader's round when it was elected. Its notifications from this round or earlier are
       * out of date.
       */
      readonly round: number
    }

/** Number of heartbeats after which a looking peer sends its vote again. */
const heartbeatsBetweenVotes = 2

export class Election {
  readonly phase = 'election'
  readonly #state: ZabState
  readonly #rounds: RoundCounter
  /** Until this time the peer votes only for others, because it has just handed over. */
  readonly #standsAsideUntilMs: number
  /** The last vote of each looking peer, in the current round. */
  readonly #tally = new Map<PeerId, Notification>()
  /**
   * The last notification of each peer that is not looking. It names the leader that the peer
   * follows.
   */
  readonly #claims = new Map<PeerId, Notification>()
  /** When each linked peer was last heard. Every peer is asked often and always answers. */
  readonly #heardMs = new Map<PeerId, number>()
  /** Peers that say they cannot vote. */
  readonly #voteless = new Set<PeerId>()
  #vote: Vote | null = null
  /** The candidates that this peer has voted for in the round `#votedIn`. */
  readonly #votedFor = new Set<PeerId>()
  #votedIn = 0
  #nextVoteMs = 0
  /** When to stop waiting for a better vote, once a quorum agrees. */
  #settledAtMs = Infinity
  #elected: Elected | null = null

  constructor(state: ZabState, rounds: RoundCounter, standsAsideUntilMs: number) {
    this.#state = state
    this.#rounds = rounds
    this.#standsAsideUntilMs = standsAsideUntilMs
  }

  /** The result, or `null`. Once it is set, this phase is over. */
  get elected(): Elected | null {
    return this.#elected
  }

  /** Listed voters without a link to this peer. A founding election waits for them. */
  get missingVoters(): readonly PeerId[] {
    const { id, voters } = this.#state
    return voters.filter((voter) => voter !== id && !this.#state.isLinked(voter))
  }

  /** A peer that takes no part in the election only waits to join. */
  get routineStep(): RoutineStep | null {
    const { isVoter, mayFound, remembers } = this.#state
    const abstains = this.#vote === null || !isVoter || (mayFound && !remembers && this.#isFounded)
    return abstains && this.#lostQuorum === null ? 'joining' : null
  }

  get #lostQuorum(): string | null {
    const { voters, quorum } = this.#state
    return lostQuorum(voters, quorum, (voter) => this.#contentOf(voter))
  }

  get reason(): string {
    const lost = this.#lostQuorum
    if (lost !== null) return lost
    if (this.#vote === null || !this.#state.isVoter) {
      return this.#state.allSynced
        ? 'joining: waits for an established leader'
        : 'waits for the disk'
    }
    if (this.#state.mayFound && !this.#state.remembers) {
      if (this.#isFounded) return 'joining: waits for an established leader'
      const missing = this.missingVoters
      if (missing.length > 0) return `founding: voters ${missing.join(', ')} do not answer yet`
      return 'founding: all voters are here'
    }
    return `election: round ${String(this.#rounds.round)}, votes for peer ${String(this.#vote.leader)}`
  }

  /**
   * True if there is an ensemble already: it has written to the log of another voter, or this peer
   * has learned that its members have changed.
   */
  get #isFounded(): boolean {
    if ((this.#state.configuration?.version ?? 1) > 1) return true
    return [...this.#tally.values()].some(({ empty }) => !empty)
  }

  /** Returns what is in the log of a voter, as far as this election knows; `null` if it does not. */
  #contentOf(voter: PeerId): LogContent | null {
    const { id, damaged, mayFound, history } = this.#state
    if (voter === id) {
      if (damaged !== null) return 'nothing'
      if (!mayFound) return 'pages of the ensemble'
      return history.isEmpty ? 'no page' : 'a restored backup'
    }
    if (this.#voteless.has(voter)) return 'nothing'
    const notification = this.#tally.get(voter)
    if (notification === undefined) return null
    if (!notification.empty) return 'pages of the ensemble'
    // Both a restored log and an empty log after an interrupted founding have a configuration. Assume a backup only if
    // the best candidate so far has txns.
    const isRestored =
      notification.configuration !== null && (this.#vote?.last ?? zeroZxid) > zeroZxid
    return isRestored ? 'a restored backup' : 'no page'
  }

  /** Begins a round once the disk has confirmed every append, and repeats the vote regularly. */
  onTick(): void {
    const { nowMs, allSynced } = this.#state
    this.#dropSilent()
    if (!allSynced) {
      // Other peers speak only when asked. Without their answers the links would break, which tell who else commits.
      if (this.#state.isDiskHung && nowMs >= this.#nextVoteMs) this.#notifyAll(true)
      return
    }
    if (this.#vote === null && this.#votesAtAll()) this.#beginRound()
    // This peer's candidacy can also change without a link event or a message: its pause after a hand-over ends, or a
    // probe brings a configuration in which it is a quorum alone.
    this.#reconsider()
    if (nowMs >= this.#nextVoteMs) this.#notifyAll(true)
    this.#decide()
  }

  onLinkUp(peer: PeerId): void {
    this.#heardMs.delete(peer)
    this.#voteless.delete(peer)
    if (!this.#reconsider() && this.#state.allSynced) this.#notify(peer, true)
  }

  onLinkDown(peer: PeerId): void {
    this.#tally.delete(peer)
    this.#claims.delete(peer)
    if (this.#vote?.leader === peer) this.#beginRound()
    else this.#reconsider()
  }

  onNotification(from: PeerId, message: Notification): void {
    this.#heardMs.set(from, this.#state.nowMs)
    if (this.#counts(from, message)) this.#voteless.delete(from)
    else this.#voteless.add(from)
    this.#reconsider()
    if (message.role === 'looking') this.#onVote(from, message)
    else {
      // A peer that now follows the leader it voted for has only finished this round earlier: keep
      // its vote.
      const { round, vote } = message
      const voted = this.#tally.get(from)?.vote.leader
      if (voted !== vote.leader || round !== this.#rounds.round) this.#tally.delete(from)
      this.#claims.set(from, message)
    }
    if (message.asks) this.#notify(from, false)
    this.#decide()
  }

  /** Disconnects silent peers. Otherwise this peer could rely on one that receives nothing. */
  #dropSilent(): void {
    const { links, nowMs, silence } = this.#state
    for (const peer of [...links]) {
      const heardMs = this.#heardMs.get(peer)
      if (heardMs === undefined) this.#heardMs.set(peer, nowMs)
      else if (silence.hasPassed(heardMs, nowMs)) {
        this.#state.disconnect(peer, 'silent for longer than the silent-peer deadline')
        this.onLinkDown(peer)
      }
    }
  }

  /**
   * Handles the vote of a looking peer. A sender in an older round is sent this peer's vote. A newer round replaces
   * this peer's round and tally. A better vote is adopted and broadcast.
   */
  #onVote(from: PeerId, message: Notification): void {
    this.#claims.delete(from)
    if (this.#vote === null || !this.#counts(from, message)) return
    if (message.round < this.#rounds.round) {
      this.#notify(from, false)
      return
    }
    if (message.round > this.#rounds.round) {
      this.#rounds.round = message.round
      this.#tally.clear()
      this.#tally.set(from, message)
      const own = this.#ownVote()
      this.#adopt(this.#prefers(message.vote, own) ? message.vote : own)
      this.#notifyAll(false)
      return
    }
    this.#tally.set(from, message)
    if (this.#prefers(message.vote, this.#vote)) {
      this.#adopt(message.vote)
      this.#notifyAll(false)
    }
  }

  /**
   * Returns true if `vote` beats `current` and its candidate is reachable. A candidate without a link to this peer may
   * be dead, while other peers keep relaying its vote. Ignoring it is safe: the best candidate that is linked to a
   * quorum sends its vote to those peers directly.
   */
  #prefers(vote: Vote, current: Vote): boolean {
    const { id } = this.#state
    if (vote.leader !== id && !this.#state.isLinked(vote.leader)) return false
    // Others may repeat a vote for this peer from before it lost its store (Z12).
    if (vote.leader === id && !sameVote(vote, this.#ownVote())) return false
    return isBetterVote(vote, current) && !this.#wouldRefuse(vote)
  }

  /**
   * Returns true if the candidate's history is older than this peer's, even if this peer cannot lead itself. The
   * candidate would give up in discovery, and each attempt would use up an epoch (F21).
   */
  #wouldRefuse({ epoch, last }: Vote): boolean {
    const { remembers, currentEpoch, history } = this.#state
    return remembers && (currentEpoch - epoch || history.durable.last - last) > 0
  }

  /** Returns true if this peer counts the sender's vote. */
  #counts(from: PeerId, message: Notification): boolean {
    if (!this.#state.quorum.voters.has(from)) return false
    return message.votes || (message.empty && this.#state.mayFound)
  }

  /** Returns true if this peer's store is intact (`remembers`), or the peer may take part in a founding. */
  #votesAtAll(): boolean {
    const state = this.#state
    return state.remembers || (state.isVoter && state.mayFound)
  }

  #beginRound(): void {
    this.#rounds.round += 1
    this.#tally.clear()
    this.#adopt(this.#ownVote())
    this.#notifyAll(true)
  }

  /**
   * Returns the vote for this peer itself. A peer without links to a quorum could not lead, however
   * long its history is: it offers an empty history, so that the peers that are linked choose among
   * themselves. A peer that is not a voter, or has just handed over, is no candidate: its vote
   * names leader 0.
   */
  #ownVote(): Vote {
    const { id, currentEpoch, history, quorum, links, isVoter } = this.#state
    const standsAside = this.#state.nowMs < this.#standsAsideUntilMs
    if (!isVoter || standsAside) return { leader: 0, epoch: 0, last: zeroZxid }
    const voting = [...links].filter((peer) => !this.#voteless.has(peer))
    if (!quorum.includes([id, ...voting])) return { leader: id, epoch: 0, last: zeroZxid }
    return { leader: id, epoch: currentEpoch, last: history.durable.last }
  }

  /**
   * Updates this peer's own candidacy, which depends on the configuration, its links to voters and
   * the time. Returns true if it sent votes.
   */
  #reconsider(): boolean {
    const vote = this.#vote
    const own = this.#ownVote()
    if (vote === null || sameVote(own, vote)) return false
    if (isBetterVote(own, vote)) {
      this.#adopt(own)
      this.#notifyAll(true)
      return true
    }
    if (vote.leader !== own.leader) return false
    this.#beginRound()
    return true
  }

  #adopt(vote: Vote): void {
    if (this.#votedIn !== this.#rounds.round) this.#votedFor.clear()
    this.#votedIn = this.#rounds.round
    this.#votedFor.add(vote.leader)
    this.#vote = vote
    this.#settledAtMs = Infinity
  }

  #notifyAll(asks: boolean): void {
    const { links, nowMs, options } = this.#state
    this.#nextVoteMs = nowMs + heartbeatsBetweenVotes * options.timing.heartbeatMs
    for (const peer of links) this.#notify(peer, asks)
  }

  /** Sends this peer's vote. `asks` requests the receiver's vote in reply. */
  #notify(to: PeerId, asks: boolean): void {
    const state = this.#state
    state.send(to, {
      type: 'notification',
      role: 'looking',
      round: this.#rounds.round,
      vote: this.#vote ?? this.#ownVote(),
      established: false,
      leadingEpoch: 0,
      empty: this.#vote !== null && state.mayFound,
      votes: this.#vote !== null && state.remembers,
      asks,
      configuration: state.configurations.committed,
    })
  }

  #decide(): void {
    if (this.#elected !== null || !this.#state.allSynced) return
    this.#elected = this.#joinEstablished() ?? this.#joinClaimed() ?? this.#countVotes()
  }

  /**
   * Joins the established leader with the highest epoch at once. Voters and other learners both do
   * this.
   */
  #joinEstablished(): Elected | null {
    let best: Notification | null = null
    for (const [from, claim] of this.#claims) {
      if (claim.role !== 'leader' || !claim.established || claim.vote.leader !== from) continue
      if (best === null || claim.leadingEpoch > best.leadingEpoch) best = claim
    }
    return best === null ? null : this.#follow(best.vote.leader, best.round, false)
  }

  /**
   * Joins a leader that is not established yet: if this peer voted for it in the same round, or if
   * the peers that name it, together with this one, form a quorum. A vote counts even if this peer has
   * found a better candidate since: the leader no longer votes, and the better candidate may need the leader's vote to
   * win.
   */
  #joinClaimed(): Elected | null {
    if (this.#vote === null) return null
    for (const [from, claim] of this.#claims) {
      if (claim.role !== 'leader' || !this.#state.remembers) continue
      const named = [...this.#claims].filter(([, other]) => other.vote.leader === from)
      const supporters = [this.#state.id, ...named.map(([peer]) => peer)]
      const hasVotedForIt = this.#votedFor.has(from) && claim.round === this.#votedIn
      if (hasVotedForIt || this.#state.quorum.includes(supporters)) {
        return this.#follow(from, claim.round, false)
      }
    }
    return null
  }

  /**
   * Returns the result if this peer's candidate has won, otherwise `null`. An ordinary election needs a quorum of peers
   * with intact stores (`remembers`). A founding needs all voters.
   */
  #countVotes(): Elected | null {
    const vote = this.#vote
    if (vote === null || vote.leader === 0) return null
    const { id, quorum, nowMs, options, remembers } = this.#state
    const agreeing = [...this.#tally].filter(([, { vote: theirs }]) => sameVote(theirs, vote))
    const remembering = agreeing.filter(([, { votes }]) => votes).map(([peer]) => peer)
    // A candidate with an empty history cannot lead, even with a quorum of votes. The exception is a new ensemble whose
    // server ids are bound to directories: its voters cannot have lost data, so a quorum is enough (F2).
    const { isBound, mayFound } = this.#state
    const isEligible = vote.epoch > 0 || vote.last > zeroZxid || (isBound && mayFound)
    const isElected = isEligible && quorum.includes(remembers ? [...remembering, id] : remembering)
    const ordinary = isElected && remembers
    const founding = !isElected && this.#canFound(agreeing.length)
    if (!founding && !ordinary) {
      this.#settledAtMs = Infinity
      return null
    }
    // A linked voter that has not agreed may still send a better vote: wait for it.
    if (!this.#allLinkedAgree(agreeing.length)) {
      this.#settledAtMs = Math.min(this.#settledAtMs, nowMs + options.timing.electionSettleMs)
      if (nowMs < this.#settledAtMs) return null
    }
    if (vote.leader === id) return { type: 'lead', founding }
    return this.#follow(vote.leader, this.#rounds.round, founding)
  }

  /**
   * Returns true if every listed voter takes part, and no ensemble has written to any of their
   * logs. After a restore, a quorum must have the backup: only a minority may start empty.
   */
  #canFound(agreeingCount: number): boolean {
    const { voters, mayFound, quorum } = this.#state
    if (!mayFound || this.#isFounded || agreeingCount !== voters.length - 1) return false
    const restored = voters.filter((voter) => this.#contentOf(voter) === 'a restored backup')
    return restored.length === 0 || quorum.includes(restored)
  }

  #allLinkedAgree(agreeingCount: number): boolean {
    const { links, quorum } = this.#state
    const linkedVoters = [...links].filter((peer) => quorum.voters.has(peer))
    return agreeingCount === linkedVoters.length
  }

  #follow(leader: PeerId, round: number, founding: boolean): Elected | null {
    return this.#state.isLinked(leader) ? { type: 'follow', leader, founding, round } : null
  }
}

/**
 * The number of the election round. It outlives each `Election`, and only rises while the peer
 * runs.
 */
export interface RoundCounter {
  round: number
}
