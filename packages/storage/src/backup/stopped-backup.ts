/** Makes a backup of a stopped peer's directory, for example of the last one that is left of an ensemble. */
import { packBackup } from './backup-file.ts'
import { StoppedStore, type StoppedState } from './stopped-store.ts'

/** Yields the bytes of the backup, with every page of the log. `takenMs` is the present time. */
export async function* backupStopped(
  dir: string,
  takenMs: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  const store = await StoppedStore.open(dir)
  try {
    yield* backupOf(store, await store.load(await store.readLog()), takenMs)
  } finally {
    await store.close()
  }
}

/** Does the same with a store that is loaded. */
export async function* backupOf(
  store: StoppedStore,
  { replica, configuration, snapshot }: StoppedState,
  takenMs: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  // Into the copy: the directory keeps its own snapshot and its log.
  await snapshot.write(replica.freeze())
  const reader = await snapshot.openReader()
  const ensembleId = configuration?.ensembleId ?? store.identity.ensembleId
  try {
    yield* packBackup(reader, { ensembleId, peerId: store.peerIdIn(configuration), takenMs })
  } finally {
    await reader.close()
  }
}
