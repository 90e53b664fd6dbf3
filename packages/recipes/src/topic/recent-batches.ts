/** The batches that a process has got last, for all its subscribers. A batch never changes, unless the ensemble loses it. */
import { maxRecentBytes, znodeBytes } from './limits.ts'

export class RecentBatches {
  /** By their paths, the oldest first. */
  readonly #batches = new Map<string, Uint8Array>()
  #bytes = 0

  get(path: string): Uint8Array | undefined {
    return this.#batches.get(path)
  }

  /** Drops the batches of a topic, because others may have taken their places. */
  forget(topic: string): void {
    for (const [path, { length }] of this.#batches) {
      if (!path.startsWith(`${topic}/`)) continue
      this.#batches.delete(path)
      this.#bytes -= length + znodeBytes
    }
  }

  add(path: string, data: Uint8Array): void {
    if (this.#batches.has(path)) return
    // A view would keep the larger buffer in which it has arrived.
    const isView = data.buffer.byteLength > data.length + znodeBytes
    this.#batches.set(path, isView ? new Uint8Array(data) : data)
    this.#bytes += data.length + znodeBytes
    if (this.#bytes <= maxRecentBytes) return
    // Many at once: each walk begins with the holes that earlier deletions have left.
    for (const [oldest, { length }] of this.#batches) {
      if (this.#bytes <= maxRecentBytes * 0.75) break
      this.#batches.delete(oldest)
      this.#bytes -= length + znodeBytes
    }
  }
}
