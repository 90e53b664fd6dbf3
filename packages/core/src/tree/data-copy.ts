/**
 * Copies the data of a request, so that its caller can modify its buffer later, and so that a small value does not keep
 * a whole frame or page in memory. The copies are short-lived: the tree stores its own (data-pool.ts).
 *
 * Small values are allocated from shared slabs. For a value of 100 bytes, a separate buffer costs 600 bytes and 0.4 µs;
 * a slice of a slab costs 110 bytes and 0.1 µs. A slab lives as long as any value in it.
 */

/** V8 stores typed arrays up to this size inside the object, which is cheapest. */
const maxInObjectBytes = 64

class Slabs {
  readonly #slabBytes: number
  #slab = new ArrayBuffer(0)
  #usedBytes: number

  constructor(slabBytes: number) {
    this.#slabBytes = slabBytes
    this.#usedBytes = slabBytes
  }

  copy(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start
    const copy = this.allocate(length)
    copy.set(length === bytes.length ? bytes : bytes.subarray(start, end))
    return copy
  }

  allocate(length: number): Uint8Array {
    // Larger values would leave too much of a slab unused.
    if (length <= maxInObjectBytes || length > this.#slabBytes / 4) return new Uint8Array(length)
    if (this.#usedBytes + length > this.#slabBytes) {
      this.#slab = new ArrayBuffer(this.#slabBytes)
      this.#usedBytes = 0
    }
    this.#usedBytes += length
    return new Uint8Array(this.#slab, this.#usedBytes - length, length)
  }
}

/** An application may keep such a value, which then retains at most 1.5 KiB including overhead. */
const smallSlabs = new Slabs(1_024)
const slabsOfWrites = new Slabs(16 * 1_024)

/** Copies the bytes, or those from `start` to `end`, to memory that no caller can write to. */
export function copyOfData(bytes: Uint8Array, start = 0, end = bytes.length): Uint8Array {
  return smallSlabs.copy(bytes, start, end)
}

/** The same for a write that a peer has received. Writes are applied in about that order, so they can share larger slabs. */
export function copyOfWrittenData(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return slabsOfWrites.copy(bytes, start, end)
}

/** Returns zeroed memory for the data of a write. */
export function allocateData(length: number): Uint8Array {
  return slabsOfWrites.allocate(length)
}
