/**
 * The format of a *receipt*, the znode that a writer of a table sets with each of its batches. Its fields have spaces between them:
 *
 *     12 3400 7 5 :1700000060000 1,0
 *
 * The writer has added 12 keys with 3,400 bytes to the table, of which 7 expire, and this was its batch 5. Then follow the bounds of
 * expiry-bounds.ts. If the leader has run the batch, the last field has the results, so that they survive a lost reply.
 * The size of a table is the sum of its receipts, so writers contend for no znode.
 */
import { asciiText } from './ascii.ts'
import { formatBounds, parseBounds, type ReceiptZnode } from './expiry-bounds.ts'

/** A size, or a change of one. */
export interface Size {
  readonly keyCount: number
  readonly bytes: number
  /** The number of keys that expire, or have expired. */
  readonly expiringCount: number
}

export const noSize: Size = { keyCount: 0, bytes: 0, expiringCount: 0 }

/** The four numbers at the start of a receipt are no longer than this. */
const maxSizeBytes = 72

export function sumOf(sizes: readonly Size[]): Size {
  return sizes.reduce(addSize, noSize)
}

export function addSize(one: Size, other: Size): Size {
  return {
    keyCount: one.keyCount + other.keyCount,
    bytes: one.bytes + other.bytes,
    expiringCount: one.expiringCount + other.expiringCount,
  }
}

/** Serializes a size, and the number of the writer's last batch. */
export function formatSize({ keyCount, bytes, expiringCount }: Size, batch = 0): string {
  return [keyCount, bytes, expiringCount, batch].join(' ')
}

/** Reverses `formatSize`. Malformed fields count as 0. */
export function parseSize(data: Uint8Array): Size & { readonly batch: number } {
  const numbers = asciiText(data.subarray(0, maxSizeBytes)).split(' ', 4)
  const [keyCount = 0, bytes = 0, expiringCount = 0, batch = 0] = numbers.map(
    (text) => Number(text) || 0,
  )
  return { keyCount, bytes, expiringCount, batch }
}

/** Returns the text of a receipt after a batch, without results. `nowMs` is the leader's time. */
export function receiptAfter(
  receipt: ReceiptZnode,
  batch: { readonly growth: Size; readonly earliestExpiryMs: number },
  nowMs: number,
): string {
  const before = parseSize(receipt.data)
  const size = formatSize(addSize(before, batch.growth), before.batch + 1)
  const bounds = [...parseBounds(receipt), { zxid: Infinity, expiresMs: batch.earliestExpiryMs }]
  return `${size} ${formatBounds(bounds, nowMs)}`
}

/** Returns the results of the batch that has written this receipt. */
export function resultsIn(data: Uint8Array): number[] {
  return (asciiText(data).split(' ')[5] ?? '').split(',').map(Number)
}
