/**
 * The calls of all sessions of a run, and their answers. The checks of clients' invariants use
 * them.
 */
import {
  isReadOnlySession,
  type CallId,
  type ErrorCode,
  type Identity,
  type Outcome,
  type PeerId,
  type Refusal,
  type SessionId,
  type Txn,
  type WatchDepth,
  type WriteRequest,
  type WriteResult,
  type Zxid,
} from '@conclave/core/internal'
import type { Microseconds } from '@conclave/sim'
import type { StateModel } from '../model/state-model.ts'

export type Answer =
  | { readonly type: 'reply'; readonly zxid: Zxid; readonly result: WriteResult }
  | { readonly type: 'refused'; readonly zxid: Zxid; readonly refusal: Refusal }
  | { readonly type: 'failed'; readonly code: ErrorCode; readonly outcome: Outcome }
  | { readonly type: 'synced'; readonly zxid: Zxid }
  /** The peer has stopped, so no answer can arrive. The outcome is unknown. */
  | { readonly type: 'lost' }

/** One call of a session. */
export interface Call {
  readonly id: CallId
  readonly session: SessionId
  readonly peer: PeerId
  /** `null` for a sync. */
  readonly request: WriteRequest | null
  readonly calledAt: Microseconds
  /** The last zxid that any peer had committed at the time of the call. */
  readonly floor: Zxid
  answer: Answer | null
  /** The zxid of its txn, once that is in the committed log. */
  zxid: Zxid | null
}

export interface Watch {
  readonly number: number
  readonly path: string
  readonly depth: WatchDepth
}

/** A session's stay at one peer (its host), as the client sees it. Each move begins a new `SessionHistory`. */
export class SessionHistory {
  readonly id: SessionId
  readonly peer: PeerId
  readonly timeoutMs: number
  /**
   * The zxid of the create or move that made this peer the host. A read-only session has no such txn, and uses its id.
   */
  readonly hostedSince: Zxid
  /** The last call of this session at its earlier hosts. */
  callBefore: CallId = 0
  readonly calls: Call[] = []
  readonly watches = new Map<number, Watch>()
  /** The identities that the client authenticated before its first call. */
  readonly identities: Identity[] = []
  /** Why the session ended at this peer, as last reported to the client; otherwise `null`. */
  ended: 'closed' | 'expired' | 'moved' | null = null
  /** True if its application is gone. */
  abandoned = false
  /** The index in `calls` at which `matchNext` continues. */
  #unmatched = 0

  constructor(id: SessionId, peer: PeerId, timeoutMs: number, hostedSince = id as number as Zxid) {
    this.id = id
    this.peer = peer
    this.timeoutMs = timeoutMs
    this.hostedSince = hostedSince
  }

  /** The last call of this session, at this host or an earlier one. */
  get lastCall(): CallId {
    return this.calls.at(-1)?.id ?? this.callBefore
  }

  get isReadOnly(): boolean {
    return isReadOnlySession(this.id)
  }

  get isOpen(): boolean {
    return this.ended === null && !this.abandoned
  }

  /** Finds the call that the session's next txn in the log must belong to. */
  matchNext(rejected: ReadonlySet<CallId>): Call | undefined {
    for (;;) {
      const call = this.calls[this.#unmatched]
      if (call === undefined) return undefined
      this.#unmatched += 1
      // A call that its peer rejected was never forwarded, so it has no number in the log.
      if (call.request !== null && !rejected.has(call.id)) return call
    }
  }
}

/** Returns true if the log must never have a txn of a call with this answer. */
export function isDefiniteFailure(answer: Answer | null): boolean {
  return answer?.type === 'failed' && answer.outcome === 'not-applied'
}

/** A request to open a session, or to move one here. */
export interface SessionCall {
  readonly id: CallId
  readonly peer: PeerId
  readonly timeoutMs: number
  /** Its password, in the notation of the model. */
  readonly password: string
  readonly moves: { readonly session: SessionId; readonly replaces: Zxid } | null
  answer:
    | { readonly session: SessionId; readonly hostedSince: Zxid }
    | { readonly outcome: Outcome }
    | null
}

export class CallHistory {
  readonly #sessions = new Map<SessionId, SessionHistory[]>()
  readonly #all: SessionHistory[] = []
  readonly sessionCalls: SessionCall[] = []

  /** All sessions, with one item for each host, in the order in which they arrived there. */
  get sessions(): readonly SessionHistory[] {
    return this.#all
  }

  open(session: SessionHistory): void {
    const places = this.placesOf(session.id)
    session.callBefore = Math.max(0, ...places.map(({ lastCall }) => lastCall))
    this.#sessions.set(session.id, [...places, session])
    this.#all.push(session)
  }

  /** Returns the histories of one session, one for each host that it has had. */
  placesOf(id: SessionId): readonly SessionHistory[] {
    return this.#sessions.get(id) ?? []
  }

  /** Returns the latest history of a session at this peer. */
  at(peer: PeerId, id: SessionId): SessionHistory | undefined {
    return this.placesOf(id).findLast((place) => place.peer === peer)
  }

  /**
   * Returns the history that a txn belongs to. The host is taken from `model`, the state before the
   * txn. Returns `undefined` if no application has learned that the session is at that host.
   */
  sessionOf({ session: id }: Txn, model: StateModel): SessionHistory | undefined {
    const since = model.session(id)?.hostedSince ?? (id as number as Zxid)
    return this.placesOf(id).find(({ hostedSince }) => hostedSince === since)
  }
}
