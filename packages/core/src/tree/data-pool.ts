/**
 * Stores the data of a tree's znodes in slabs, and reuses their memory. With a buffer for each value, every write would
 * leave garbage that only a full collection frees (ADR 0059).
 *
 * A slab is divided into the slots of one size class. Each class is dense: freeing a slot moves the class's last value
 * into it. So memory never fragments, and an empty slab can serve any class. A value that exceeds the largest slot is
 * stored in pieces.
 *
 * Invariant D7: bytes that leave the tree never change. `copy` is always safe. A view from `borrow` must be consumed
 * at once. Freed slots are overwritten, so that every test notices a view that was kept.
 */

const slabBytes = 64 * 1024
/**
 * Empty slabs are kept up to 64 MiB, and the rest is left to the garbage collector. V8 lets that much garbage lie, so
 * dropping them sooner would make a tree that is emptied and filled again need more memory, not less.
 */
const maxSpareSlabs = 1_024
const maxSlotBytes = 8 * 1024
/** Slot sizes are multiples of 16 up to 512. Above that, each doubling has 16 classes, so at most 6% is unused. */
const minStepBits = 4
/** The buffer in which `borrow` joins pieces grows up to this size. A larger value gets a temporary buffer. */
const maxScratchBytes = 2 * 1024 * 1024
/** V8 stores typed arrays up to this size inside the object. A loop fills them faster than `set` with a view. */
const maxInObjectBytes = 64
const freedByte = 0xdb

const noBytes = new Uint8Array()
/** The empty slabs of all pools in this thread, so that a tree which is loaded uses those of the one that it replaces. */
const spareSlabs: Uint8Array[] = []

/** The owner of a value. Only the pool writes these fields, also when it moves the value. */
export interface DataHolder {
  /** The slab with the value, its pieces, its source if it is offloaded, or `null` if there is no value. */
  place: Uint8Array | Piece[] | DataSource | null
  /** The offset in the slab. */
  dataAt: number
  /** The index among the values of the size class. */
  slot: number
  /** The length of the value, which stays readable after `free`. */
  dataLength: number
}

/** Returns a copy of a value that is not in memory: see offloading.ts. */
export type DataSource = (holder: DataHolder) => Uint8Array

/** A part of a large value. Each piece but the last fills the largest slot. */
export interface Piece extends DataHolder {
  place: Uint8Array | null
}

export class DataPool {
  readonly #classes = new Map<number, SizeClass>()

  /** Size of the slabs that are in use. */
  get bytes(): number {
    let count = 0
    for (const { slabCount } of this.#classes.values()) count += slabCount
    return count * slabBytes
  }

  /** Replaces the holder's value with a copy of `data`, which must not be borrowed. */
  write(holder: DataHolder, data: Uint8Array | null): void {
    if (typeof holder.place === 'function') this.free(holder)
    if (data === null || data.length === 0) {
      this.free(holder)
      holder.place = data === null ? null : noBytes
      holder.dataLength = 0
    } else if (data.length <= maxSlotBytes) this.#writeSlot(holder, data)
    else this.#writePieces(holder, data)
  }

  /** Frees the holder's value. Other values may move. */
  free(holder: DataHolder): void {
    const { place, dataLength } = holder
    if (place === null) return
    if (Array.isArray(place)) for (const piece of place.toReversed()) this.free(piece)
    else if (typeof place !== 'function' && dataLength > 0) this.#classOf(dataLength).remove(holder)
    holder.place = null
  }

  /** Frees the holder's value, which `source` returns from now on. */
  offload(holder: DataHolder, source: DataSource): void {
    this.free(holder)
    holder.place = source
  }

  /** Frees all values, and keeps all slabs for the tree that is loaded next. Their holders must not be used again. */
  freeAll(): void {
    for (const sizeClass of this.#classes.values()) sizeClass.freeAll()
  }

  #writeSlot(holder: DataHolder, data: Uint8Array): void {
    const slotBytes = slotBytesOf(data.length)
    if (holder.place === null || slotBytesOf(holder.dataLength) !== slotBytes) {
      this.free(holder)
      this.#classOf(data.length).add(holder)
    }
    ;(holder.place as Uint8Array).set(data, holder.dataAt)
    holder.dataLength = data.length
  }

  #writePieces(holder: DataHolder, data: Uint8Array): void {
    if (!Array.isArray(holder.place)) this.free(holder)
    const pieces = (holder.place ?? []) as Piece[]
    const count = Math.ceil(data.length / maxSlotBytes)
    while (pieces.length > count) this.free(pieces.pop() as Piece)
    for (let index = 0; index < count; index += 1) {
      const piece = (pieces[index] ??= { place: null, dataAt: 0, slot: 0, dataLength: 0 })
      this.#writeSlot(piece, data.subarray(index * maxSlotBytes, (index + 1) * maxSlotBytes))
    }
    holder.place = pieces
    holder.dataLength = data.length
  }

