/**
 * Tracks the lease of each session that this peer hosts. The peer sends session heartbeats to the leader in numbered
 * lists. A lease ends 90 % of the session timeout after the last acknowledged heartbeat: 9 s for a timeout of 10 s. The
 * other 10 % allow for clock drift. After this deadline the session is suspended, until a newer heartbeat is
 * acknowledged or the txn that ends the session is applied.
 *
 * When a machine sleeps, the wall clock runs ahead of the monotonic clock. The difference counts as elapsed time.
 *
 * Invariant S8: a session is never considered alive once its expiry may be committed. An acknowledgement that arrives
 * before the deadline proves that the leader had not expired the session. After the deadline the leader may already
 * have proposed the expiry, so an acknowledgement only counts once everything proposed by then is applied here.
 */
import type { SessionId } from '../ids.ts'
import type { SessionHeartbeats } from '../step/messages.ts'
import type { Zxid } from '../zxid.ts'
import { Fifo } from '../fifo.ts'
import { maxClockNoiseMs } from '../limits.ts'

/** Leaves a tenth of the timeout for clocks that are up to 5 % too fast or too slow. */
export const leaseFraction = 0.9
/** Maximum number of heartbeats that a session sends within one session timeout. */
const heartbeatsPerTimeout = 10
/** Minimum time between two lists of session heartbeats, for any number of sessions. */
const minListMs = 20
/** Maximum number of unacknowledged lists. The oldest is dropped, since newer lists cover the same sessions. */
const maxLists = 512

interface Lease {
  readonly timeoutMs: number
  /** Time of the last message of a ZooKeeper client; `null` for a session of this application. */
  heardMs: number | null
  deadlineMs: number
  /** True if the session gets no more heartbeats. */
  isAbandoned: boolean
  /** When the session's last heartbeat was sent, and the time at which that heartbeat reported it alive. */
  lastSentMs: number
  reportedAliveMs: number
  /** A suspended session gets this deadline once `upTo` is applied. */
  resumption: { deadlineMs: number; readonly upTo: Zxid } | null
}

/** A list that was sent and is not acknowledged yet. */
interface SentList {
  readonly number: number
  /** Each session, with the time at which it was reported alive. */
  readonly sessions: readonly (readonly [SessionId, reportedAliveMs: number])[]
}

/** All times inside are on the monotonic clock plus the time that the machine has slept. */
export class LocalDeadlines {
  readonly #leases = new Map<SessionId, Lease>()
  readonly #sent = new Fifo<SentList>()
  readonly #resuming = new Set<SessionId>()
  #nowMs = 0
  /** When the application was last seen running, on the clock of this class. */
  #appAliveMs = -Infinity
  /** The same moment on the monotonic clock, as passed to `tick`. */
  #appAliveMonotonicMs = -Infinity
  #sleptMs = 0
  /** How far the wall clock is ahead of the monotonic one. */
  #wallAheadMs: number | null = null
  #lastNumber = 0
  #nextListMs = 0
  /** A lower bound of all future deadlines. */
  #earliestMs = Infinity

  /** The current time, on the clock that `open` uses. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** No session is suspended between now and this time, on the monotonic clock. */
  get earliestMs(): number {
    if (this.#earliestMs <= this.#nowMs) {
      this.#earliestMs = Infinity
      for (const { deadlineMs } of this.#leases.values()) {
        if (deadlineMs > this.#nowMs) this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
      }
    }
    return this.#earliestMs - this.#sleptMs
  }

  /** Advances the clock. `appAliveMs` is when the application was last seen running: if it hangs, heartbeats stop. */
  tick(nowMs: number, wallMs: number, appAliveMs: number): void {
    const aheadMs = wallMs - nowMs
    const jumpMs = aheadMs - (this.#wallAheadMs ?? aheadMs)
    this.#wallAheadMs = aheadMs
    const sleptBeforeMs = this.#sleptMs
    if (jumpMs > maxClockNoiseMs) this.#sleptMs += jumpMs
    if (appAliveMs > this.#appAliveMonotonicMs) {
      // Unless it was seen just now, the application may have run before the machine slept.
      this.#appAliveMs = appAliveMs + (appAliveMs >= nowMs ? this.#sleptMs : sleptBeforeMs)
      this.#appAliveMonotonicMs = appAliveMs
    }
    this.#nowMs = nowMs + this.#sleptMs
  }

  /** Adds a session. The request that created it, sent at `sentMs`, is its first session heartbeat. */
  open(id: SessionId, timeoutMs: number, sentMs: number): void {
    const deadlineMs = sentMs + leaseFraction * timeoutMs
    this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
    this.#leases.set(id, {
      timeoutMs,
      heardMs: null,
      deadlineMs,
      isAbandoned: false,
      lastSentMs: -Infinity,
      reportedAliveMs: -Infinity,
      resumption: null,
    })
    this.#nextListMs = 0
  }

