/** Backs up the data directory of a stopped peer, for example the last survivor of an ensemble. */
import { packBackup } from './backup-file.ts'
import { StoppedStore, type StoppedState } from './stopped-store.ts'

/** Yields the bytes of a backup that includes every txn in the log. `takenMs` is the current time. */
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

/** Like `backupStopped`, for a store that is already open and loaded. */
export async function* backupOf(
  store: StoppedStore,
  { replica, configuration, snapshot }: StoppedState,
  takenMs: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  // Checkpoint the replayed log. `snapshot` is a temporary copy, so the peer's directory is not modified.
  await snapshot.write(replica.freeze())
  const reader = await snapshot.openReader()
  const ensembleId = configuration?.ensembleId ?? store.identity.ensembleId
  try {
    yield* packBackup(reader, { ensembleId, peerId: store.peerIdIn(configuration), takenMs })
  } finally {
    await reader.close()
  }
}
