/**
 * Makes the write batches of a map or limiter exactly-once. Each writer has a znode, its *receipt*, that every batch
 * updates with a version check. After a lost reply, the writer rewrites the receipt with the same expected version.
 * Only one of the two writes can succeed, and the batch number in the receipt shows which.
 */
import { CoordinationError, type ReadResult, type Transaction } from '@conclave/core'
import { parseSize, receiptAfter } from '@conclave/core/internal'
import { codeOf, ignoring, isMemoryFull } from '../support/error-codes.ts'
import { ensureZnode, retry, type Dependencies } from '../support/writes/retry.ts'
import type { PlannedBatch } from './planned-batch.ts'

/** A receipt, as it was before a batch. */
export interface Receipt extends ReadResult {
  readonly path: string
}

/** Creates a receipt below `writers`, and returns its path. No path is used again after the sweeper has deleted it. */
export async function createReceipt(dependencies: Dependencies, writers: string): Promise<string> {
  const path = `${writers}/${dependencies.entropy.id().slice(0, 16)}`
  await ensureZnode(dependencies, path).catch(async (error: unknown) => {
    if (!isMemoryFull(error)) throw error
    // A missing parent means that the table is new, and so has nothing to delete.
    await createInFullMemory(dependencies, path).catch((cause: unknown) => {
      throw codeOf(cause) === 'NO_NODE' ? error : cause
    })
  })
  return path
}

/**
 * Creates a receipt although the replicas' memory is full, because the deletes that make room need one. The leader
 * always admits an ephemeral znode with its empty parent, as for a lock (ADR 0060).
 */
async function createInFullMemory(dependencies: Dependencies, path: string): Promise<void> {
  const child = `${path}/new`
  const create = (): Promise<unknown> =>
    dependencies.session
      .txn()
      .create(path)
      .create(child, undefined, { mode: 'ephemeral' })
      .delete(child)
      .commit()
  await retry(dependencies, create).catch(ignoring('NODE_EXISTS'))
}

/** Tells the leader that a batch can evict instead of growing, and perhaps how much. */
export interface EvictionOffer {
  readonly bytes: number | undefined
}

/**
 * Adds the update of the receipt to a batch's transaction. Besides the batch number, a receipt holds the writer's net
 * contribution to the table's size, and how soon its entries can expire. `nowMs` is the leader's time.
 *
 * The operations of an offer leave no data behind. The core's growth-limit.ts reads them.
 */
export function addReceipt(
  txn: Transaction,
  receipt: Receipt,
  batch: PlannedBatch,
  nowMs: number,
  offer: EvictionOffer | undefined,
): void {
  const text = receiptAfter(receipt, batch, nowMs)
  txn.set(receipt.path, offer?.bytes?.toString() ?? text, receipt.stat.version)
  if (offer !== undefined) txn.check(receipt.path, -1)
  if (offer?.bytes !== undefined) txn.set(receipt.path, text)
}

/** Returns the receipt after the batch that updates it, or `undefined` if that batch will never take effect. */
export async function receiptIfApplied(
  dependencies: Dependencies,
  { path, data, stat }: Receipt,
): Promise<ReadResult | undefined> {
  const { session } = dependencies
  try {
    await retry(dependencies, () => session.set(path, data, { version: stat.version }))
    return undefined
  } catch (error) {
    if (codeOf(error) !== 'BAD_VERSION' && codeOf(error) !== 'NO_NODE') throw error
  }
  const latest = await session.find(path, { read: 'linearizable' })
  if (latest !== undefined)
    return parseSize(latest.data).batch > parseSize(data).batch ? latest : undefined
  const message =
    'its result is lost, and this process was away for too long to find out; read the key before you repeat the change'
  throw new CoordinationError('RESULT_LOST', message, { outcome: 'unknown', path })
}
