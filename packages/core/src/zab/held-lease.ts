/**
 * The read lease of this peer. While it lasts, no peer commits a page that this one has not received. So a linearizable read
 * needs no message, unless a page that is not applied yet changes what it reads (peer/current-reads.ts).
 *
 *   holder     has had a linearizable read lately  → LEASE-REQUEST, with about every heartbeat
 *   leader     notes the holder                    → PING, which names the holders
 *   learner    notes them                          → PONG
 *   leader     a quorum has echoed that round      → LEASE-GRANT
 *
 * The leader's side is in granted-leases.ts. It asks itself for its own lease.
 *
 * Invariant C12: a lease ends before any note of it, and this peer uses it only while it has every committed page.
 */
import { readLeaseMs } from '../limits.ts'
import type { LeaseMessage } from '../step/messages.ts'
import type { Zxid } from '../zxid.ts'

/** Leaves a tenth for clocks that are up to 5 % too fast or too slow. */
const heldMs = 0.9 * readLeaseMs
/** How long after the last linearizable read the lease is renewed. Through the database, each renewal costs transactions. */
const wantedMs = { direct: 60_000, indirect: 3_000 }
/** A request goes out with the first step after `min`, which is usually that of a heartbeat. */
const renewMs = { min: 90, max: 200 }

/** A lease ends by either clock. The monotonic one stops while a machine sleeps, and the wall clock can be set back. */
export interface LeaseEnd {
  readonly nowMs: number
  readonly wallMs: number
}

export const noLease: LeaseEnd = { nowMs: -Infinity, wallMs: -Infinity }

interface Request {
  readonly number: number
  /** A lease counts from its request, because the grant may have been under way for long. */
  readonly end: LeaseEnd
  /** From the grant: earlier commits have not waited for this peer, so it must first receive them. */
  upTo: number
}

export class HeldLease {
  end = noLease
  #nowMs = 0
  #wallMs = 0
  #wantedUntilMs = -Infinity
  #isClosing = false
  /** When the current leader was last asked; `null` if it does not count this peer as a holder. */
  #askedMs: number | null = null
  /** The requests that could still give a lease, oldest first. */
  #requests: Request[] = []
  #lastNumber = 0

  /** True while the leader's commits may wait for this peer. */
  get isAsked(): boolean {
    return this.#askedMs !== null
  }

  /** The time until which no tick is needed. */
  get restsUntilMs(): number {
    return (this.#askedMs ?? Infinity) + renewMs.max
  }

  tick(nowMs: number, wallMs: number): void {
    this.#nowMs = nowMs
    this.#wallMs = wallMs
  }

  /** Notes a linearizable read. `isIndirect` is true if a link of this peer passes through the database. */
  want(isIndirect = false): void {
    this.#wantedUntilMs = this.#nowMs + (isIndirect ? wantedMs.indirect : wantedMs.direct)
  }

  /** Gives the lease back for good, so that nobody waits for a peer that has stopped. */
  close(): void {
    this.#isClosing = true
  }

  /** Returns the request or the return that the leader should get now, if any. */
  nextMessage(mayHold: boolean): LeaseMessage | null {
    const nowMs = this.#nowMs
    if (!mayHold || this.#isClosing || nowMs >= this.#wantedUntilMs) {
      if (!this.isAsked) return null
      this.onLeaderGone()
      return { type: 'lease-return' }
    }
    if (nowMs < (this.#askedMs ?? -Infinity) + renewMs.min) return null
    this.#askedMs = nowMs
    const number = (this.#lastNumber += 1)
    const end = { nowMs: nowMs + heldMs, wallMs: this.#wallMs + heldMs }
    this.#requests = this.#requests.filter((one) => one.end.nowMs > nowMs)
    this.#requests.push({ number, end, upTo: Infinity })
    return { type: 'lease-request', number }
  }

  onGrant(number: number, upTo: Zxid): void {
    const request = this.#requests.find((one) => one.number === number)
    if (request !== undefined) request.upTo = upTo
  }

  /** Begins the newest lease that is granted, given the end of this peer's log. */
  onReceived(last: Zxid): void {
    const at = this.#requests.findLastIndex(({ upTo }) => upTo <= last)
    if (at === -1) return
    this.end = (this.#requests[at] as Request).end
    this.#requests = this.#requests.slice(at + 1)
  }

  /** Ends the lease, and voids the requests in flight. A quorum of the next voters need not have noted them. */
  drop(): void {
    this.end = noLease
    this.#requests = []
  }

  /** The next leader does not wait for a holder that has joined it. */
  onLeaderGone(): void {
    this.drop()
    this.#askedMs = null
  }
}
