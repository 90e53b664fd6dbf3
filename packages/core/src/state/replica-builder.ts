/**
 * Builds a replica from the records of a snapshot while a store loads it. If the records do not match
 * the snapshot's summary, the snapshot is corrupt. The store handles that, so the errors here are never
 * `InvariantError`s.
 *
 * Invariants: D2 the loaded state equals the written one; S2 every ephemeral has a live owner,
 * otherwise the snapshot is corrupt (ZOOKEEPER-3144).
 */
import { noSession, type SessionId } from '../ids.ts'
import { SessionTable } from '../session/session-table.ts'
import type {
  SessionRecord,
  SnapshotRecord,
  SnapshotSummary,
  ZnodeRecord,
} from '../tree/snapshot.ts'
import { Tree } from '../tree/tree.ts'
import { footprintOf } from '../budgets.ts'
import { Replica } from './replica.ts'

/** Accepts the records of a snapshot in any order. Parents before children is fastest. */
export class ReplicaBuilder {
  readonly #tree = new Tree()
  readonly #sessions = new SessionTable()
  /** Znodes that were added before their parent. */
  readonly #orphans: string[] = []
  readonly #ephemerals: [owner: SessionId, path: string][] = []

  /** The memory that the znodes so far need. */
  get footprint(): number {
    return footprintOf(this.#tree.size, this.#tree.bytes)
  }

  /** Adds records, and copies them. Throws for records that no snapshot contains. */
  add(records: Iterable<SnapshotRecord>): void {
    for (const record of records) {
      switch (record.type) {
        case 'znode':
          this.#addZnode(record.znode)
          break
        case 'session':
          this.#addSession(record.session)
          break
        case 'znode-gone':
        case 'session-gone':
          throw new Error(
            `the snapshot contains a "${record.type}", which is only valid in a checkpoint`,
          )
      }
    }
    // After every call, so that `finish` does not have to hash everything at once.
    this.#tree.settle()
    this.#sessions.settle()
  }

  #addZnode(record: ZnodeRecord): void {
    const { path, ephemeralOwner } = record
    if (!path.startsWith('/')) {
      throw new Error(`the snapshot contains a znode with the invalid path ${JSON.stringify(path)}`)
    }
    const { size } = this.#tree
    if (!this.#tree.load(record)) this.#orphans.push(path)
    if (this.#tree.size === size) {
      throw new Error(`the snapshot contains the znode ${JSON.stringify(path)} twice`)
    }
    if (ephemeralOwner !== noSession) this.#ephemerals.push([ephemeralOwner, path])
  }

  #addSession(session: SessionRecord): void {
    if (this.#sessions.has(session.id)) {
      throw new Error(`the snapshot contains the session ${String(session.id)} twice`)
    }
    this.#sessions.load(session)
  }

  /**
   * Returns the replica. Throws if the counts or the digest differ from the summary, if a znode has no
   * parent, or if an ephemeral has no live owner.
   */
  finish(summary: SnapshotSummary): Replica {
    expectCount('znodes', this.#tree.size, summary.znodeCount)
    expectCount('sessions', this.#sessions.size, summary.sessionCount)
    for (const path of this.#orphans) {
      if (this.#tree.link(path)) continue
      throw new Error(`the znode ${JSON.stringify(path)} has no parent in the snapshot`)
    }
    for (const [owner, path] of this.#ephemerals) {
      if (this.#sessions.has(owner)) {
        this.#sessions.addEphemeral(owner, path)
        continue
      }
      const shown = JSON.stringify(path)
      throw new Error(`the session that owns the ephemeral ${shown} is not in the snapshot (S2)`)
    }
    const replica = new Replica(this.#tree, this.#sessions, summary.end, summary.configuration)
    if (replica.digest !== summary.digest) {
      throw new Error(
        `the snapshot's digest is ${replica.digest}, expected ${summary.digest} as in its summary`,
      )
    }
    return replica
  }
}

function expectCount(what: string, found: number, promised: number): void {
  if (found === promised) return
  throw new Error(
    `the snapshot has ${String(found)} ${what}, expected ${String(promised)} as in its summary`,
  )
}
