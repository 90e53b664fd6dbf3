/**
 * Recovers a lost ensemble from one surviving peer, the seed. It turns the stopped peer's data into the store of a new
 * single-voter ensemble, by a backup and a restore in place. The old store is kept in `recovered-<time>/`, where the
 * commands for stopped peers can read it.
 */
import {
  maxSuperseded,
  recoveryCause,
  type Configuration,
  type DirectoryId,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { RestartNote } from '../directory/directory.ts'
import { BackupReader } from './backup-reader.ts'
import { replaceStore } from './replaced-store.ts'
import { buildStore, type RestoredStore, type RestoredStoreOptions } from './restored-store.ts'
import { backupOf } from './stopped-backup.ts'
import type { StoppedState, StoppedStore } from './stopped-store.ts'

export interface SeedOptions extends Pick<RestoredStoreOptions, 'chosen'> {
  /** The configuration of the former ensemble. */
  readonly former: Configuration
  /** A fresh directory id, so that the new store inherits no membership or votes from the old one. */
  readonly directoryId: DirectoryId
  readonly minEpoch: number
  /** Returns the notice for the operator, given the id of the new ensemble. */
  readonly restart?: ((ensembleId: number) => RestartNote) | undefined
  readonly clock: Clock
}

/**
 * Replaces the store with the seed of a new ensemble. Rejects with `STORAGE_FAILED`; then either the old store is still
 * in place, or the next start completes the switch.
 */
export async function seedStore(
  store: StoppedStore,
  state: StoppedState,
  { former, directoryId, minEpoch, chosen, restart, clock }: SeedOptions,
): Promise<RestoredStore & { readonly keptIn: string }> {
  const lineage = {
    cause: recoveryCause(former.ensembleId, state.replica.end.last, chosen === undefined),
    supersedes: [...(former.supersedes ?? []), former.ensembleId].slice(-maxSuperseded),
  }
  const members = [{ id: 1, role: 'voter', directoryId } as const]
  return replaceStore<RestoredStore>(
    store,
    (_, { ensembleId }) => ({ restart: restart?.(ensembleId) ?? null }),
    clock,
    async (dir) => {
      // This reads the header, which `backupOf` yields after its checkpoint.
      const backup = await BackupReader.open(backupOf(store, state, clock.wallMs()))
      // The copy of the snapshot now has all changes, and the new store is checked by loading it.
      state.replica.tree.discard()
      const options = { dir, peerId: 0, members, attempt: 1, minEpoch, chosen, lineage, clock }
      return buildStore(backup, options).finally(() => backup.close())
    },
  )
}
