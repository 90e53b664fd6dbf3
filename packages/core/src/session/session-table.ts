/**
 * The replicated sessions: their passwords and timeouts, their hosts (the peers that serve them), their last request
 * ids and their ephemeral znodes. Only txns change this table. The leader decides elsewhere when a session expires.
 *
 * The digest is a sum of hashes that peers compare to detect divergence. When a session changes, its hash is
 * subtracted, and the session is "stale" until `settle` hashes it again.
 *
 * Invariants: S1, a session id is never reused; S2, the owner of an ephemeral is a live session;
 * R2, each request of a session is in the log once, without gaps; R3, the last request id, which
 * tells a repeated request from a new one, is in this table and so in the digest and in every
 * snapshot.
 */
import { assert } from '../assert.ts'
import type { PeerId, RequestId, SessionId } from '../ids.ts'
import { Digest, Hasher, hashSession } from '../tree/digest.ts'
import { DirtySet } from '../tree/dirty-set.ts'
import type { SessionRecord } from '../tree/snapshot.ts'
import type { Zxid } from '../zxid.ts'
import { TransientSet, type ReadonlyTransientSet } from '../transient.ts'

class Session implements SessionRecord {
  readonly id: SessionId
  readonly timeoutMs: number
  readonly password: Uint8Array
  host: PeerId
  hostedSince: Zxid
  lastRequestId: RequestId
  readonly ephemerals = new TransientSet<string>()
  /** The hash that the digest contains for this session, unless it is stale. */
  hashLow = 0
  hashHigh = 0
  stale = true
  closed = false
  dirtyGeneration = 0
  dirtyIndex = 0

  constructor(record: SessionRecord) {
    this.id = record.id
    this.timeoutMs = record.timeoutMs
    this.password = record.password
    this.host = record.host
    this.hostedSince = record.hostedSince
    this.lastRequestId = record.lastRequestId
  }
}

const none: ReadonlyTransientSet<string> = new TransientSet()

export class SessionTable {
  readonly #sessions = new Map<SessionId, Session>()
  readonly #byPassword = new Map<string, Session>()
  /** The number of sessions with each timeout. */
  readonly #timeoutCounts = new Map<number, number>()
  readonly #hasher = new Hasher()
  #stale: Session[] = []

  /** The sum of the hashes of all sessions. Correct only after `settle`. */
  readonly digest = new Digest()
  /** The sessions that have changed since the last checkpoint. */
  readonly dirty = new DirtySet<Session>((session) => ({
    type: 'session',
    session: recordOf(session),
  }))

  get size(): number {
    return this.#sessions.size
  }

  /** 0 without sessions. */
  get longestTimeoutMs(): number {
    let longestMs = 0
    for (const ms of this.#timeoutCounts.keys()) longestMs = Math.max(longestMs, ms)
    return longestMs
  }

  has(id: SessionId): boolean {
    return this.#sessions.has(id)
  }

  /** Returns the session. The record is live: it changes with the session. */
  get(id: SessionId): SessionRecord | undefined {
    return this.#sessions.get(id)
  }

  /** Returns every session, in order of id unless the table was loaded from a snapshot. */
  sessions(): IterableIterator<SessionRecord> {
    return this.#sessions.values()
  }

  /**
   * Returns the live session that was created with this password. A repeated request finds its
   * session this way.
   */
  findByPassword(password: Uint8Array): SessionRecord | undefined {
    return this.#byPassword.get(passwordKey(password))
  }

  /** Returns the paths of a session's ephemeral znodes; empty for an unknown session. */
  ephemeralsOf(id: SessionId): ReadonlyTransientSet<string> {
    return this.#sessions.get(id)?.ephemerals ?? none
  }

  /** Puts every session into the next checkpoint. */
  markAll(): void {
    this.dirty.markAll(this.#sessions.values())
  }

  create(record: SessionRecord): void {
    assert(!this.#sessions.has(record.id), 'S1: a session id is used once')
    const key = passwordKey(record.password)
    assert(!this.#byPassword.has(key), 'R2: a session request creates one session')
    const session = new Session(record)
    this.dirty.mark(session)
    this.#enter(session, key)
  }

  /** Adds a session from a snapshot; it does not become dirty. */
  load(record: SessionRecord): void {
    this.#enter(new Session(record), passwordKey(record.password))
  }

  #enter(session: Session, key: string): void {
    this.#sessions.set(session.id, session)
    this.#byPassword.set(key, session)
    this.#stale.push(session)
    this.#countTimeout(session, 1)
  }

  #countTimeout({ timeoutMs }: Session, change: number): void {
    const count = (this.#timeoutCounts.get(timeoutMs) ?? 0) + change
    if (count === 0) this.#timeoutCounts.delete(timeoutMs)
    else this.#timeoutCounts.set(timeoutMs, count)
  }

  /** Makes `host` the session's host from `since` on. The numbers of its requests continue. */
  move(id: SessionId, host: PeerId, since: Zxid): void {
    const session = this.#live(id)
    this.#touch(session)
    session.host = host
    session.hostedSince = since
  }

  /** Notes that a request of the session is in the log. */
  noteRequest(id: SessionId, requestId: RequestId): void {
    const session = this.#live(id)
    assert(requestId === session.lastRequestId + 1, 'R2: request ids rise by one in the log')
    this.#touch(session)
    session.lastRequestId = requestId
  }

  /** Ends a session. Its ephemerals must be deleted before. */
  close(id: SessionId): void {
    const session = this.#live(id)
    assert(session.ephemerals.size === 0, 'S3: the end of a session deletes all its ephemerals')
    this.#touch(session)
    this.dirty.remove(session, { type: 'session-gone', id })
    session.closed = true
    this.#sessions.delete(id)
    this.#byPassword.delete(passwordKey(session.password))
    this.#countTimeout(session, -1)
  }

  addEphemeral(owner: SessionId, path: string): void {
    const session = this.#sessions.get(owner)
    assert(session !== undefined, 'S2: the owner of an ephemeral is a live session')
    session.ephemerals.add(path)
  }

  removeEphemeral(owner: SessionId, path: string): void {
    const session = this.#sessions.get(owner)
    assert(session !== undefined, 'S2: the owner of an ephemeral is a live session')
    assert(session.ephemerals.delete(path), 'S2: an ephemeral is listed with its owner')
  }

  /** Updates the digest. Runs once per page (batch of txns). */
  settle(): void {
    if (this.#stale.length === 0) return
    for (const session of this.#stale) {
      if (session.closed) continue
      hashSession(this.#hasher, session)
      session.hashLow = this.#hasher.low
      session.hashHigh = this.#hasher.high
      session.stale = false
      this.digest.add(session.hashLow, session.hashHigh)
    }
    this.#stale = []
  }

  #touch(session: Session): void {
    if (!session.stale) {
      this.digest.subtract(session.hashLow, session.hashHigh)
      session.stale = true
      this.#stale.push(session)
    }
    this.dirty.mark(session)
  }

  #live(id: SessionId): Session {
    const session = this.#sessions.get(id)
    assert(session !== undefined, 'S3: no txn changes a session that has ended')
    return session
  }
}

function recordOf(session: Session): SessionRecord {
  const { id, timeoutMs, password, host, hostedSince, lastRequestId } = session
  return { id, timeoutMs, password, host, hostedSince, lastRequestId }
}

/** Returns the bytes as a string, to be used as the key of a Map. */
export function passwordKey(password: Uint8Array): string {
  let key = ''
  for (const byte of password) key += String.fromCharCode(byte)
  return key
}
