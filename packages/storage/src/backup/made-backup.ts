/** Builds a backup file from state in memory: imported znodes of Apache ZooKeeper, or a replica. */
import {
  digestOf,
  recordOf,
  type Replica,
  type SnapshotRecord,
  type SnapshotSummary,
  type ZnodeRecord,
  type Zxid,
} from '@conclave/core/internal'
import { recordChange, summaryChange, type KeyspaceChange } from '../snapshot/keyspace.ts'
import { ChunkPacker } from '../snapshot/snapshot-transfer.ts'
import type { SnapshotReader } from '../snapshot/snapshot.ts'
import { packBackup } from './backup-file.ts'

type BackupBytes = AsyncGenerator<Uint8Array, void, undefined>

/** Yields the bytes of the backup. The znodes are a whole tree at `zxid`, without ephemerals. */
export function backupOfZnodes(
  znodes: readonly ZnodeRecord[],
  zxid: Zxid,
  takenMs: number,
): BackupBytes {
  const summary = {
    end: { last: zxid, crc: 0 },
    digest: digestOf(znodes, []),
    znodeCount: znodes.length,
    sessionCount: 0,
    configuration: null,
  }
  function* records(): Generator<SnapshotRecord> {
    for (const znode of znodes) yield { type: 'znode', znode }
  }
  return backupOfRecords(summary, records(), takenMs)
}

/** Yields the bytes of a backup of the replica, which must not change meanwhile. Discards its tree at the end. */
export function backupOfReplica(replica: Replica, takenMs: number): BackupBytes {
  const { end, digest, tree, sessions } = replica
  const summary = {
    end,
    digest,
    znodeCount: tree.size,
    sessionCount: sessions.size,
    configuration: null,
  }
  function* records(): Generator<SnapshotRecord> {
    for (const session of sessions.sessions()) yield { type: 'session', session }
    for (const znode of tree.znodes()) yield { type: 'znode', znode: recordOf(znode) }
    tree.discard()
  }
  return backupOfRecords(summary, records(), takenMs)
}

function backupOfRecords(
  summary: SnapshotSummary,
  records: Iterator<SnapshotRecord, void>,
  takenMs: number,
): BackupBytes {
  const packer = new ChunkPacker()
  const add = ({ key, value }: KeyspaceChange): void => packer.add([key, value as Uint8Array])
  add(summaryChange(summary))
  let next = records.next()
  const reader: SnapshotReader = {
    summary,
    read() {
      for (; next.done !== true && !packer.isFull; next = records.next())
        add(recordChange(next.value))
      return Promise.resolve(packer.take(next.done === true))
    },
    close: () => Promise.resolve(),
  }
  return packBackup(reader, { ensembleId: 0, peerId: 0, takenMs })
}
