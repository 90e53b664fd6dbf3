/**
 * Avoids needless copies of znode data. "Lent" data is a zero-copy view into the page (a batch of txns) or network
 * frame that it arrived in. The tree copies it when it applies the txn.
 *
 * The leader retains the frames of pending requests, up to `maxForwardedBytes`. The bytes are never modified.
 */
import { copyOfData } from './data-copy.ts'

/** Shorter data is copied at once, because that costs little more than a view. */
const minLentBytes = 65

/** Returns a view of the bytes from `start` to `end`, or a copy if they are short. */
export function lendData(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  if (end - start < minLentBytes) return copyOfData(bytes, start, end)
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start)
}
