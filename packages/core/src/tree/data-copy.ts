/**
 * Copies znode data into memory that the tree owns. A caller could modify its buffer later, and a view into a page of
 * txns would keep the whole page in memory.
 *
 * Small values are allocated from shared slabs. For a value of 100 bytes, a separate buffer costs 600 bytes and 0.4 µs;
 * a slice of a slab costs 110 bytes and 0.1 µs. A slab lives as long as any value in it, so one value retains at most
 * 1.5 KiB including overhead, or 4.5 KiB if it was loaded from a snapshot.
 */

const slabBytes = 1_024
/**
 * V8 stores typed arrays up to this size inside the object. That is cheapest for short-lived values, but the overhead
 * of 200 bytes is too high for znodes, which use a slab instead.
 */
export const maxInObjectBytes = 64
/** Larger values get their own buffer, because they would fill too much of a slab. */
const maxSharingBytes = slabBytes / 4

/** A bump allocator that starts a new slab when the current one is full. */
class Slabs {
  readonly #slabBytes: number
  #slab = new Uint8Array()
  #used = 0

  constructor(bytes: number) {
    this.#slabBytes = bytes
  }

  /** The slab of the last allocation. */
  get slab(): Uint8Array {
    return this.#slab
  }

  /** Allocates `length` bytes, and returns their offset in `slab`. */
  take(length: number): number {
    if (this.#used + length > this.#slab.length) {
      this.#slab = new Uint8Array(new ArrayBuffer(this.#slabBytes))
      this.#used = 0
    }
    const at = this.#used
    this.#used += length
    return at
  }
}

const slabs = new Slabs(slabBytes)
/** For tiny values. These slabs are smaller, because a single survivor among many values retains the whole slab. */
const inObjectSlabs = new Slabs(slabBytes / 2)

/**
 * For snapshot data. These slabs are larger, because a restart allocates them all at once. The snapshot's size bounds
 * their total.
 */
const loadedSlabs = new Slabs(4 * slabBytes)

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
  const at = slabs.take(length)
  return new Uint8Array(slabs.slab.buffer, at, length)
}

/** Copies data of up to `maxInObjectBytes` into a slab. Returns its offset in the buffer `lastStoredBuffer()`. */
export function storeInSlab(data: Uint8Array): number {
  return storeIn(inObjectSlabs, data)
}

/** Copies snapshot data of any length. Returns its offset in the buffer `lastStoredBuffer()`. */
export function storeLoaded(data: Uint8Array): number {
  if (data.length <= maxSharingBytes) return storeIn(loadedSlabs, data)
  const own = new Uint8Array(data.length)
  own.set(data)
  lastStored = own.buffer
  return 0
}

function storeIn(shared: Slabs, data: Uint8Array): number {
  const at = shared.take(data.length)
  shared.slab.set(data, at)
  lastStored = shared.slab.buffer
  return at
}

let lastStored: ArrayBufferLike = inObjectSlabs.slab.buffer

/** Returns the buffer with the data that was stored last. */
export function lastStoredBuffer(): ArrayBufferLike {
  return lastStored
}
