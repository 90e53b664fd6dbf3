/**
 * Chooses the calls of a table's next batch. A batch reads the old values of all its keys at once, even to delete them,
 * so it ends at about 1 MiB of those. The core's write-set.ts limits what it writes.
 */
import type { Session } from '@conclave/core'
import { maxBatchBytes, type Mutation } from '@conclave/core/internal'
import { ignoring } from '../support/error-codes.ts'
import type { MutationsByPath } from './batch.ts'
import { chunkBytes, maxChunkSize, minChunkSize } from './cursor.ts'
import type { CalledMutation } from './planned-batch.ts'

type Waiting = readonly {
  readonly item: { readonly path: string; readonly change: Mutation<unknown> }
  readonly call: CalledMutation['call']
}[]
/** The lengths of stored entries, by path. */
type Sizes = ReadonlyMap<string, number>

/**
 * Measures the old values of the next keys. That costs a round trip, so it returns `undefined` unless `chunkSize`, which
 * comes from the table's average value, would cut the batch short.
 */
export function oldSizesOf(
  session: Session,
  waiting: Waiting,
  chunkSize: number,
): Promise<Sizes> | undefined {
  if (chunkSize === maxChunkSize) return undefined
  const paths = new Set<string>()
  let writtenBytes = 0
  for (const { item } of waiting) {
    if (paths.size === maxChunkSize || writtenBytes >= maxBatchBytes) break
    if (!paths.has(item.path)) writtenBytes += item.change.adds?.bytes ?? 0
    paths.add(item.path)
  }
  return paths.size > chunkSize ? measure(session, [...paths], 2 * chunkSize) : undefined
}

/** Measures the first `firstCount` entries, and the others only if those leave room. */
async function measure(
  session: Session,
  paths: readonly string[],
  firstCount: number,
): Promise<Sizes> {
  const sizes = new Map<string, number>()
  let bytes = 0
  const measureOne = async (path: string): Promise<void> => {
    // The batch reports a refusal, to its own calls only.
    const stat = await session.exists(path).catch(ignoring('NO_AUTH'))
    sizes.set(path, stat?.dataLength ?? 0)
    bytes += stat?.dataLength ?? 0
  }
  await Promise.all(paths.slice(0, firstCount).map(measureOne))
  if (bytes < chunkBytes) await Promise.all(paths.slice(firstCount).map(measureOne))
  return sizes
}

/**
 * Takes the calls for the first keys whose old values fit. An entry that is not measured counts as an average one. If the
 * new values fill a batch, it also takes later calls for the same keys, so that only the last value is written.
 */
export function nextBatchOf(
  waiting: Waiting,
  chunkSize: number,
  oldSizes: Sizes | undefined,
): MutationsByPath {
  const pending: MutationsByPath = new Map()
  const skipped = new Set<string>()
  const averageBytes = Math.floor(chunkBytes / chunkSize)
  let [readBytes, writtenBytes] = [0, 0]
  for (const { item, call } of waiting) {
    const { path, change } = item
    if (pending.get(path)?.add({ change, call }) !== undefined) continue
    const oldBytes = oldSizes?.get(path)
    readBytes += oldBytes ?? averageBytes
    // The write would leave out any further key, and the next batch would read its old value again.
    const isFull = writtenBytes >= maxBatchBytes
    if (!isFull && pending.size < (readBytes <= chunkBytes ? maxChunkSize : minChunkSize)) {
      pending.set(path, new Set([{ change, call }]))
      writtenBytes += newBytesOf(change, oldBytes)
    } else if (!isFull || pending.size + skipped.add(path).size > maxChunkSize) break
  }
  return pending
}

/** Estimates what a change writes. An update knows only its key so far, and usually keeps the size of its value. */
function newBytesOf({ adds }: Mutation<unknown>, oldBytes = 0): number {
  if (adds === undefined) return 0
  return adds.storedKey.length + (adds.bytes || oldBytes)
}
