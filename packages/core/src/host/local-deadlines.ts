/**
 * Until when each hosted session may act: its last acknowledged session heartbeat, plus nine tenths
 * of its timeout. The last tenth covers clocks of different speed. After this deadline a session is
 * suspended, until a newer heartbeat is acknowledged or its end is applied.
 *
 * When a machine sleeps, the wall clock runs ahead of the monotonic clock. That difference counts as
 * time that has passed.
 *
 * Invariant S8: a session is never taken to be alive once its end may be committed. An acknowledgement
 * that arrives before the deadline proves that the leader had not ended the session. After the deadline
 * the leader may already have proposed the session's end, so an acknowledgement only counts once
 * everything proposed by then is applied here.
 */
import type { SessionId } from '../ids.ts'
import type { SessionHeartbeats } from '../step/messages.ts'
import type { Zxid } from '../zxid.ts'
import { Fifo } from '../fifo.ts'
import { maxClockNoiseMs } from '../limits.ts'

/** Leaves a tenth of the timeout for clocks that are up to 5 % too fast or too slow. */
const trustedPart = 0.9
/** Maximum number of heartbeats per session and timeout. */
const heartbeatsPerTimeout = 10
/** Minimum time between two lists of session heartbeats, for any number of sessions. */
const minListMs = 20
/** Maximum number of unacknowledged lists. The oldest is dropped: newer ones prove the same sessions. */
const maxLists = 512

interface Life {
  readonly timeoutMs: number
  /** Time of the last message of a ZooKeeper client; `null` for a session of this application. */
  heardMs: number | null
  deadlineMs: number
  /** True if the session gets no more heartbeats. */
  isAbandoned: boolean
  /** Time of the last list with this session, and the moment for which it proved life. */
  listedMs: number
  provedMs: number
  /** A suspended session gets this deadline once `upTo` is applied. */
  resumption: { deadlineMs: number; readonly upTo: Zxid } | null
}

/** A list that was sent and is not acknowledged yet. */
interface SentList {
  readonly number: number
  /** Each session, and the moment for which the list proved its life. */
  readonly sessions: readonly (readonly [SessionId, provedMs: number])[]
}

/** All times inside are on the monotonic clock plus the time that the machine has slept. */
export class LocalDeadlines {
  readonly #lives = new Map<SessionId, Life>()
  readonly #sent = new Fifo<SentList>()
  readonly #resuming = new Set<SessionId>()
  #nowMs = 0
  /** When the application was last seen running: on the clock of this class, and on that of `tick`. */
  #aliveMs = -Infinity
  #seenMs = -Infinity
  #sleptMs = 0
  /** How far the wall clock is ahead of the monotonic one. */
  #wallAheadMs: number | null = null
  #lastNumber = 0
  #nextListMs = 0
  /** No deadline that is still to come is earlier than this. */
  #earliestMs = Infinity

  /** The current time, on the clock that `open` uses. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** No session is suspended between now and this time, on the monotonic clock. */
  get earliestMs(): number {
    if (this.#earliestMs <= this.#nowMs) {
      this.#earliestMs = Infinity
      for (const { deadlineMs } of this.#lives.values()) {
        if (deadlineMs > this.#nowMs) this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
      }
    }
    return this.#earliestMs - this.#sleptMs
  }

  tick(nowMs: number, wallMs: number, appAliveMs: number): void {
    const aheadMs = wallMs - nowMs
    const jumpMs = aheadMs - (this.#wallAheadMs ?? aheadMs)
    this.#wallAheadMs = aheadMs
    const sleptBeforeMs = this.#sleptMs
    if (jumpMs > maxClockNoiseMs) this.#sleptMs += jumpMs
    if (appAliveMs > this.#seenMs) {
      // Unless it was seen just now, the application may have run before the machine slept.
      this.#aliveMs = appAliveMs + (appAliveMs >= nowMs ? this.#sleptMs : sleptBeforeMs)
      this.#seenMs = appAliveMs
    }
    this.#nowMs = nowMs + this.#sleptMs
  }

  /** Adds a session. The request that created it, sent at `sentMs`, is its first session heartbeat. */
  open(id: SessionId, timeoutMs: number, sentMs: number): void {
    const deadlineMs = sentMs + trustedPart * timeoutMs
    this.#earliestMs = Math.min(this.#earliestMs, deadlineMs)
    this.#lives.set(id, {
      timeoutMs,
      heardMs: null,
      deadlineMs,
      isAbandoned: false,
      listedMs: -Infinity,
      provedMs: -Infinity,
      resumption: null,
    })
    this.#nextListMs = 0
  }

