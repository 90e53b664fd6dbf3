/**
 * Makes each batch of a writer take effect at most once, and tells whether it has. A batch also sets its writer's receipt, with
 * the version that was read. After a lost answer, the writer sets the receipt again with that version: only one of the
 * two writes can succeed, and the data says which.
 */
import { CoordinationError, type ReadResult, type Transaction } from '@conclave/core'
import { codeOf } from '../support/error-codes.ts'
import { ensureZnode, retry, type Dependencies } from '../support/writes/retry.ts'
import { formatBounds, parseBounds } from './expiry-bounds.ts'
import { formatSize, parseSize, sumOf } from './size.ts'
import type { WriteSet } from './write-set.ts'

/** A receipt, as it was before a batch. */
export interface Receipt extends ReadResult {
  readonly path: string
}

/** Creates a receipt below `writers`, and returns its path. No path is used again after the sweeper has deleted it. */
export async function createReceipt(dependencies: Dependencies, writers: string): Promise<string> {
  const path = `${writers}/${dependencies.entropy.id().slice(0, 16)}`
  await ensureZnode(dependencies, path)
  return path
}

/** Adds the write of the receipt to a batch. `nowMs` is the leader's time. */
export function sign(txn: Transaction, receipt: Receipt, batch: WriteSet, nowMs: number): void {
  const before = parseSize(receipt.data)
  const size = formatSize(sumOf([before, batch.growth]), before.batch + 1)
  const bounds = [...parseBounds(receipt), { zxid: Infinity, expiresMs: batch.earliestExpiryMs }]
  txn.set(receipt.path, `${size} ${formatBounds(bounds, nowMs)}`, receipt.stat.version)
}

/** Returns true if the batch that signed this receipt has taken effect, and false if it never will. */
export async function wasApplied(
  dependencies: Dependencies,
  { path, data, stat }: Receipt,
): Promise<boolean> {
  const { session } = dependencies
  try {
    await retry(dependencies, () => session.set(path, data, { version: stat.version }))
    return false
  } catch (error) {
    if (codeOf(error) !== 'BAD_VERSION' && codeOf(error) !== 'NO_NODE') throw error
  }
  const latest = await session.find(path, { read: 'linearizable' })
  if (latest !== undefined) return parseSize(latest.data).batch > parseSize(data).batch
  const message =
    'its result is lost, and this process was away for too long to find out; read the key before you repeat the change'
  throw new CoordinationError('RESULT_LOST', message, { outcome: 'unknown', path })
}
