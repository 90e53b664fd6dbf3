/**
 * Gives up a corrupt snapshot if the log still has every txn since the first one. The store is then as before its first
 * checkpoint: the peer has forgotten no write and no promise, so it needs no quarantine.
 */
import { join } from 'node:path'
import { noPage, samePageEnd, type PageEnd } from '@conclave/core/internal'
import { pooledFiles, removeDirectory, rename, syncDirectory } from '../files/files.ts'
import { createLevelSnapshot } from '../snapshot/level-snapshot.ts'
import type { RecoveredLog } from '../wal/log.ts'

/** The folder that keeps the last such snapshot for inspection. */
export const corruptSnapshotName = 'corrupt-snapshot'

/** Returns true if the log alone yields the whole state. A log that lacks `snapshotEnd` has lost writes. */
export function isComplete(
  { start, installed, pageEnds }: RecoveredLog,
  snapshotEnd: PageEnd = noPage,
): boolean {
  if (![start, ...pageEnds].some((one) => samePageEnd(one, snapshotEnd))) return false
  return samePageEnd(start, noPage) && installed === null && pageEnds.length > 0
}

/** Replaces the closed snapshot of a data directory with an empty one. A crash leaves none, which leads here again. */
export async function resetSnapshot(path: string): Promise<void> {
  const [snapshot, kept] = [join(path, 'snapshot'), join(path, corruptSnapshotName)]
  if ((await pooledFiles.list(path)).includes('snapshot')) {
    await removeDirectory(kept)
    await rename(snapshot, kept)
    await syncDirectory(path)
  }
  await createLevelSnapshot(snapshot)
}
