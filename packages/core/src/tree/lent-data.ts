/**
 * Avoids needless copies of znode data. "Lent" data is a zero-copy view into the page (a batch of txns) or network
 * frame that it arrived in. If a page sets one znode many times, only the last value is copied, at the end of the page.
 *
 * Call `keptData` to retain data after its page is applied. Otherwise a small value would keep a large page in memory.
 * The leader retains the frames of pending requests, up to `maxForwardedBytes`. The bytes are never modified.
 */
import { copyOfData } from './data-copy.ts'

/** Shorter data is copied at once, because that costs little more than a view. */
const minLentBytes = 257

/** Returns a view of the bytes from `start` to `end`, or a copy if they are short. */
export function lendData(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  if (end - start < minLentBytes) return copyOfData(bytes, start, end)
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start)
}

/** Returns true if the data is a view into a larger buffer. Short data does not count, since it is always copied. */
export function isLent(data: Uint8Array | null): data is Uint8Array {
  return data !== null && data.length >= minLentBytes && data.length < data.buffer.byteLength
}

/** Returns the data, or a copy if it is lent. */
export function keptData(data: Uint8Array | null): Uint8Array | null {
  return isLent(data) ? copyOfData(data) : data
}
