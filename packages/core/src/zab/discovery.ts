/**
 * DISCOVERY on the side of the elected leader: chooses an epoch above every epoch that a quorum has
 * promised, and checks that no voter in that quorum has a more recent history.
 *
 *   FOLLOWERINFO from a quorum → choose the epoch, make it durable here, send LEADERINFO
 *   ACKEPOCH from a quorum     → the history is final for this epoch; write currentEpoch
 *
 * An ensemble's first election, its "founding", needs all voters instead of a quorum. A *learner* is a follower or
 * observer. New epochs are made only here.
 *
 * Invariants: an epoch has one leader (Z1); a promise is durable before it is sent (Z2); the leader has all committed
 * txns (Z11); epochs never overflow (Z16); a peer that has lost its store does not count in a quorum (Z19).
 */
import { assert } from '../assert.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import type { EnsembleId } from '../ids.ts'
import type { LogRecord } from '../step/log-record.ts'
import { maxEpoch, type Zxid } from '../zxid.ts'
import { countedIn, type Learner, type Received } from './learner.ts'
import type { ZabState } from './state.ts'

/** The id for the ensemble that a leader founds; `null` if the ensemble exists already. */
export type FoundingId = EnsembleId | null

export class Discovery {
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<number, Learner>
  /**
   * This peer's history when it won the election. An ACKEPOCH that shows a more recent one ends the
   * leadership.
   */
  readonly #wonWith: { readonly epoch: number; readonly last: Zxid }
  readonly #foundingId: FoundingId
  #epoch = 0
  /** The sequence number of the log append with this peer's own promise. */
  #promiseSeq = 0
  #isOwnPromiseDurable = false
  #hasQuorum = false

  constructor(state: ZabState, learners: ReadonlyMap<number, Learner>, foundingId: FoundingId) {
    this.#state = state
    this.#learners = learners
    this.#foundingId = foundingId
    this.#wonWith = { epoch: state.currentEpoch, last: state.history.end.last }
  }

  /** The chosen epoch, or 0. */
  get epoch(): number {
    return this.#epoch
  }

  /**
   * True once a quorum has promised the epoch. This peer's history is then the initial history of
   * the epoch.
   */
  get hasQuorum(): boolean {
    return this.#hasQuorum
  }

  /** True while a founding waits for the promises of all voters. */
  get needsAllVoters(): boolean {
    return this.#foundingId !== null && !this.#hasQuorum
  }

  /**
   * Returns why a learner can never follow in this epoch, or `null`. Such a learner needs a higher
   * epoch.
   */
  refuses({ acceptedEpoch, acceptedLeader }: Learner['info']): string | null {
    if (this.#epoch === 0 || acceptedEpoch < this.#epoch) return null
    if (acceptedEpoch === this.#epoch && acceptedLeader === this.#state.id) return null
    return `epoch ${String(acceptedEpoch)} is promised to peer ${String(acceptedLeader)}`
  }

  /**
   * Returns true if a learner counts in quorums before it is synced, which requires an intact store (Z19).
   *
   * The learner reports this as `counts`. A store without any promise (`acceptedLeader` is 0) may have lost it in a
   * restore from a backup. So such a learner is believed only during a founding, or if server ids are bound to data
   * directories, where a new directory is a new member (F2).
   */
  counts({ counts, acceptedLeader }: Learner['info']): boolean {
    return counts && (acceptedLeader !== 0 || this.needsAllVoters || this.#state.isBound)
  }

  /** Chooses the epoch once a quorum has sent its promises; at a founding, all voters. */
  maybeChooseEpoch(): void {
    const state = this.#state
    if (this.#epoch !== 0) return
    if (!this.#haveEnoughReached('met')) return
    const promises = [...this.#learners.values()].map(({ info }) => info.acceptedEpoch)
    const epoch = Math.max(state.epochFloor, ...promises) + 1
    if (epoch > maxEpoch) {
      state.fail('LIMIT_EXCEEDED', `Z16: epoch ${String(maxEpoch)} was the last of this ensemble`)
      return
    }
    this.#epoch = epoch
    const records: LogRecord[] = []
    if (state.configuration === null) {
      records.push({ type: 'configuration', configuration: this.#foundingConfiguration() })
    }
    records.push({ type: 'accepted-epoch', epoch, leader: state.id })
    this.#promiseSeq = state.append(...records)
  }

  onSynced(seq: number): void {
    if (this.#isOwnPromiseDurable || this.#epoch === 0 || seq < this.#promiseSeq) return
    this.#isOwnPromiseDurable = true
    for (const learner of this.#learners.values()) this.inform(learner)
    this.#updateQuorum()
  }

  /** Sends LEADERINFO, but only after this peer's own promise is durable (Z2). */
  inform(learner: Learner): void {
    const configuration = this.#state.configurations.committed
    if (learner.stage !== 'met' || !this.#isOwnPromiseDurable) return
    assert(configuration !== null, 'Z2: an epoch belongs to an ensemble')
    learner.stage = 'informed'
    this.#state.send(learner.peer, { type: 'leader-info', epoch: this.#epoch, configuration })
  }

  /** Handles an ACKEPOCH. Returns why this leadership must end, or `null`. */
  onAckEpoch(learner: Learner, message: Received<'ack-epoch'>): string | null {
    const { epoch, last } = this.#wonWith
    const later = message.currentEpoch > epoch
    const longer = message.currentEpoch === epoch && message.end.last > last
    const isVoter = this.#state.quorum.voters.has(learner.peer)
    if (learner.counts && isVoter && (later || longer)) {
      return `peer ${String(learner.peer)} has a more recent history`
    }
    learner.stage = 'promised'
    learner.history = message
    this.#updateQuorum()
    return null
  }

  #updateQuorum(): void {
    if (!this.#hasQuorum && this.#isOwnPromiseDurable)
      this.#hasQuorum = this.#haveEnoughReached('promised')
  }

  /**
   * Returns true if enough voters have reached this stage: a quorum, or all of them at a founding.
   * A founding needs all, because any one voter may hold an existing ensemble's id, or txns that the others have lost
   * (Z19).
   */
  #haveEnoughReached(stage: 'met' | 'promised'): boolean {
    const { id, voters, quorum } = this.#state
    const reached = [id, ...countedIn(this.#learners.values(), stage)]
    if (this.#foundingId === null) return quorum.includes(reached)
    return voters.every((voter) => reached.includes(voter))
  }

  /** Keeps the ensemble id that a voter holds from an earlier attempt, if there is one. */
  #foundingConfiguration(): Configuration {
    const ids = [...this.#learners.values()].map(({ info }) => info.ensembleId)
    const ensembleId = ids.find((id) => id !== 0) ?? this.#foundingId
    assert(ensembleId !== null, 'Z19: only a founding has no configuration yet')
    const members = [...this.#state.options.members].sort((a, b) => a.id - b.id)
    return { ensembleId, version: 1, members }
  }
}
