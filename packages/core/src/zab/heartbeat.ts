/**
 * The leader's heartbeat: pings the learners, runs the quorum rounds (rounds.ts), and checks that a
 * quorum still answers.
 *
 * A round is a numbered ping. Once a quorum has echoed the number, the leader knows that it still led when the round
 * began. Pongs also carry `proofs`: the heartbeats of the client sessions that the learner hosts.
 *
 * An established leader must hear from a quorum of synced learners. Until it is established, it stays leader as
 * long as a quorum makes progress. Its pings carry a `progress` counter that rises only while this check passes.
 * A learner that is not synced yet keeps waiting while the counter rises, so a slow disk, its own or
 * the leader's, does not abort the synchronization.
 */
import type { PeerId } from '../ids.ts'
import { countedIn, type Learner, type Received } from './learner.ts'
import { Rounds } from './rounds.ts'
import type { ZabState } from './state.ts'

export class Heartbeat {
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<PeerId, Learner>
  readonly #rounds = new Rounds()
  #confirmedRound = 0
  #nextBeatMs = 0
  #progress = 0
  #quorumAliveMs: number

  constructor(state: ZabState, learners: ReadonlyMap<PeerId, Learner>) {
    this.#state = state
    this.#learners = learners
    this.#quorumAliveMs = state.nowMs
  }

  get nextRound(): number {
    return this.#rounds.next
  }

  /** The last round that a quorum confirmed. */
  get confirmedRound(): number {
    return this.#confirmedRound
  }

  /** The next deadline: the next heartbeat, or the time at which the quorum is overdue, whichever comes first. */
  get restsUntilMs(): number {
    return Math.min(this.#nextBeatMs, this.#state.overdueAtMs(this.#quorumAliveMs))
  }

  requestRound(): number {
    return this.#rounds.request()
  }

  forget(peer: PeerId): void {
    this.#rounds.forget(peer)
  }

  /** Sends pings when a heartbeat is due. No round begins until the leader is established. */
  onTick(epoch: number, established: boolean): void {
    const { id, nowMs, heartbeatMs, machine, history } = this.#state
    if (nowMs < this.#nextBeatMs) return
    this.#nextBeatMs = nowMs + heartbeatMs
    if (!established) {
      this.#ping(epoch, 0)
      return
    }
    // The leader hosts sessions too. Deliver and acknowledge their heartbeats directly, as pong and ping would.
    const proofs = machine.takeSessionHeartbeats()
    if (proofs !== null) machine.onSessionHeartbeats(id, proofs)
    machine.onHeartbeatsAcknowledged(machine.proofsAcknowledged(id), history.end.last)
    this.#ping(epoch, this.#rounds.begin(id))
  }

  /** Begins a requested round. Returns true if a quorum has confirmed a new round. */
  endStep(epoch: number): boolean {
    const { id, quorum } = this.#state
    if (this.#rounds.isDue(this.#confirmedRound)) this.#ping(epoch, this.#rounds.begin(id))
    const confirmed = this.#rounds.confirmed(quorum)
    if (confirmed <= this.#confirmedRound) return false
    this.#confirmedRound = confirmed
    return true
  }

  onPong(learner: Learner, epoch: number, pong: Received<'pong'>): void {
    const { machine, nowMs } = this.#state
    learner.lateMs = pong.lateMs ?? 0
    if (pong.progress > learner.progress) {
      learner.progress = pong.progress
      learner.lastProgressMs = nowMs
    }
    if (learner.stage !== 'synced' || pong.epoch !== epoch) return
    // These heartbeats are older than any round that begins from now on, so such a round confirms them.
    if (pong.proofs !== null) machine.onSessionHeartbeats(learner.peer, pong.proofs)
    learner.round = pong.round
    if (learner.counts) this.#rounds.onConfirmation(learner.peer, pong.round)
  }

  /** Returns why the leader must step down, or `null`. With `needsAllVoters`, it does even if it is a quorum alone. */
  checkQuorum(established: boolean, needsAllVoters: boolean): string | null {
    const { id, nowMs, silence, quorum, voters } = this.#state
    const silentPeerMs = silence.ms
    const alive = countedIn(this.#learners.values(), 'acked', 'synced')
    const hasAllVoters = voters.every((voter) => voter === id || this.#learners.has(voter))
    if (!established) {
      for (const { peer, counts, stage, lastProgressMs } of this.#learners.values()) {
        // An ensemble's first epoch needs every voter's promise. Voters that have promised count as alive while they
        // wait.
        const waits = hasAllVoters && stage === 'promised'
        if (counts && (waits || nowMs - lastProgressMs <= silentPeerMs)) alive.push(peer)
      }
    }
    if (quorum.includes([id, ...alive]) && (hasAllVoters || !needsAllVoters)) {
      this.#quorumAliveMs = nowMs
      this.#progress += 1
      return null
    }
    if (nowMs - this.#quorumAliveMs <= silentPeerMs) return null
    return established
      ? 'no quorum of synced learners is heard'
      : 'no quorum made progress within the silent-peer deadline'
  }

  #ping(epoch: number, round: number): void {
    const { machine, history, notedLeases } = this.#state
    const holders = round === 0 || notedLeases.isEmpty ? undefined : [...notedLeases.holders]
    for (const { peer } of this.#learners.values()) {
      this.#state.send(peer, {
        type: 'ping',
        epoch,
        round,
        proofsAcknowledged: machine.proofsAcknowledged(peer),
        proposed: history.end.last,
        progress: this.#progress,
        ...(holders !== undefined && { holders }),
      })
    }
  }
}
