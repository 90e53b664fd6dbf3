/**
 * Copies the data of a request, so that its caller can modify its buffer later, and so that a small value does not keep
 * a whole frame or page in memory. The copies are short-lived: the tree stores its own (data-pool.ts).
 *
 * Small values are allocated from shared slabs. For a value of 100 bytes, a separate buffer costs 600 bytes and 0.4 µs;
 * a slice of a slab costs 110 bytes and 0.1 µs. A slab lives as long as any value in it, so one value retains at most
 * 1.5 KiB including overhead.
 */

const slabBytes = 1_024
/** V8 stores typed arrays up to this size inside the object, which is cheapest. */
const maxInObjectBytes = 64
/** Larger values get their own buffer, because they would fill too much of a slab. */
const maxSharingBytes = slabBytes / 4

let slab = new ArrayBuffer(0)
let usedBytes = 0

/** Copies the bytes, or those from `start` to `end`, to memory that no caller can write to. */
export function copyOfData(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  const length = end - start
  const copy =
    length <= maxInObjectBytes || length > maxSharingBytes
      ? new Uint8Array(length)
      : partOfSlab(length)
  copy.set(length === bytes.length ? bytes : bytes.subarray(start, end))
  return copy
}

function partOfSlab(length: number): Uint8Array {
  if (usedBytes + length > slab.byteLength) {
    slab = new ArrayBuffer(slabBytes)
    usedBytes = 0
  }
  usedBytes += length
  return new Uint8Array(slab, usedBytes - length, length)
}
