/** Whether a table is full, for `health()`: from a refusal in this process until the table has shrunk, or has taken a new key. */
import type { CoordinationError } from '@conclave/core'
import type { WriteSet } from './write-set.ts'
import { sumOf, type Size } from './size.ts'

export class Fullness {
  #refused: { readonly error: CoordinationError; readonly size: Size } | undefined

  /** The last refusal; `undefined` if the table is not full. */
  get refusal(): CoordinationError | undefined {
    return this.#refused?.error
  }

  /** Notes what a batch has decided for a table of this size. */
  onPlan({ full, growth }: WriteSet, before: Size): void {
    if (full === undefined && this.#refused === undefined) return
    const size = sumOf([before, growth])
    // A value can be too large for an empty table.
    if (full !== undefined && size.keyCount > 0) this.#refused = { error: full, size }
    else if (growth.keyCount > 0) this.#refused = undefined
    else this.onSize(size)
  }

  onSize({ keyCount, bytes }: Size): void {
    if (this.#refused === undefined) return
    const { size } = this.#refused
    // Entries that are overwritten change their sizes a little all the time.
    if (keyCount < size.keyCount || bytes < 0.9 * size.bytes) this.#refused = undefined
  }
}
