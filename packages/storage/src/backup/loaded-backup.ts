/** Loads a backup into memory, without a directory. made-backup.ts turns such data into a backup again. */
import {
  CoordinationError,
  messageOf,
  ReplicaBuilder,
  type ApplyObserver,
  type ArchiveMarker,
  type Replica,
  type SnapshotSummary,
} from '@conclave/core/internal'
import { pageCodec } from '../codec/page-codec.ts'
import { readCheckedEntry } from '../snapshot/keyspace.ts'
import type { BackupReader } from './backup-reader.ts'
import { endSessions } from './restored-store.ts'

export const noObserver: ApplyObserver = {
  onApplying: () => false,
  onChanged: () => undefined,
  onApplied: () => undefined,
}

/** Returns the data of a backup file, checked by its digest. Rejects with `BAD_BACKUP` if it is corrupt. */
export function replicaOfBackup(backup: BackupReader): Promise<Replica> {
  return buildReplica(backup, (read) => {
    try {
      return read()
    } catch (cause) {
      const message = `the backup is corrupt: ${messageOf(cause)}. Use another one`
      throw new CoordinationError('BAD_BACKUP', message, { cause })
    }
  })
}

/** Reads the backup to its end. `guard` runs each step that throws for data which passes the checksums, but forms no tree. */
export async function buildReplica(
  backup: BackupReader,
  guard: <T>(read: () => T) => T,
): Promise<Replica> {
  const builder = new ReplicaBuilder()
  let summary: SnapshotSummary | undefined
  for await (const entries of backup.entries()) {
    guard(() => {
      const read = entries.map(([key, value]) => readCheckedEntry(key, value))
      for (const one of read) if (one.type === 'summary') summary = one.summary
      builder.add(read.flatMap((one) => (one.type === 'record' ? one.record : [])))
    })
  }
  return guard(() => builder.finish(summary as SnapshotSummary))
}

/** Moves the data into a later epoch, as a restore does: writes the marker, and ends all sessions. */
export function beginEpoch(
  replica: Replica,
  epoch: number,
  timeMs: number,
  marker: ArchiveMarker,
): void {
  for (const page of endSessions(replica, epoch, timeMs, marker))
    replica.apply(page, pageCodec.decode(page), noObserver)
}
