/**
 * The sessions as they will be when all outstanding txns are applied: the replicated table, plus the
 * requests and txns of this leadership. The leader checks requests against this and
 * outstanding-changes.ts.
 *
 * A txn is outstanding from its creation until it is applied. A session's host is the peer that its client uses.
 *
 * Invariants: R2 `lastReceived` counts every request that is applied, outstanding or waiting, so none
 * is accepted twice; S3 the ephemerals of a session include those that outstanding txns create; S7
 * after the txn of a move, no request of the former host is accepted.
 */
import type { PeerId, RequestId, SessionId } from '../ids.ts'
import { passwordKey, type SessionTable } from '../session/session-table.ts'
import type { Zxid } from '../zxid.ts'
import { stepBytes } from '../state/txn-bytes.ts'
import { TransientMap } from '../transient.ts'

/** One session as it will be when all outstanding txns are applied. */
export class PendingSession {
  readonly id: SessionId
  host: PeerId
  hostedSince: Zxid
  /** The last accepted request. The next one must have the following id. */
  lastReceived: RequestId
  /** The last request that has a txn. */
  lastValidated: RequestId
  /** True once a txn ends the session. Later requests are ignored. */
  isClosing = false
  /** Number of ephemerals that the session will own, and their share of the txn that ends it, in bytes. */
  ephemeralCount = 0
  ephemeralBytes = 0
  /**
   * The zxids of recently created ephemerals, by path, oldest first. Includes all whose creation is outstanding, even
   * if a later txn deletes them.
   */
  readonly made = new TransientMap<string, Zxid>()

  constructor(id: SessionId, host: PeerId, hostedSince: Zxid, lastValidated: RequestId) {
    this.id = id
    this.host = host
    this.hostedSince = hostedSince
    this.lastReceived = lastValidated
    this.lastValidated = lastValidated
  }

  /**
   * Moves the session to a new host. Requests of the old host that have no txn yet are dropped, and their ids are
   * reused.
   */
  move(host: PeerId, since: Zxid): void {
    this.host = host
    this.hostedSince = since
    this.lastReceived = this.lastValidated
  }

  addEphemeral(path: string): void {
    this.ephemeralCount += 1
    this.ephemeralBytes += stepBytes(path, null)
  }

  removeEphemeral(path: string): void {
    this.ephemeralCount -= 1
    this.ephemeralBytes -= stepBytes(path, null)
  }
}

export class PendingSessions {
  readonly #table: SessionTable
  readonly #states = new Map<SessionId, PendingSession>()
  /** Sessions whose creation is outstanding, by password. */
  readonly #created = new Map<string, SessionId>()

  constructor(table: SessionTable) {
    this.#table = table
  }

  /** Returns the session, or `undefined` if there is none. If its close is outstanding, `isClosing` is set. */
  get(id: SessionId): PendingSession | undefined {
    const known = this.#states.get(id)
    if (known !== undefined) return known
    // Not used in this leadership yet, so no outstanding txn concerns it, and the table is correct.
    const record = this.#table.get(id)
    if (record === undefined) return undefined
    const pending = new PendingSession(id, record.host, record.hostedSince, record.lastRequestId)
    for (const path of this.#table.ephemeralsOf(id)) pending.addEphemeral(path)
    this.#states.set(id, pending)
    return pending
  }

  /** Returns true if a session with this password exists or is being created. */
  isCreated(password: Uint8Array): boolean {
    return (
      this.#created.has(passwordKey(password)) || this.#table.findByPassword(password) !== undefined
    )
  }

  /** Adds a new session. Its host may apply the txn, and send requests, before this peer applies it. */
  create(id: SessionId, host: PeerId, since: Zxid, password: Uint8Array): void {
    this.#states.set(id, new PendingSession(id, host, since, 0))
    this.#created.set(passwordKey(password), id)
  }

  /** Notes an ephemeral that the txn at `zxid` creates. Forgets those that are applied already. */
  noteEphemeral(session: PendingSession, path: string, zxid: Zxid, appliedUpTo: Zxid): void {
    const { made } = session
    for (const [old, at] of made) {
      if (at > appliedUpTo) break
      made.delete(old)
    }
    made.delete(path)
    made.set(path, zxid)
  }

  /** Yields each path that may be an ephemeral of the session when all txns are applied. */
  *mayOwn(session: PendingSession): IterableIterator<string> {
    const applied = this.#table.ephemeralsOf(session.id)
    yield* applied
    for (const path of session.made.keys()) if (!applied.has(path)) yield path
  }

  /** Forgets a new session's password, because the table has it now. */
  onCreated(password: Uint8Array): void {
    this.#created.delete(passwordKey(password))
  }

  /** Forgets a session whose end is applied. */
  onClosed(id: SessionId): void {
    this.#states.delete(id)
  }
}
