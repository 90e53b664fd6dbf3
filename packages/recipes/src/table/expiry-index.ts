/**
 * An in-memory index of the entries of a map or limiter that expire soonest, built by one full scan. Together with
 * expiry-bounds.ts, which covers later writes, it tells which entries may have expired. Another scan is needed only
 * when the index is exhausted.
 */
import type { ReadResult } from '@conclave/core'
import { earliestExpiryAfter } from '@conclave/core/internal'
import { reservedExpiryMs } from './reservation.ts'
import type { Ledger } from './size.ts'

/** The index keeps 1/16 to 1/8 of the entries, so a scan costs at most 16 reads per entry that expires. */
const kept = { part: 1 / 16, minCount: 256 }

export class ExpiryIndex {
  /** The scan has seen all writes up to this zxid. */
  readonly #zxid: number
  readonly #keptCount: number
  readonly #expiries = new Map<string, number>()
  /** The scanned entries that are not in `#expiries` expire at this time or later. */
  #horizonMs = Infinity

  /**
   * `ledger` has the znodes that writers update with every batch, and must be read before the scan. Without it, the
   * index is empty, and relies on the expiry bounds alone.
   */
  constructor(ledger?: Ledger) {
    const znodes = ledger ? znodesOf(ledger) : []
    this.#zxid = znodes.reduce((last, { stat }) => Math.max(last, stat.mzxid), 0)
    this.#keptCount = Math.max(kept.minCount, Math.ceil((ledger?.size.keyCount ?? 0) * kept.part))
  }

  /** Records when an entry expires; `Infinity` if it is gone. */
  set(path: string, expiresMs: number): void {
    if (expiresMs < this.#horizonMs) this.#expiries.set(path, expiresMs)
    else this.#expiries.delete(path)
    if (this.#expiries.size < 2 * this.#keptCount) return
    // The index is full: keep the half that expires first.
    this.#horizonMs = Float64Array.from(this.#expiries.values()).sort()[this.#keptCount] ?? 0
    for (const [other, ms] of this.#expiries)
      if (ms >= this.#horizonMs) this.#expiries.delete(other)
  }

  /** Returns true if a key was reserved after the scan. That exhausts the index, because a reservation has always expired. */
  missesReservations(ledger: Ledger): boolean {
    return earliestExpiryAfter(znodesOf(ledger), this.#zxid) === reservedExpiryMs
  }

  /** Returns the paths of all entries that can have expired by `nowMs`, or `undefined` if only a scan can tell. */
  due(ledger: Ledger, nowMs: number): Set<string> | undefined {
    const laterMs = earliestExpiryAfter(znodesOf(ledger), this.#zxid)
    if (Math.min(this.#horizonMs, laterMs) <= nowMs) return undefined
    const paths = new Set<string>()
    for (const [path, expiresMs] of this.#expiries) if (expiresMs <= nowMs) paths.add(path)
    return paths
  }
}

function znodesOf({ base, receipts }: Ledger): readonly ReadResult[] {
  return base ? [base, ...receipts] : receipts
}