  #classOf(length: number): SizeClass {
    const slotBytes = slotBytesOf(length)
    let sizeClass = this.#classes.get(slotBytes)
    if (sizeClass === undefined) {
      sizeClass = new SizeClass(slotBytes)
      this.#classes.set(slotBytes, sizeClass)
    }
    return sizeClass
  }
}

/** Returns the holder's value in memory of its own. */
export function copy(holder: DataHolder): Uint8Array | null {
  const { place, dataAt, dataLength } = holder
  if (place === null) return null
  if (typeof place === 'function') return place(holder)
  const bytes = new Uint8Array(dataLength)
  if (Array.isArray(place)) join(place, bytes)
  else if (dataLength > maxInObjectBytes) bytes.set(viewOf(place, dataAt, dataLength))
  else for (let at = 0; at < dataLength; at += 1) bytes[at] = place[dataAt + at] as number
  return bytes
}

let scratch = noBytes

/** Returns a view of the holder's value. It is valid only until the next `borrow`, `write` or `free` of any value. */
export function borrow(holder: DataHolder): Uint8Array | null {
  const { place, dataLength } = holder
  if (place === null) return null
  if (typeof place === 'function') return place(holder)
  if (dataLength === 0) return noBytes
  if (!Array.isArray(place)) return viewOf(place, holder.dataAt, dataLength)
  if (dataLength > maxScratchBytes) return copy(holder)
  if (scratch.length < dataLength) scratch = new Uint8Array(2 ** (32 - Math.clz32(dataLength - 1)))
  join(place, scratch)
  return viewOf(scratch, 0, dataLength)
}

function join(pieces: readonly Piece[], target: Uint8Array): void {
  for (const [index, { place, dataAt, dataLength }] of pieces.entries()) {
    target.set(viewOf(place as Uint8Array, dataAt, dataLength), index * maxSlotBytes)
  }
}

/** Leaves the empty slabs of this thread to the garbage collector. */
export function dropSpareSlabs(): void {
  spareSlabs.length = 0
}

function keepSpare(slab: Uint8Array): void {
  if (spareSlabs.length < maxSpareSlabs) spareSlabs.push(slab)
}

function viewOf(slab: Uint8Array, at: number, length: number): Uint8Array {
  return new Uint8Array(slab.buffer, at, length)
}

/** Rounds a length up to its size class: 1 to 16, 1,033 to 1,088. */
function slotBytesOf(length: number): number {
  const stepBits = Math.max(27 - Math.clz32(length - 1), minStepBits)
  return (((length - 1) >> stepBits) + 1) << stepBits
}

/** The values of one slot size. They occupy the first slots, without gaps. */
class SizeClass {
  readonly #slotBytes: number
  readonly #slotsPerSlab: number
  /** By slot. */
  readonly #holders: DataHolder[] = []
  readonly #slabs: Uint8Array[] = []

  constructor(slotBytes: number) {
    this.#slotBytes = slotBytes
    this.#slotsPerSlab = Math.floor(slabBytes / slotBytes)
  }

  get slabCount(): number {
    return this.#slabs.length
  }

  add(holder: DataHolder): void {
    const slot = this.#holders.length
    if (slot === this.#slabs.length * this.#slotsPerSlab)
      this.#slabs.push(spareSlabs.pop() ?? new Uint8Array(slabBytes))
    this.#assign(holder, slot)
  }

  remove(holder: DataHolder): void {
    const last = this.#holders.pop() as DataHolder
    const slab = last.place as Uint8Array
    const { dataAt, dataLength } = last
    if (last !== holder) {
      this.#assign(last, holder.slot)
      ;(last.place as Uint8Array).set(viewOf(slab, dataAt, dataLength), last.dataAt)
    }
    slab.fill(freedByte, dataAt, dataAt + dataLength)
    // An empty slab stays until the slot before it is free too, because locks take and free the same slot.
    const usedSlots = (this.#slabs.length - 1) * this.#slotsPerSlab
    if (this.#holders.length >= usedSlots) return
    keepSpare(this.#slabs.pop() as Uint8Array)
  }

  freeAll(): void {
    for (const holder of this.#holders.splice(0)) holder.place = null
    for (const slab of this.#slabs.splice(0)) spareSlabs.push(slab.fill(freedByte))
  }

  #assign(holder: DataHolder, slot: number): void {
    this.#holders[slot] = holder
    holder.slot = slot
    holder.place = this.#slabs[Math.floor(slot / this.#slotsPerSlab)] as Uint8Array
    holder.dataAt = (slot % this.#slotsPerSlab) * this.#slotBytes
  }
}
