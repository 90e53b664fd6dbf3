/**
 * Tells how far the log has *spread*: up to which zxid every peer of 0.10.0 that is in contact with the leader has received
 * it. Those hold no read leases, so their local reads of web sessions rely on each save waiting for that.
 *
 * The leader knows it from the ACKs of its learners. A learner asks once in each conversation, and is then told of
 * every change. Nothing is computed or sent until a peer asks.
 */
import type { PeerId } from '../ids.ts'
import { leaseProtocolVersion, type SpreadMessage } from '../step/messages.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import type { Learner } from './learner.ts'
import type { ZabState } from './state.ts'
import type { Zab } from './zab.ts'

/** A learner that takes longer to acknowledge a committed page is left out, until it has caught up. */
const maxLagMs = 500
/** The spread while there is nobody to wait for. It never changes, so it costs no messages. */
const everywhere = Number.MAX_SAFE_INTEGER as Zxid

interface Progress {
  /** The last commit at `sinceMs`, which the learner had not acknowledged then. */
  awaited: Zxid
  sinceMs: number
  isOverdue: boolean
  /** The last spread that the learner was told, if it has asked. */
  told: Zxid | undefined
}

export class Spread {
  /** As of the last step. It is at least the end of this peer's log if there is nobody to wait for, or no leader. */
  upTo = zeroZxid
  /** True once a session of this peer has asked. */
  isWanted = false
  readonly #state: ZabState
  readonly #zab: Zab
  readonly #progress = new WeakMap<Readonly<Learner>, Progress>()
  #wasAsked = false
  /** What the current leader has reported; `undefined` until it is asked. */
  #reported: Zxid | undefined

  constructor(state: ZabState, zab: Zab) {
    this.#state = state
    this.#zab = zab
  }

  onMessage(from: PeerId, message: SpreadMessage): void {
    if (message.type === 'spread') {
      if (from === this.#zab.followed && this.#reported !== undefined) this.#reported = message.upTo
      return
    }
    const learner = this.#zab.servedLearners?.get(from)
    if (learner === undefined) return
    this.#progressOf(learner).told = zeroZxid
    this.#wasAsked = true
  }

  endStep(): void {
    if (!this.isWanted && !this.#wasAsked) return
    const { servedLearners, followed } = this.#zab
    if (followed === 0) this.#reported = undefined
    this.upTo = servedLearners === null ? this.#askLeader(followed) : this.#measure(servedLearners)
  }

  #askLeader(leader: PeerId): Zxid {
    const { history, members } = this.#state
    // Of two members, the other one has proposed the write.
    if (!this.isWanted || leader === 0 || members.length <= 2) return history.end.last
    if (this.#reported === undefined) this.#state.send(leader, { type: 'spread-request' })
    return (this.#reported ??= zeroZxid)
  }

  #measure(learners: ReadonlyMap<PeerId, Readonly<Learner>>): Zxid {
    let upTo = everywhere
    for (const learner of learners.values()) {
      if (this.#isAwaited(learner)) upTo = Math.min(upTo, learner.ackedUpTo) as Zxid
    }
    for (const learner of learners.values()) {
      const progress = this.#progressOf(learner)
      if (progress.told === undefined || progress.told === upTo) continue
      progress.told = upTo
      this.#state.send(learner.peer, { type: 'spread', upTo })
    }
    return upTo
  }

  #isAwaited(learner: Readonly<Learner>): boolean {
    const isOlder = this.#state.protocolVersionOf(learner.peer) < leaseProtocolVersion
    if (learner.stage !== 'synced' || !isOlder) return false
    const { nowMs, lastCommitted } = this.#state
    const progress = this.#progressOf(learner)
    const isLate = nowMs - progress.sinceMs > maxLagMs
    if (learner.ackedUpTo < progress.awaited) progress.isOverdue ||= isLate
    else {
      progress.isOverdue &&= isLate && learner.ackedUpTo < lastCommitted
      progress.awaited = lastCommitted
      progress.sinceMs = nowMs
    }
    return !progress.isOverdue
  }

  #progressOf(learner: Readonly<Learner>): Progress {
    let progress = this.#progress.get(learner)
    if (progress === undefined) {
      progress = { awaited: zeroZxid, sinceMs: 0, isOverdue: false, told: undefined }
      this.#progress.set(learner, progress)
    }
    return progress
  }
}
