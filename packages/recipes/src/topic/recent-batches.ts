/**
 * A FIFO cache of topic batches, shared by all subscribers of a process. Batches are immutable, unless a recovery loses
 * them.
 */
import { maxRecentBytes, znodeBytes } from './limits.ts'

export class RecentBatches {
  /** By their paths, the oldest first. */
  readonly #batches = new Map<string, Uint8Array>()
  #bytes = 0

  get(path: string): Uint8Array | undefined {
    return this.#batches.get(path)
  }

  /** Invalidates the batches of a topic, whose paths may have been reused after a recovery. */
  forget(topic: string): void {
    for (const [path, { length }] of this.#batches) {
      if (!path.startsWith(`${topic}/`)) continue
      this.#batches.delete(path)
      this.#bytes -= length + znodeBytes
    }
  }

  add(path: string, data: Uint8Array): void {
    if (this.#batches.has(path)) return
    // Copy a view, which would otherwise pin the larger receive buffer.
    const isView = data.buffer.byteLength > data.length + znodeBytes
    this.#batches.set(path, isView ? new Uint8Array(data) : data)
    this.#bytes += data.length + znodeBytes
    if (this.#bytes <= maxRecentBytes) return
    // Evict in bulk: each new iterator of a `Map` must first skip the holes of earlier deletions.
    for (const [oldest, { length }] of this.#batches) {
      if (this.#bytes <= maxRecentBytes * 0.75) break
      this.#batches.delete(oldest)
      this.#bytes -= length + znodeBytes
    }
  }
}
