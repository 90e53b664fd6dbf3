/**
 * Tracks pending requests to create a session on this peer, or to move an existing session to this peer. Each request
 * has a unique key, so that it can be sent to every new leader until its txn is applied here (R2).
 */
import type { CallId } from '../step/events.ts'

export interface RequestedSession<Request> {
  readonly call: CallId
  readonly request: Request
  /** Time of the first send; `null` before it. */
  sentMs: number | null
}

export class RequestedSessions<Key, Request> {
  readonly #keyOf: (request: Request) => Key
  readonly #requested = new Map<Key, RequestedSession<Request>>()
  #unsent: RequestedSession<Request>[] = []

  constructor(keyOf: (request: Request) => Key) {
    this.#keyOf = keyOf
  }

  get size(): number {
    return this.#requested.size
  }

  /** Adds a request. Its key must be new. */
  add(call: CallId, request: Request): void {
    const requested = { call, request, sentMs: null }
    this.#requested.set(this.#keyOf(request), requested)
    this.#unsent.push(requested)
  }

  /** Returns the requests that were never sent, and marks them as sent. */
  takeUnsent(nowMs: number): readonly Request[] {
    const unsent = this.#unsent.filter(
      (one) => this.#requested.get(this.#keyOf(one.request)) === one,
    )
    this.#unsent = []
    for (const requested of unsent) requested.sentMs = nowMs
    return unsent.map(({ request }) => request)
  }

  /** Returns the requests to send again to a new leader. */
  sent(): readonly Request[] {
    const sent = [...this.#requested.values()].filter(({ sentMs }) => sentMs !== null)
    return sent.map(({ request }) => request)
  }

  /** Removes and returns the request with this key, if there is one. */
  take(key: Key): RequestedSession<Request> | undefined {
    const requested = this.#requested.get(key)
    this.#requested.delete(key)
    return requested
  }

  /** Removes a request whose caller has cancelled. If the leader creates the session anyway, the session expires. */
  remove(call: CallId): RequestedSession<Request> | undefined {
    for (const requested of this.#requested.values()) {
      if (requested.call === call) return this.take(this.#keyOf(requested.request))
    }
    return undefined
  }

  clear(): void {
    this.#requested.clear()
    this.#unsent = []
  }

  all(): readonly RequestedSession<Request>[] {
    return [...this.#requested.values()]
  }
}
