/**
 * Lower bounds on the expiry times in a map or limiter. Each writer stores a few bounds in its *receipt*, the znode
 * that it updates with every batch. They tell the sweeper, without reading any entry, how soon anything written after a
 * given zxid can expire. See ADR 0053.
 *
 * Invariant: for each write of an expiring entry, some bound has a zxid no lower than the write's, and a time no later
 * than its expiry.
 */
import { asciiText } from './ascii.ts'

const maxBounds = 4
/** A receipt's size and bounds are no longer than this. Results can follow them. */
const maxPrefixBytes = 256

export interface ReceiptZnode {
  readonly data: Uint8Array
  readonly stat: { readonly mzxid: number }
}

/** The writes after the previous bound, up to `zxid`, expire at `expiresMs` or later. */
export interface ExpiryBound {
  /** `Infinity` stands for the write that stores the bound. */
  readonly zxid: number
  readonly expiresMs: number
}

/**
 * Parses the bounds in the fifth field of a receipt: `zxid:expiresMs` pairs with commas between them, or `-` for none.
 * An empty zxid means the receipt's last write. Up to 0.4.0 the field was missing, so such a writer's entries can
 * expire at any time.
 */
export function parseBounds({ data, stat }: ReceiptZnode): ExpiryBound[] {
  const text = asciiText(data.subarray(0, maxPrefixBytes)).split(' ', 5)[4]
  if (data.length === 0 || text === '-') return []
  return (text ?? '').split(',').map((pair) => {
    const [zxid = 0, expiresMs = 0] = pair.split(':').map(Number)
    return { zxid: Math.min(zxid || Infinity, stat.mzxid), expiresMs: expiresMs || 0 }
  })
}

/** Serializes the bounds, after merging them conservatively into at most `maxBounds`. */
export function formatBounds(bounds: readonly ExpiryBound[], nowMs: number): string {
  const kept: ExpiryBound[] = []
  // A bound is redundant if one with a higher zxid expires no later.
  for (const bound of bounds.toSorted((a, b) => b.zxid - a.zxid)) {
    if (bound.expiresMs < (kept[0]?.expiresMs ?? Infinity)) kept.unshift(bound)
  }
  while (kept.length > maxBounds) mergeClosest(kept, nowMs)
  const pairs = kept.map(({ zxid, expiresMs }) => `${zxid === Infinity ? '' : zxid}:${expiresMs}`)
  return pairs.join() || '-'
}

/** Returns the earliest time at which an entry that was written after `zxid` can expire. */
export function earliestExpiryAfter(receipts: readonly ReceiptZnode[], zxid: number): number {
  const later = receipts.flatMap(parseBounds).filter((bound) => bound.zxid > zxid)
  return later.reduce((earliest, { expiresMs }) => Math.min(earliest, expiresMs), Infinity)
}

/** Merges the two neighbours whose times differ least. All times in the past count as equal. */
function mergeClosest(bounds: ExpiryBound[], nowMs: number): void {
  const times = bounds.map(({ expiresMs }) => Math.max(expiresMs, nowMs))
  const distances = times.map((ms, at) => (times[at + 1] ?? Infinity) - ms)
  const at = distances.indexOf(Math.min(...distances))
  const [first, second] = bounds.slice(at) as [ExpiryBound, ExpiryBound]
  bounds.splice(at, 2, { zxid: second.zxid, expiresMs: first.expiresMs })
}
