/** Builds a backup file from a list of znodes, for example to import the data of Apache ZooKeeper. */
import { digestOf, type ZnodeRecord, type Zxid } from '@conclave/core/internal'
import { recordChange, summaryChange, type KeyspaceChange } from '../snapshot/keyspace.ts'
import { ChunkPacker } from '../snapshot/snapshot-transfer.ts'
import type { SnapshotReader } from '../snapshot/snapshot.ts'
import { packBackup } from './backup-file.ts'

/** Yields the bytes of the backup. The znodes are a whole tree at `zxid`, without ephemerals. */
export function backupOfZnodes(
  znodes: readonly ZnodeRecord[],
  zxid: Zxid,
  takenMs: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  const summary = {
    end: { last: zxid, crc: 0 },
    digest: digestOf(znodes, []),
    znodeCount: znodes.length,
    sessionCount: 0,
    configuration: null,
  }
  const packer = new ChunkPacker()
  const add = ({ key, value }: KeyspaceChange): void => packer.add([key, value as Uint8Array])
  add(summaryChange(summary))
  let next = 0
  const reader: SnapshotReader = {
    summary,
    read() {
      for (; next < znodes.length && !packer.isFull; next += 1) {
        add(recordChange({ type: 'znode', znode: znodes[next] as ZnodeRecord }))
      }
      return Promise.resolve(packer.take(next === znodes.length))
    },
    close: () => Promise.resolve(),
  }
  return packBackup(reader, { ensembleId: 0, peerId: 0, takenMs })
}
