/**
 * Tracks whether a map or limiter is full, for `health()`. It counts as full from the moment it rejects a write of this
 * process, until it shrinks or accepts a new key.
 */
import type { CoordinationError } from '@conclave/core'
import { sumOf, type Size } from '@conclave/core/internal'
import type { PlannedBatch } from './planned-batch.ts'

export class Fullness {
  #refused: { readonly error: CoordinationError; readonly size: Size } | undefined

  /** The last refusal; `undefined` if the table is not full. */
  get refusal(): CoordinationError | undefined {
    return this.#refused?.error
  }

  /** Updates the state from a planned batch. `before` is the table's size before that batch. */
  onPlan({ full, growth }: PlannedBatch, before: Size): void {
    if (full === undefined && this.#refused === undefined) return
    const size = sumOf([before, growth])
    // An empty table that rejects an oversized value is not full.
    if (full !== undefined && size.keyCount > 0) this.#refused = { error: full, size }
    else if (growth.keyCount > 0) this.#refused = undefined
    else this.onSize(size)
  }

  onSize({ keyCount, bytes }: Size): void {
    if (this.#refused === undefined) return
    const { size } = this.#refused
    // Require a drop of 10 % in bytes, because overwrites make the size fluctuate.
    if (keyCount < size.keyCount || bytes < 0.9 * size.bytes) this.#refused = undefined
  }
}
