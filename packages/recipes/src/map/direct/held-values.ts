/**
 * The encoded values of one direct map that this process has: at most one for each key, within `maxBytes`, and those of its
 * writes in flight. Only the log knows which value is the latest, so each is found by its id.
 *
 * The bytes of a dropped value are freed at once, or a full map would take twice `maxBytes`. So after any wait, ask `isFreed`.
 */
import { TransientMap } from '@conclave/core/internal'
import { freeBuffer } from '@conclave/runtime'
import { LRUCache } from 'lru-cache'

/** The memory of an entry besides its key and its bytes: the id, the objects around them, and the allocator's share. */
const entryBytes = 400
/** Smaller values are left to the garbage collector, which their objects keep busy anyway. */
const minFreedBytes = 4_096

/** An id never names other bytes. */
export interface Held {
  readonly id: string
  readonly bytes: Uint8Array
}

export class HeldValues {
  readonly maxBytes: number
  readonly #byKey: LRUCache<string, Held>
  /** By id. Another process can read an id before its writer is answered. direct-maps.ts limits their size. */
  readonly #writing = new TransientMap<string, Held>()
  /** The latest write in flight of each key. */
  readonly #lastWrites = new TransientMap<string, Held>()

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes
    this.#byKey = new LRUCache({
      maxSize: maxBytes,
      sizeCalculation: ({ bytes }, key) => sizeOf(key, bytes),
      dispose: ({ bytes }) => {
        if (bytes.length >= minFreedBytes && bytes.length === bytes.buffer.byteLength)
          freeBuffer(bytes.buffer)
      },
    })
  }

  /** Returns the value with this id, which counts as a use. */
  find(key: string, id: string): Held | undefined {
    return this.#byKey.peek(key)?.id === id ? this.#byKey.get(key) : this.#writing.get(id)
  }

  peek(key: string): Held | undefined {
    return this.#byKey.peek(key)
  }

  /** Replaces or drops the value of a key, unless it is no longer `expected`: a later write may have its only copy here. */
  swap(key: string, expected: Held | undefined, next: Held | undefined): void {
    if (this.#byKey.peek(key) !== expected) return
    if (next === undefined || isFreed(next)) this.#byKey.delete(key)
    else this.#byKey.set(key, next)
  }

  /** Returns the values whose keys begin with `prefix`. */
  list(prefix: string): [string, Held][] {
    return [...this.#byKey.entries()].filter(([key]) => key.startsWith(prefix))
  }

  beginWrite(key: string, held: Held): void {
    this.#writing.set(held.id, held)
    this.#lastWrites.set(key, held)
  }

  /** Like `beginWrite`, for a write that may not apply. So it overtakes no other. */
  beginFill(held: Held): void {
    this.#writing.set(held.id, held)
  }

  /** Returns true if a later write of the key has begun since this one. */
  isOvertaken(key: string, held: Held): boolean {
    return this.#lastWrites.get(key) !== held
  }

  endWrite(key: string, held: Held, isCommitted: boolean): void {
    this.#writing.delete(held.id)
    if (!this.isOvertaken(key, held)) this.#lastWrites.delete(key)
    if (isCommitted) this.#byKey.set(key, held)
  }
}

/** No encoded value is empty. */
export function isFreed({ bytes }: Held): boolean {
  return bytes.length === 0
}

/** Returns what an entry counts towards `maxBytes`. */
export function sizeOf(key: string, bytes: Uint8Array): number {
  return entryBytes + 2 * key.length + bytes.length
}