  close(id: SessionId): void {
    this.#leases.delete(id)
    this.#resuming.delete(id)
  }

  /** Stops the session's heartbeats, so that it is suspended and then expires. */
  abandon(id: SessionId): void {
    const lease = this.#leases.get(id)
    if (lease !== undefined) lease.isAbandoned = true
  }

  /** Records a message from the session's client. From now on, only client messages keep the session alive. */
  hear(id: SessionId): void {
    const lease = this.#leases.get(id)
    if (lease !== undefined) lease.heardMs = this.#nowMs
  }

  /** Returns the monotonic time at which the session will be suspended, unless a heartbeat renews its lease. */
  deadlineOf(id: SessionId): number | undefined {
    const lease = this.#leases.get(id)
    return lease === undefined ? undefined : lease.deadlineMs - this.#sleptMs
  }

  /** Returns the next list of session heartbeats, or `null` if none is due. */
  take(): SessionHeartbeats | null {
    if (this.#nowMs < this.#nextListMs) return null
    const listed: [SessionId, number][] = []
    let nextMs = Infinity
    for (const [id, lease] of this.#leases) {
      if (lease.isAbandoned) continue
      const pauseMs = lease.timeoutMs / heartbeatsPerTimeout
      const aliveMs = lease.heardMs ?? this.#appAliveMs
      if (aliveMs > lease.reportedAliveMs && this.#nowMs - lease.lastSentMs >= pauseMs) {
        listed.push([id, aliveMs])
        lease.lastSentMs = this.#nowMs
        lease.reportedAliveMs = aliveMs
      }
      nextMs = Math.min(nextMs, lease.lastSentMs + pauseMs)
    }
    this.#nextListMs = Math.max(nextMs, this.#nowMs + minListMs)
    if (listed.length === 0) return null
    this.#lastNumber += 1
    this.#sent.push({ number: this.#lastNumber, sessions: listed })
    if (this.#sent.size > maxLists) this.#sent.shift()
    const ageOf = (aliveMs: number): number => Math.max(0, this.#nowMs - aliveMs)
    const sessions = listed.map(([id, aliveMs]) => [id, ageOf(aliveMs)] as const)
    return { number: this.#lastNumber, sessions }
  }

  /**
   * Handles the leader's acknowledgement of all lists up to `number`. `proposed` is the leader's last proposed zxid at
   * that moment, `applied` the last zxid applied here.
   */
  onAcknowledged(number: number, proposed: Zxid, applied: Zxid): void {
    // A number that was never sent acknowledges a list from before a restart of this peer.
    if (number > this.#lastNumber) return
    while ((this.#sent.first?.number ?? Infinity) <= number) {
      const list = this.#sent.shift() as SentList
      for (const [id, reportedAliveMs] of list.sessions) {
        const lease = this.#leases.get(id)
        if (lease !== undefined) this.#renew(id, lease, reportedAliveMs, proposed)
      }
    }
    this.onApplied(applied)
  }

  /** Ends the suspension of sessions that waited for `applied` and still exist. */
  onApplied(applied: Zxid): void {
    if (this.#resuming.size === 0) return
    for (const id of this.#resuming) {
      const lease = this.#leases.get(id)
      const resumption = lease?.resumption ?? null
      if (lease === undefined || resumption === null || resumption.upTo > applied) continue
      lease.deadlineMs = resumption.deadlineMs
      this.#earliestMs = Math.min(this.#earliestMs, lease.deadlineMs)
      lease.resumption = null
      this.#resuming.delete(id)
    }
  }

  /** Forgets all sent lists, because the link to the leader is gone. */
  forgetSent(): void {
    this.#sent.clear()
    this.#nextListMs = 0
    for (const lease of this.#leases.values()) {
      lease.lastSentMs = -Infinity
      lease.reportedAliveMs = -Infinity
      lease.resumption = null
    }
    this.#resuming.clear()
  }

  /**
   * Extends a lease after an acknowledged heartbeat. A valid lease is extended at once. A suspended session resumes
   * only when the txns up to `proposed` are applied, because its expiry may be among them.
   */
  #renew(id: SessionId, lease: Lease, reportedAliveMs: number, proposed: Zxid): void {
    const deadlineMs = reportedAliveMs + leaseFraction * lease.timeoutMs
    if (this.#nowMs < lease.deadlineMs) {
      lease.deadlineMs = Math.max(lease.deadlineMs, deadlineMs)
    } else if (lease.resumption !== null && this.#nowMs < lease.resumption.deadlineMs) {
      // The heartbeat that will end the suspension is still valid, so nothing more needs to be applied.
      lease.resumption.deadlineMs = Math.max(lease.resumption.deadlineMs, deadlineMs)
    } else {
      lease.resumption = { deadlineMs, upTo: proposed }
      this.#resuming.add(id)
    }
  }
}