  close(id: SessionId): void {
    this.#lives.delete(id)
    this.#resuming.delete(id)
  }

  /** Stops proving the session, so that it is suspended and then expires. */
  abandon(id: SessionId): void {
    const life = this.#lives.get(id)
    if (life !== undefined) life.isAbandoned = true
  }

  /** Notes a message of the session's client. From now on only such messages prove the session. */
  hear(id: SessionId): void {
    const life = this.#lives.get(id)
    if (life !== undefined) life.heardMs = this.#nowMs
  }

  /** Returns when the session is suspended without a new heartbeat, on the monotonic clock. */
  deadlineOf(id: SessionId): number | undefined {
    const life = this.#lives.get(id)
    return life === undefined ? undefined : life.deadlineMs - this.#sleptMs
  }

  /** Returns the next list of session heartbeats, or `null` if there is nothing new to prove. */
  take(): SessionHeartbeats | null {
    if (this.#nowMs < this.#nextListMs) return null
    const listed: [SessionId, number][] = []
    let nextMs = Infinity
    for (const [id, life] of this.#lives) {
      if (life.isAbandoned) continue
      const pauseMs = life.timeoutMs / heartbeatsPerTimeout
      const aliveMs = life.heardMs ?? this.#aliveMs
      if (aliveMs > life.provedMs && this.#nowMs - life.listedMs >= pauseMs) {
        listed.push([id, aliveMs])
        life.listedMs = this.#nowMs
        life.provedMs = aliveMs
      }
      nextMs = Math.min(nextMs, life.listedMs + pauseMs)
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
   * Accepts the leader's acknowledgement of all lists up to `number`. `proposed` is the end of what the
   * leader had proposed at that moment, `applied` the end of what is applied here.
   */
  onAcknowledged(number: number, proposed: Zxid, applied: Zxid): void {
    // A number that was never sent acknowledges a list from before a restart of this peer.
    if (number > this.#lastNumber) return
    while ((this.#sent.first?.number ?? Infinity) <= number) {
      const list = this.#sent.shift() as SentList
      for (const [id, provedMs] of list.sessions) {
        const life = this.#lives.get(id)
        if (life !== undefined) this.#prove(id, life, provedMs, proposed)
      }
    }
    this.onApplied(applied)
  }

  /** Ends the suspension of sessions that waited for `applied` and still exist. */
  onApplied(applied: Zxid): void {
    if (this.#resuming.size === 0) return
    for (const id of this.#resuming) {
      const life = this.#lives.get(id)
      const resumption = life?.resumption ?? null
      if (life === undefined || resumption === null || resumption.upTo > applied) continue
      life.deadlineMs = resumption.deadlineMs
      this.#earliestMs = Math.min(this.#earliestMs, life.deadlineMs)
      life.resumption = null
      this.#resuming.delete(id)
    }
  }

  /** Forgets all sent lists, because the link to the leader is gone. */
  forgetSent(): void {
    this.#sent.clear()
    this.#nextListMs = 0
    for (const life of this.#lives.values()) {
      life.listedMs = -Infinity
      life.provedMs = -Infinity
      life.resumption = null
    }
    this.#resuming.clear()
  }

  #prove(id: SessionId, life: Life, provedMs: number, proposed: Zxid): void {
    const deadlineMs = provedMs + trustedPart * life.timeoutMs
    if (this.#nowMs < life.deadlineMs) {
      life.deadlineMs = Math.max(life.deadlineMs, deadlineMs)
    } else if (life.resumption !== null && this.#nowMs < life.resumption.deadlineMs) {
      // The heartbeat that will end the suspension is still valid, so nothing more needs to be applied.
      life.resumption.deadlineMs = Math.max(life.resumption.deadlineMs, deadlineMs)
    } else {
      life.resumption = { deadlineMs, upTo: proposed }
      this.#resuming.add(id)
    }
  }
}
