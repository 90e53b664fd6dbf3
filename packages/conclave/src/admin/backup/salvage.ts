/** Makes a backup from a corrupt store, for which no other copy exists. */
import { machineClock } from '@conclave/runtime'
import { backupOfReplica, salvageStore } from '@conclave/storage'
import { dirOption } from '../../options/options.ts'
import { corruptionError } from '../../peer/opening/recovery.ts'

/** The result of `salvageDirectory`. */
export interface Salvaged {
  /** The folder of the store that was read. */
  readonly source: string
  /** The bytes for `restore`, or for a file. They can be read once. */
  readonly backup: AsyncIterable<Uint8Array>
  /** The znodes that were left out of the snapshot, because they had been deleted or have lost their parent. */
  readonly removed: readonly string[]
  /** What may be missing or wrong: sentences for people. Empty if checksums prove that this is all the data of the store. */
  readonly doubts: readonly string[]
}

/**
 * Reads the store that a peer has quarantined in its directory, even while that peer runs. Without one, reads the store
 * of the stopped peer. The files stay as they are. The last writes may never have been committed.
 *
 * Rejects with `STORAGE_FAILED` if neither the log nor the snapshot yields a tree, and otherwise like `readDirectory`.
 */
export async function salvageDirectory(dir: string): Promise<Salvaged> {
  const path = dirOption(dir)
  try {
    const { replica, ...findings } = await salvageStore(path)
    return { ...findings, backup: backupOfReplica(replica, machineClock.wallMs()) }
  } catch (error) {
    throw corruptionError(path, error, 'This store cannot be salvaged')
  }
}
