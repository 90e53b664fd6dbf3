/** The state of a session that is connected to this peer, with its pending writes. Managed by forwarded-writes.ts. */
import type { Identity } from '../access/acl.ts'
import { Fifo } from '../fifo.ts'
import type { RequestId, SessionId } from '../ids.ts'
import type { ReadBefore } from '../session/wire-watches.ts'
import type { ForwardedRequest, WriteRequest } from '../state/request.ts'
import type { CallId } from '../step/events.ts'
import type { Zxid } from '../zxid.ts'

/** An unanswered write. */
export interface Write {
  readonly session: HostedSession
  readonly call: CallId
  readonly request: WriteRequest
  /** The session's identities at the time of the call. */
  readonly identities: readonly Identity[]
  readonly bytes: number
  /** Reads and watch changes that the client pipelined ahead of this write. They run just before it is applied. */
  readsBefore: readonly ReadBefore[]
  /** The request as it was sent, to be sent again unchanged; `null` while the write waits. */
  forwarded: ForwardedRequest | null
  /**
   * True once its caller has cancelled. A forwarded write is still sent again: the leader accepts no gap
   * in the request ids.
   */
  isAbandoned: boolean
  /** Its neighbours in the session's list of waiting writes. */
  before: Write | null
  after: Write | null
}

export class HostedSession {
  readonly id: SessionId
  readonly timeoutMs: number
  /** The txn that made this peer the session's host (S7); 0 for a read-only session. */
  readonly hostedSince: Zxid
  lastForwarded: RequestId
  /** Forwarded and unanswered writes, by increasing id. */
  readonly forwarded = new Fifo<Write>()
  /** A linked list of its waiting writes, without cancelled ones. */
  firstWaiting: Write | null = null
  lastWaiting: Write | null = null
  waitingCount = 0
  /** True if the client numbers its own requests, to make retries idempotent. */
  isNumbered = false
  /** Number of unanswered writes and syncs. */
  unansweredCount = 0
  /** The identities that the client has authenticated as. */
  identities: readonly Identity[] = []
  /** Ids of its watches. */
  readonly watches = new Set<number>()

  constructor(id: SessionId, timeoutMs: number, hostedSince: Zxid, lastForwarded: RequestId) {
    this.id = id
    this.timeoutMs = timeoutMs
    this.hostedSince = hostedSince
    this.lastForwarded = lastForwarded
  }
}

/** Removes a write from its session's list of waiting writes. */
export function unlink(write: Write): void {
  const { session, before, after } = write
  session.waitingCount -= 1
  if (before === null) session.firstWaiting = after
  else before.after = after
  if (after === null) session.lastWaiting = before
  else after.before = before
  write.before = null
  write.after = null
}
