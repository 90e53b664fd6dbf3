/**
 * The leader's side of read leases (held-lease.ts): grants them, limits commits to what their holders have received, and
 * outwaits the leases of earlier epochs.
 *
 * A holder that dies or freezes pauses the commits until its lease ends. One that lags gets no new lease for a while, so
 * that it pauses them only once.
 *
 * Invariant C12: a page commits only once every noted holder has received it.
 */
import type { PeerId } from '../ids.ts'
import { readLeaseMs } from '../limits.ts'
import type { LeaseMessage, LeaseNote } from '../step/messages.ts'
import type { Zxid } from '../zxid.ts'
import type { Heartbeat } from './heartbeat.ts'
import type { Learner } from './learner.ts'
import { anyMember } from './noted-leases.ts'
import type { Starvation } from './starvation.ts'
import type { ZabState } from './state.ts'

/** A holder that lacks a quorum's page for `renewMs` is not renewed. After `lateMs`, it must keep up for `probationMs`. */
const lag = { renewMs: 50, lateMs: 250, probationMs: 10_000 }

interface Request {
  readonly holder: PeerId
  readonly number: number
  /** The first round whose ping names the holder. */
  readonly round: number
}

/** How well a learner that wants a lease keeps up with the quorum. */
interface Pace {
  /** The quorum's position at `sinceMs`. The learner lags until it has received that. */
  awaited: number
  sinceMs: number
  barredUntilMs: number
}

export class GrantedLeases {
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<PeerId, Learner>
  readonly #heartbeat: Heartbeat
  readonly #starvation: Starvation
  readonly #paces = new Map<PeerId, Pace>()
  #requests: Request[] = []
  /** The round that tells the learners of the return of this peer's own lease. */
  #returnRound = 0
  /** False once this leader hands over. */
  #isGranting = true

  constructor(
    state: ZabState,
    learners: ReadonlyMap<PeerId, Learner>,
    heartbeat: Heartbeat,
    starvation: Starvation,
  ) {
    this.#starvation = starvation
    this.#state = state
    this.#learners = learners
    this.#heartbeat = heartbeat
    this.inherit(state.notedLeases.all)
  }

  /** True once the next leader would not wait for this one's own lease. */
  get isOwnReturned(): boolean {
    return !this.#state.heldLease.isAsked && this.#heartbeat.confirmedRound >= this.#returnRound
  }

  /** Adds the notes that a peer has brought from earlier epochs. This leader has dropped its own lease. */
  inherit(notes: readonly LeaseNote[]): void {
    const { id, notedLeases, configurations } = this.#state
    const members = [configurations.before, configurations.inForce]
      .flatMap((configuration) => configuration?.members ?? [])
      .filter(({ hasLeft }) => hasLeft === undefined)
    for (const [holder, leftMs] of notes) {
      const holders = holder === anyMember ? members.map((member) => member.id) : [holder]
      for (const one of holders) notedLeases.note(one, leftMs)
    }
    notedLeases.forget(anyMember)
    notedLeases.forget(id)
  }

  /**
   * Call this at ACK-LD. The learner has dropped its lease, and no former leader can grant it another, now that a quorum has
   * promised this epoch.
   */
  onJoined(peer: PeerId): void {
    this.#state.notedLeases.forget(peer)
  }

  /** The note stays, because the holder may not have noticed that its link is gone. */
  onLearnerGone(peer: PeerId): void {
    this.#forgetRequests(peer)
  }

  /** Returns the end of the log that all holders have received. A holder knows itself what it has, so it may be left out. */
  receivedByHolders(except?: PeerId): number {
    const { id, notedLeases } = this.#state
    let upTo = Infinity
    for (const holder of notedLeases.holders) {
      if (holder === id || holder === except) continue
      upTo = Math.min(upTo, this.#learners.get(holder)?.receivedUpTo ?? 0)
    }
    return upTo
  }

  onMessage(from: PeerId, message: LeaseMessage): void {
    if (message.type === 'lease-request') return this.#onRequest(from, message.number)
    this.#forgetRequests(from)
    this.#paces.delete(from)
    this.#state.notedLeases.forget(from)
    // The learners' notes would delay the next leader.
    const round = this.#heartbeat.requestRound()
    if (from === this.#state.id) this.#returnRound = round
  }

  stopGranting(): void {
    this.#isGranting = false
  }

  /** Renews or returns this peer's own lease, and notes which learners lag behind what a quorum has. */
  step(quorumPosition: number): void {
    const { id, heldLease, nowMs, checksSilence } = this.#state
    const message = heldLease.nextMessage(this.#isGranting)
    if (message !== null) this.onMessage(id, message)
    for (const [peer, pace] of this.#paces) {
      if (checksSilence && this.#lagMsOf(peer, pace) > lag.lateMs)
        pace.barredUntilMs = nowMs + lag.probationMs
      if ((this.#learners.get(peer)?.receivedUpTo ?? Infinity) < pace.awaited) continue
      pace.awaited = quorumPosition
      pace.sinceMs = nowMs
    }
  }

  /** Grants the leases that a quorum has now noted. `readIndex` is an upper bound of all commits so far. */
  onRoundConfirmed(round: number, readIndex: Zxid): void {
    if (this.#requests.length === 0) return
    const { id, heldLease, history } = this.#state
    const noted = this.#requests.filter((request) => request.round <= round)
    this.#requests = this.#requests.filter((request) => request.round > round)
    for (const { holder, number } of noted) {
      if (!this.#mayHold(holder)) continue
      if (holder === id) heldLease.onGrant(number, readIndex)
      else this.#state.send(holder, { type: 'lease-grant', number, upTo: readIndex })
    }
    heldLease.onReceived(history.end.last)
  }

  #onRequest(holder: PeerId, number: number): void {
    const { notedLeases, heartbeatMs } = this.#state
    if (!this.#keepsUp(holder) || !this.#mayHold(holder)) return
    const outlastsHeartbeat = notedLeases.leftMs(holder) > heartbeatMs + readLeaseMs / 5
    const round = outlastsHeartbeat ? this.#heartbeat.nextRound : this.#heartbeat.requestRound()
    notedLeases.note(holder)
    this.#forgetRequests(holder, round)
    this.#requests.push({ holder, number, round })
  }

  #keepsUp(holder: PeerId): boolean {
    const { id, nowMs } = this.#state
    if (holder === id) return true
    if (this.#starvation.isStarved(holder)) return false
    const pace = this.#paces.get(holder) ?? { awaited: 0, sinceMs: nowMs, barredUntilMs: -Infinity }
    this.#paces.set(holder, pace)
    return nowMs >= pace.barredUntilMs && this.#lagMsOf(holder, pace) <= lag.renewMs
  }

  #lagMsOf(peer: PeerId, { awaited, sinceMs }: Pace): number {
    const receivedUpTo = this.#learners.get(peer)?.receivedUpTo ?? Infinity
    return receivedUpTo < awaited ? this.#state.nowMs - sinceMs : 0
  }

  #mayHold(holder: PeerId): boolean {
    const state = this.#state
    if (!this.#isGranting || state.isPaused() || state.configurations.before !== null) return false
    // `anyMember` covers nobody else.
    return state.members.some(({ id, hasLeft }) => id === holder && hasLeft === undefined)
  }

  /** Forgets a holder's requests that wait for this round or a later one. */
  #forgetRequests(holder: PeerId, fromRound = 0): void {
    this.#requests = this.#requests.filter((one) => one.holder !== holder || one.round < fromRound)
  }
}
