/**
 * Tracks a session's lease, the time before which the ensemble cannot expire it, and sends the heartbeats that extend
 * the lease. Only the leader expires sessions, so a follower's ping reply proves nothing: the follower may be
 * partitioned.
 *
 * A Conclave peer replies to a ping with the remaining lease, as confirmed by a quorum (host/local-deadlines.ts).
 *
 * Apache ZooKeeper only reports active sessions to the leader periodically. So the client waits one
 * reporting interval after a ping, then sends a no-op write. If that write commits, the leader knows of the ping, and
 * any later leader starts with a full timeout. See ADR 0028.
 *
 * Invariant S8: a session is not considered alive once the ensemble may have expired it.
 */
import { maxClockNoiseMs } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { ConnectResponse } from '../messages/connect.ts'
import { wireErrors, xids } from '../messages/headers.ts'
import { ClientCall } from './client-call.ts'
import { multiRequest } from './requests.ts'

/** Durations, as fractions of the session timeout. */
const shares = {
  /**
   * The lease length. Leaves 10 % for clock drift, and 5 % for the interval at which a peer records client activity.
   */
  trusted: 0.85,
  /** The time between two pings. */
  ping: 0.09,
  /** With less than this left, the lease is extended as soon as possible. */
  low: 0.35,
  /** Unless the lease is low, a no-op write is sent only if it gains at least this much. */
  worthWriting: 0.19,
  /** ZooKeeper's servers report to their leader twice per tick, and a timeout has at least two ticks. */
  report: 0.28,
} as const

const checkRoot = multiRequest([{ type: 'check', path: '/', version: -1 }])

/** The connection on which the heartbeats are sent. */
export interface HeartbeatSender {
  ping(xid: number): void
  /** Returns false if the write cannot be sent now. */
  sendWrite(call: ClientCall): boolean
}

/** A ping or handshake that the server has answered. */
interface Contact {
  readonly sentMs: number
  /** The time by which a server that is connected to the leader has reported this contact. */
  readonly reportedMs: number
}

/** Internal times are monotonic time plus the time that the machine has been suspended. */
export class SessionLease {
  readonly #clock: Clock
  #sleptMs = 0
  /** The wall clock minus the monotonic clock, at the last reading. */
  #wallAheadMs = Infinity
  #untilMs = -Infinity
  /** The shortest timeout that any server has granted. */
  #timeoutMs = Infinity
  #pingXid: number = xids.ping
  /** When the latest handshake or ping was sent. */
  #sentMs = -Infinity
  #awaitsPong = false
  /** Contacts on this connection that no write has confirmed, oldest first. */
  #contacts: Contact[] = []
  #write: ClientCall | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The end of the lease, on the monotonic clock. */
  get deadlineMs(): number {
    // Called for its side effect: it updates `#sleptMs`.
    this.#nowMs()
    return this.#untilMs - this.#sleptMs
  }

  /** How long the latest ping has been unanswered; 0 once it is answered. */
  get pongWaitMs(): number {
    return this.#awaitsPong ? this.#nowMs() - this.#sentMs : 0
  }

  /**
   * Records that a handshake is being sent. Drops earlier contacts, which the previous server may not have reported.
   */
  onGreeting(): void {
    this.#sentMs = this.#nowMs()
    this.#awaitsPong = false
    this.#contacts = []
  }

  /** Handles the handshake response. Only a new session extends the lease at once, because a quorum created it. */
  onGreeted({ sessionId, timeoutMs }: ConnectResponse, isNew: boolean): void {
    this.#timeoutMs = Math.min(this.#timeoutMs, timeoutMs)
    // Conclave's session ids are safe integers. ZooKeeper's begin with the id of a server.
    const mayBePeer = typeof sessionId === 'number'
    this.#pingXid = mayBePeer ? xids.leasePing : xids.ping
    if (isNew) this.#extend(this.#sentMs + this.#ms('trusted'))
    // Only a server of ZooKeeper asks its leader before it resumes a session. With a peer, this counts as a ping.
    else this.#noteContact(mayBePeer ? this.#ms('report') : 0)
  }

  /** Handles a ping reply. `leaseMs` is `undefined` if the server does not report leases. */
  onPong(leaseMs: number | undefined): void {
    if (!this.#awaitsPong) return
    this.#awaitsPong = false
    if (leaseMs === undefined) this.#noteContact(this.#ms('report'))
    else {
      this.#contacts = []
      this.#extend(this.#sentMs + leaseMs)
    }
  }

  /** Cancels the no-op write on disconnect. A resend could get a cached reply, which would not prove a live quorum. */
  onBroken(): void {
    this.#write?.cancel()
    this.#write = undefined
  }

  /**
   * Sends a ping if one is due. Then sends a no-op write, if the leader should by now know of an earlier contact.
   *
   * For example, with a timeout of 10 s, a ping that is sent and answered at 0 s counts as reported at 2.8 s. If a
   * write that is sent after that commits, the lease lasts until 8.5 s.
   */
  beat(sender: HeartbeatSender): void {
    const nowMs = this.#nowMs()
    const isLow = this.#untilMs - nowMs < this.#ms('low')
    if (isLow || nowMs - this.#sentMs >= this.#ms('ping')) this.ping(sender)
    // Only the latest of the reported contacts matters.
    while ((this.#contacts[1]?.reportedMs ?? Infinity) <= nowMs) this.#contacts.shift()
    const [contact] = this.#contacts
    if (this.#write !== undefined || contact === undefined || contact.reportedMs > nowMs) return
    const untilMs = contact.sentMs + this.#ms('trusted')
    if (!isLow && untilMs - this.#untilMs < this.#ms('worthWriting')) return
    const write = this.#writeThatExtends(untilMs)
    if (!sender.sendWrite(write)) return
    this.#write = write
    this.#contacts.shift()
  }

  /** Sends a ping now, unless one is unanswered. */
  ping(sender: Pick<HeartbeatSender, 'ping'>): void {
    if (this.#awaitsPong) return
    this.#sentMs = this.#nowMs()
    this.#awaitsPong = true
    sender.ping(this.#pingXid)
  }

  #writeThatExtends(untilMs: number): ClientCall {
    return new ClientCall(checkRoot, {
      onAnswer: ({ error, body, zxid }) => {
        this.#write = undefined
        if (error !== wireErrors.ok) return
        const outcome = checkRoot.read(body, zxid)
        // The session may lack the permission to read the root. A quorum commits that refusal, too.
        if (outcome.type === 'committed' || outcome.error === wireErrors.noAuth)
          this.#extend(untilMs)
      },
      onNoAnswer: () => (this.#write = undefined),
    })
  }

  /** Records an answered ping or handshake. The leader learns of it within `reportMs`. */
  #noteContact(reportMs: number): void {
    this.#contacts.push({ sentMs: this.#sentMs, reportedMs: this.#nowMs() + reportMs })
  }

  #extend(untilMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, untilMs)
  }

  #ms(share: keyof typeof shares): number {
    return shares[share] * this.#timeoutMs
  }

  /**
   * Returns monotonic time plus suspended time. A suspend shows as the wall clock jumping ahead of the monotonic clock.
   */
  #nowMs(): number {
    const nowMs = this.#clock.nowMs()
    const aheadMs = this.#clock.wallMs() - nowMs
    if (aheadMs - this.#wallAheadMs > maxClockNoiseMs) this.#sleptMs += aheadMs - this.#wallAheadMs
    this.#wallAheadMs = aheadMs
    return nowMs + this.#sleptMs
  }
}
