/** Encodes the records of a checkpoint into batches of LevelDB. */
import type { Checkpoint } from '@conclave/core/internal'
import { ZnodeEntryPacker } from './common-znode.ts'
import type { DatabaseBatch } from './database.ts'
import { recordChange, type KeyspaceChange } from './keyspace.ts'

/**
 * How much of a checkpoint is encoded per turn of the event loop; the last record may exceed `sliceBytes`. Slices start
 * small (128 records), because this code runs rarely and starts unoptimized. They grow by 8 up to 512, because turns
 * are slow on a busy loop, and a slow checkpoint makes the next one larger.
 */
export const sliceRecords = { first: 128, more: 8, upTo: 512 } as const
const sliceBytes = 256 * 1024

/** LevelDB copies each change at once, so one packer serves all checkpoints. */
const znodes = new ZnodeEntryPacker()

/** Adds up to `records` of a checkpoint to the batch. Returns false if there are no more. */
export function fillSlice(batch: DatabaseBatch, checkpoint: Checkpoint, records: number): boolean {
  let bytes = 0
  for (let count = 0; count < records && bytes < sliceBytes; count += 1) {
    const [record] = checkpoint.take(1, true)
    if (record === undefined) return false
    const change = znodes.pack(record) ?? recordChange(record)
    putChange(batch, change)
    bytes += change.key.length + (change.value?.length ?? 0)
  }
  return true
}

/** Adds a change to a batch. */
export function putChange(batch: DatabaseBatch, { key, value }: KeyspaceChange): void {
  if (value === null) batch.delete(key)
  else batch.put(key, value)
}
