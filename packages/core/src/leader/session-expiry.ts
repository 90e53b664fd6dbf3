/**
 * Decides when sessions expire, on the leader's monotonic clock, and which session heartbeats the
 * leader may acknowledge. The expiry itself is a txn.
 *
 * Each peer sends the heartbeats of the sessions that it hosts in numbered lists, and extends their leases when a list
 * is acknowledged. A deposed leader must not extend leases, so each list waits for a quorum round: an exchange of pings
 * in which a quorum confirms the leadership.
 *
 * The clock for deadlines advances by at most one second per tick. After a pause the leader has not yet
 * read the heartbeats that arrived in the meantime, and its own pause must not expire sessions.
 *
 * A heartbeat counts even if the session has moved away from its sender. The former host may not
 * know that yet; its heartbeat is still true, and it relies on the acknowledgement.
 *
 * Invariants: S4 a session expires only if no session heartbeat arrived for its whole timeout, and
 * not before this leadership has lasted that long; S8 a heartbeat is acknowledged only after a
 * quorum round that began after the heartbeat arrived.
 */
import type { PeerId, SessionId } from '../ids.ts'
import type { SessionRecord } from '../tree/snapshot.ts'
import type { SessionHeartbeats } from '../step/messages.ts'

/** Maximum time that one tick adds to the clock. A leader ticks many times per second. */
const maxTickMs = 1_000

interface Deadline {
  readonly timeoutMs: number
  atMs: number
  /** True while the expiry waits to become a txn. */
  isDue: boolean
}

/** The lists of session heartbeats from one peer. */
interface Acknowledgement {
  lastNumber: number
  acknowledged: number
  /** Lists that wait for a round, oldest first. */
  waiting: { number: number; readonly round: number }[]
}

export class SessionExpiry {
  readonly #deadlines = new Map<SessionId, Deadline>()
  readonly #byPeer = new Map<PeerId, Acknowledgement>()
  #clockMs = 0
  #lastTickMs: number
  /** No deadline is earlier than this. */
  #earliestMs = Infinity

  constructor(nowMs: number) {
    this.#lastTickMs = nowMs
  }

  /** No session is due before this time, on the clock of `tick`. */
  get earliestMs(): number {
    return this.#lastTickMs + this.#earliestMs - this.#clockMs
  }

  /** Gives a session its full timeout from now, and `graceMs` more if a former owner may still confirm it (U15). */
  add(session: SessionRecord, graceMs = 0): void {
    const { id, timeoutMs } = session
    const atMs = this.#clockMs + timeoutMs + graceMs
    this.#deadlines.set(id, { timeoutMs, atMs, isDue: false })
    this.#earliestMs = Math.min(this.#earliestMs, atMs)
  }

  remove(id: SessionId): void {
    this.#deadlines.delete(id)
  }

  /** Renews the timeout of a session that moved: its client has just connected to a peer. */
  onMoved(id: SessionId): void {
    const deadline = this.#deadlines.get(id)
    if (deadline !== undefined) deadline.atMs = this.#clockMs + deadline.timeoutMs
  }

  /** Returns the sessions whose deadline has passed since the last tick. */
  tick(nowMs: number): readonly SessionId[] {
    this.#clockMs += Math.min(nowMs - this.#lastTickMs, maxTickMs)
    this.#lastTickMs = nowMs
    if (this.#clockMs < this.#earliestMs) return []
    const due: SessionId[] = []
    this.#earliestMs = Infinity
    for (const [id, deadline] of this.#deadlines) {
      if (deadline.isDue) continue
      if (deadline.atMs <= this.#clockMs) {
        deadline.isDue = true
        due.push(id)
      } else if (deadline.atMs < this.#earliestMs) {
        this.#earliestMs = deadline.atMs
      }
    }
    return due
  }

  /**
   * Returns true if a due session is still past its deadline. Called just before the expiry txn is created, so that a
   * heartbeat that arrived in the meantime keeps the session alive (S4).
   */
  isOver(id: SessionId): boolean {
    const deadline = this.#deadlines.get(id)
    if (deadline === undefined) return false
    if (deadline.atMs <= this.#clockMs) return true
    deadline.isDue = false
    this.#earliestMs = Math.min(this.#earliestMs, deadline.atMs)
    return false
  }

  /** Accepts a list of session heartbeats. `round` is the next round to begin. */
  onSessionHeartbeats(from: PeerId, proofs: SessionHeartbeats, round: number): void {
    for (const [id, ageMs] of proofs.sessions) {
      const deadline = this.#deadlines.get(id)
      if (deadline === undefined || !(ageMs >= 0)) continue
      deadline.atMs = Math.max(deadline.atMs, this.#clockMs - ageMs + deadline.timeoutMs)
    }
    const known = this.#byPeer.get(from)
    if (known === undefined || proofs.number <= known.lastNumber) {
      // The first list in this leadership, or the first after a restart of that peer.
      const waiting = [{ number: proofs.number, round }]
      this.#byPeer.set(from, { lastNumber: proofs.number, acknowledged: 0, waiting })
      return
    }
    known.lastNumber = proofs.number
    const newest = known.waiting.at(-1)
    if (newest?.round === round) newest.number = proofs.number
    else known.waiting.push({ number: proofs.number, round })
  }

  /** Acknowledges the lists that waited for this round or an earlier one. */
  onRoundConfirmed(round: number): void {
    for (const known of this.#byPeer.values()) {
      while ((known.waiting[0]?.round ?? Infinity) <= round) {
        known.acknowledged = known.waiting.shift()?.number ?? known.acknowledged
      }
    }
  }

  /** Returns the number of this peer's last acknowledged list; 0 if there is none. */
  acknowledged(peer: PeerId): number {
    return this.#byPeer.get(peer)?.acknowledged ?? 0
  }

  /** Forgets a peer whose link is gone. After a restart, its numbers start from 1 again. */
  forget(peer: PeerId): void {
    this.#byPeer.delete(peer)
  }
}
