/**
 * Injects I/O errors into a simulated disk: a failed append or checkpoint, a full disk, or a transient read error.
 *
 * A peer must not use its store after a write error. To catch peers that do, the store then behaves as badly as real
 * ones have: it fails every write (`poisoned`), or acknowledges every write and persists nothing (`lying`, like LevelDB
 * after one ENOSPC).
 */
import type { Microseconds } from '@conclave/sim'

export const failingUses = ['append', 'checkpoint', 'read-log', 'read-snapshot'] as const
export type FailingUse = (typeof failingUses)[number]
type Reading = Extract<FailingUse, 'read-log' | 'read-snapshot'>
type Writing = Exclude<FailingUse, Reading>
export type AfterFailure = 'poisoned' | 'lying'

export class DiskFailures {
  readonly #armed = new Map<FailingUse, AfterFailure>()
  #full: { readonly until: Microseconds; readonly after: AfterFailure } | null = null
  #after: AfterFailure | null = null

  /** Makes the next operation of this kind fail. */
  arm(use: FailingUse, after: AfterFailure): void {
    this.#armed.set(use, after)
  }

  /** Keeps the disk full until at least `until`. Meanwhile all writes fail, and the store cannot be opened. */
  fillUntil(until: Microseconds, after: AfterFailure): void {
    if (!this.isFull(until)) this.#full = { until, after }
  }

  isFull(now: Microseconds): boolean {
    return this.#full !== null && now < this.#full.until
  }

  get hasFailed(): boolean {
    return this.#after !== null
  }

  /** True if the store confirms writes that it does not keep. */
  get isLying(): boolean {
    return this.#after === 'lying'
  }

  /** Returns the reason if this write fails now, or `null`. */
  takeWriteFailure(use: Writing, now: Microseconds): string | null {
    if (this.#after !== null) return this.isLying ? null : `${use}: the store has failed before`
    if (this.#full !== null && this.isFull(now)) {
      this.#after = this.#full.after
      return `${use}: no space left on the device`
    }
    const after = this.#armed.get(use)
    if (after === undefined) return null
    this.#armed.delete(use)
    this.#after = after
    return `${use}: input/output error`
  }

  /** Returns the reason if this read fails now, or `null`. */
  takeReadFailure(use: Reading): string | null {
    return this.#armed.delete(use) ? `${use}: too many open files` : null
  }

  /** Forgets earlier failures, because the store is opened again. */
  reopen(): void {
    this.#after = null
  }

  /** Ends all faults. */
  heal(): void {
    this.#armed.clear()
    this.#full = null
  }
}
