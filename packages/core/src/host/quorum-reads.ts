/**
 * Linearizable reads and `sync()`, on the peer that hosts the session:
 *
 *   1. The host sends the leader one read index request for all waiting callers.
 *   2. The leader confirms that it still leads: by the request itself if the two are a quorum, otherwise in a quorum
 *      round. It replies with the last zxid that any peer can have committed.
 *   3. The host answers the callers once it has applied that zxid.
 *
 * The leader's half is leader/read-index-queue.ts.
 *
 * Invariants: C7 a caller sees every write acknowledged before its call; C8 a reply only answers callers
 * that were waiting when the request was sent, and a new leader is asked again.
 */
import type { CallId } from '../step/events.ts'
import type { Zxid } from '../zxid.ts'
import type { HostedSession } from './hosted-session.ts'

/** One read index request to the leader, shared by several callers. */
interface ReadIndexRequest {
  readonly id: number
  readonly callers: Map<CallId, HostedSession>
  /** Apply up to this zxid before answering; `null` until the leader replies. */
  upTo: Zxid | null
}

/** Maximum number of open requests. Later callers share the next one. */
const maxOpenRequests = 64

export class QuorumReads {
  /** Callers without a request yet. */
  #waiting = new Map<CallId, HostedSession>()
  /** Requests to the current leader, oldest first. */
  #open: ReadIndexRequest[] = []
  #lastId = 0

  add(call: CallId, session: HostedSession): void {
    this.#waiting.set(call, session)
    session.unansweredCount += 1
  }

  /** Opens a request for all waiting callers. Returns its id, or `null` if there is nothing to send. */
  openReadIndex(): number | null {
    if (this.#waiting.size === 0 || this.#open.length >= maxOpenRequests) return null
    this.#lastId += 1
    this.#open.push({ id: this.#lastId, callers: this.#waiting, upTo: null })
    this.#waiting = new Map()
    return this.#lastId
  }

  /** Stores the leader's reply. Ignores replies to requests that are no longer open. */
  onReply(id: number, upTo: Zxid): void {
    const request = this.#open.find((open) => open.id === id)
    if (request !== undefined) request.upTo ??= upTo
  }

  /** Removes and returns the callers that may read now. */
  takeReady(applied: Zxid): ReadonlyMap<CallId, HostedSession>[] {
    if (this.#open.length === 0) return []
    const isReady = ({ upTo }: ReadIndexRequest): boolean => upTo !== null && upTo <= applied
    const ready = this.#open.filter(isReady)
    if (ready.length === 0) return []
    this.#open = this.#open.filter((request) => !isReady(request))
    for (const { callers } of ready) {
      for (const session of callers.values()) session.unansweredCount -= 1
    }
    return ready.map(({ callers }) => callers)
  }

  /** Puts all callers back in the queue, because the leader changed (C8). */
  requeueAll(): void {
    const callers = new Map<CallId, HostedSession>()
    for (const request of this.#open) {
      for (const [call, session] of request.callers) callers.set(call, session)
    }
    for (const [call, session] of this.#waiting) callers.set(call, session)
    this.#waiting = callers
    this.#open = []
  }

  /** Removes a caller. Returns its session, or `undefined` if the call is unknown. */
  remove(call: CallId): HostedSession | undefined {
    for (const callers of this.#allCallers()) {
      const session = callers.get(call)
      if (session === undefined) continue
      callers.delete(call)
      session.unansweredCount -= 1
      return session
    }
    return undefined
  }

  /** Removes the callers of one session, or all callers. */
  removeAll(of?: HostedSession): (readonly [CallId, HostedSession])[] {
    const removed: (readonly [CallId, HostedSession])[] = []
    // Most sessions that end have no open calls: skip the search through all callers.
    if (of?.unansweredCount === 0) return removed
    for (const callers of this.#allCallers()) {
      for (const [call, session] of callers) {
        if (of !== undefined && session !== of) continue
        callers.delete(call)
        session.unansweredCount -= 1
        removed.push([call, session])
      }
    }
    return removed
  }

  #allCallers(): Map<CallId, HostedSession>[] {
    return [...this.#open.map(({ callers }) => callers), this.#waiting]
  }
}
