/** Opens a peer's store for benches that measure only the store. */
import { Replica, ReplicaBuilder } from '@conclave/core/internal'
import { machineClock } from '@conclave/runtime'
import { openStore, pageCodec, type Files, type Store } from '@conclave/storage'

/** Opens or creates the store. `onSynced` is called after every durable write. */
export function openBenchStore(
  dir: string,
  peerId: number,
  onSynced: (seq: number) => void,
  files?: Files,
): Promise<Store<Replica>> {
  return openStore({
    dir,
    peerId,
    codec: pageCodec,
    ...(files === undefined ? {} : { files }),
    sinkFactory: () => new ReplicaBuilder(),
    emptyReplica: () => Replica.empty(),
    endOf: ({ end }) => end,
    listener: {
      onSynced,
      onFailed(error) {
        throw new Error('the disk refused an append', { cause: error })
      },
      onPurged() {},
    },
    clock: machineClock,
  })
}
