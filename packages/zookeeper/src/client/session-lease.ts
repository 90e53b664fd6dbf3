/**
 * The lease of a client's session: the time until which the ensemble cannot expire it, and the heartbeats that extend
 * it. The leader expires sessions, so an answer of another server proves nothing: that server may be cut off.
 *
 * A Conclave peer answers a ping with the rest of the lease that it has from a quorum (host/local-deadlines.ts).
 *
 * Apache ZooKeeper and older peers do not. They report the sessions that they have heard to the leader at intervals. So
 * the client waits for one such interval after a ping, and then sends a write that changes nothing. If a quorum commits
 * it, the leader has heard of the ping, and any later leader begins with a full timeout. See ADR 0028.
 *
 * Invariant S8: a session is not taken for alive once the ensemble may have expired it.
 */
import { maxClockNoiseMs } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { ConnectResponse } from '../messages/connect.ts'
import { wireErrors, xids } from '../messages/headers.ts'
import { ClientCall } from './client-call.ts'
import { multiRequest } from './requests.ts'

/** All of these are shares of the session timeout. */
const shares = {
  /** Leaves 10 % for clocks of different speed, and 5 % because a peer notes a client only that often. */
  trusted: 0.85,
  /** The time between two pings. */
  ping: 0.09,
  /** With less than this left, the lease is extended as soon as possible. */
  low: 0.35,
  /** Otherwise a write must extend it by this much. */
  worthWriting: 0.19,
  /** ZooKeeper's servers report to their leader twice per tick, and a timeout has at least two ticks. */
  report: 0.28,
  /**
   * An older peer reports a session with its next heartbeat, unless it has just done so. After that heartbeat, the leader
   * knows of a contact that is at most `peerLag` older.
   */
  peerHeartbeat: 0.05,
  peerLag: 0.25,
} as const

const checkRoot = multiRequest([{ type: 'check', path: '/', version: -1 }])

/** The connection on which the heartbeats are sent. */
export interface HeartbeatSender {
  ping(xid: number): void
  /** Returns false if the write cannot be sent now. */
  sendWrite(call: ClientCall): boolean
}

/** A message that the server has answered. */
interface Contact {
  readonly sentMs: number
  /** By then, a server that has a leader has reported it. */
  readonly reportedMs: number
}

/** All times inside are on the monotonic clock plus the time that the machine has slept. */
export class SessionLease {
  readonly #clock: Clock
  #sleptMs = 0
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
    this.#nowMs()
    return this.#untilMs - this.#sleptMs
  }

  /** A handshake is sent now. The former server may not have reported what it has heard. */
  onGreeting(): void {
    this.#sentMs = this.#nowMs()
    this.#awaitsPong = false
    this.#contacts = []
  }

  /** The server has created the session, which takes a quorum, or has resumed it. */
  onGreeted({ sessionId, timeoutMs }: ConnectResponse, isNew: boolean): void {
    this.#timeoutMs = Math.min(this.#timeoutMs, timeoutMs)
    // Conclave's session ids are safe integers. ZooKeeper's begin with the id of a server.
    const mayBePeer = typeof sessionId === 'number'
    this.#pingXid = mayBePeer ? xids.leasePing : xids.ping
    if (isNew) this.#extend(this.#sentMs + this.#ms('trusted'))
    else if (mayBePeer) this.#noteContact(this.#ms('peerHeartbeat'), this.#ms('peerLag'))
    // A server of ZooKeeper asks its leader before it resumes a session.
    else this.#noteContact(0)
  }

  /** Takes the answer to a ping. `leaseMs` is `undefined` if the server does not tell it. */
  onPong(leaseMs: number | undefined): void {
    if (!this.#awaitsPong) return
    this.#awaitsPong = false
    if (leaseMs === undefined) this.#noteContact(this.#ms('report'))
    else {
      this.#contacts = []
      this.#extend(this.#sentMs + leaseMs)
    }
  }

  /** The connection has broken. Its write must not be sent again: a repeated answer would prove nothing new. */
  onBroken(): void {
    this.#write?.cancel()
    this.#write = undefined
  }

  /** Sends the heartbeats that are due. */
  beat(sender: HeartbeatSender): void {
    const nowMs = this.#nowMs()
    const isLow = this.#untilMs - nowMs < this.#ms('low')
    if (!this.#awaitsPong && (isLow || nowMs - this.#sentMs >= this.#ms('ping'))) {
      this.#sentMs = nowMs
      this.#awaitsPong = true
      sender.ping(this.#pingXid)
    }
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

  #noteContact(reportMs: number, lagMs = 0): void {
    this.#contacts.push({ sentMs: this.#sentMs - lagMs, reportedMs: this.#nowMs() + reportMs })
  }

  #extend(untilMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, untilMs)
  }

  #ms(share: keyof typeof shares): number {
    return shares[share] * this.#timeoutMs
  }

  /** When a machine sleeps, its wall clock runs ahead of the monotonic one. That time has passed, too. */
  #nowMs(): number {
    const nowMs = this.#clock.nowMs()
    const aheadMs = this.#clock.wallMs() - nowMs
    if (aheadMs - this.#wallAheadMs > maxClockNoiseMs) this.#sleptMs += aheadMs - this.#wallAheadMs
    this.#wallAheadMs = aheadMs
    return nowMs + this.#sleptMs
  }
}
