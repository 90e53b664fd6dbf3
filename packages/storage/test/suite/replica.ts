/**
 * For the suites: a simple replica with the counts and the digest by which a snapshot is checked. It
 * shares only the digest with the core's replica, because that is part of the snapshot's format.
 */
import {
  digestOf,
  noPage,
  type Checkpoint,
  type Configuration,
  type PageEnd,
  type SessionId,
  type SessionRecord,
  type SnapshotRecord,
  type SnapshotSummary,
  type ZnodeRecord,
} from '@conclave/core/internal'
import type { SnapshotSink } from '../../src/snapshot/snapshot.ts'

export class MapReplica {
  end: PageEnd = noPage
  configuration: Configuration | null = null
  readonly znodes = new Map<string, ZnodeRecord>()
  readonly sessions = new Map<SessionId, SessionRecord>()
  #changes: SnapshotRecord[] = []

  put(znode: ZnodeRecord): void {
    this.znodes.set(znode.path, znode)
    this.#changes.push({ type: 'znode', znode })
  }

  drop(path: string): void {
    this.znodes.delete(path)
    this.#changes.push({ type: 'znode-gone', path })
  }

  putSession(session: SessionRecord): void {
    this.sessions.set(session.id, session)
    this.#changes.push({ type: 'session', session })
  }

  dropSession(id: SessionId): void {
    this.sessions.delete(id)
    this.#changes.push({ type: 'session-gone', id })
  }

  get summary(): SnapshotSummary {
    return {
      end: this.end,
      digest: digestOf(this.znodes.values(), this.sessions.values()),
      znodeCount: this.znodes.size,
      sessionCount: this.sessions.size,
      configuration: this.configuration,
    }
  }

  /** Returns the changes since the last checkpoint, to be taken in parts. */
  freeze(): Checkpoint {
    const changes = this.#changes
    this.#changes = []
    return { summary: this.summary, take: (max) => changes.splice(0, max) }
  }

  /** Returns a full checkpoint. */
  freezeAll(): Checkpoint {
    for (const one of this.znodes.values()) this.put(one)
    for (const one of this.sessions.values()) this.putSession(one)
    return { ...this.freeze(), isFull: true }
  }
}

export class MapSink implements SnapshotSink<MapReplica> {
  readonly #replica = new MapReplica()

  add(records: Iterable<SnapshotRecord>): void {
    for (const record of records) {
      if (record.type === 'znode') {
        const { path, data } = record.znode
        const kept = data === null ? null : new Uint8Array(data)
        this.#replica.znodes.set(path, { ...record.znode, data: kept })
      } else if (record.type === 'session')
        this.#replica.sessions.set(record.session.id, record.session)
      else throw new Error(`a ${record.type} in a snapshot`)
    }
  }

  finish(summary: SnapshotSummary): MapReplica {
    this.#replica.end = summary.end
    this.#replica.configuration = summary.configuration
    const made = this.#replica.summary
    for (const key of ['digest', 'znodeCount', 'sessionCount'] as const) {
      if (made[key] !== summary[key]) throw new Error(`the ${key} is ${made[key]}`)
    }
    return this.#replica
  }
}

/** Returns a znode with some data. The other fields are the same for all. */
export function znode(path: string, value: string | Uint8Array | null = path): ZnodeRecord {
  return {
    path,
    data: typeof value === 'string' ? new TextEncoder().encode(value) : value,
    czxid: 1 as ZnodeRecord['czxid'],
    mzxid: (2 ** 32 + 7) as ZnodeRecord['mzxid'],
    pzxid: 3 as ZnodeRecord['pzxid'],
    ctime: 1_700_000_000_000,
    mtime: 1_700_000_000_001,
    version: 4,
    createCount: -5,
    aversion: 0,
    ephemeralOwner: 0 as SessionId,
    reap: 0,
    acl: null,
  }
}

export function session(id: number): SessionRecord {
  return {
    id: id as SessionId,
    timeoutMs: 10_000,
    password: new Uint8Array(16).fill(id % 256),
    host: 3,
    hostedSince: (2 ** 33 + 1) as SessionRecord['hostedSince'],
    lastRequestId: 12,
  }
}
