/**
 * Reuses one native write batch of a database. `classic-level` frees a batch only when the garbage collector finalizes
 * it, and V8 does not know its size. So a batch for each checkpoint would pile up unnoticed between full collections.
 *
 * The public `write` closes its batch. This file therefore calls the methods that `abstract-level` defines for
 * implementers, and needs its test with each new version of `level`.
 */
import type { Level } from 'level'

/** Changes that are written all or not at all. */
export interface NativeBatch {
  _put(key: Uint8Array, value: Uint8Array): void
  _del(key: Uint8Array): void
  _clear(): void
  _write(options: { readonly sync: boolean }): Promise<void>
  close(): Promise<void>
}

/** A batch never shrinks. One that has exceeded this size is replaced as soon as a smaller one would have done. */
const maxKeptBytes = 8 * 1024 * 1024

export class LevelBatches {
  readonly #level: Level<Uint8Array, Uint8Array>
  #spare: NativeBatch | undefined
  /** The largest size that a batch has had since the last replacement. */
  #peakBytes = 0

  constructor(level: Level<Uint8Array, Uint8Array>) {
    this.#level = level
  }

  /** Returns an empty batch. Pass it to `release` afterwards. */
  take(): NativeBatch {
    const spare = this.#spare
    this.#spare = undefined
    return spare ?? (this.#level.batch() as unknown as NativeBatch)
  }

  /** Writes the batch. Closing the database waits for that. */
  async write(batch: NativeBatch, sync: boolean): Promise<void> {
    // The addon does not check this, and would crash the process.
    if (this.#level.status !== 'open') throw new Error('the database is not open')
    await batch._write({ sync })
  }

  /** Takes back a batch that has held `bytes`. */
  async release(batch: NativeBatch, bytes: number): Promise<void> {
    const isOversized = this.#peakBytes > maxKeptBytes && bytes < maxKeptBytes / 2
    this.#peakBytes = isOversized ? 0 : Math.max(this.#peakBytes, bytes)
    if (isOversized || this.#spare !== undefined) return batch.close()
    batch._clear()
    this.#spare = batch
  }
}
