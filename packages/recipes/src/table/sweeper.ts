/**
 * Garbage-collects a table (the storage of a map or limiter): deletes expired entries, and the *receipts* (per-writer
 * znodes) of inactive writers. Correctness does not depend on its timing, because reads and writes check expiry
 * themselves.
 *
 * Each process that uses a table runs a sweeper. A sweeper claims a pass by setting the znode `writers`, and the others
 * skip theirs while that write is recent. A pass reads only the entries that are due according to an index of the
 * earliest expiries (expiry-index.ts). Once that index is exhausted, a full scan rebuilds it. An unused table is polled
 * less and less often, and not at all once nothing in it expires.
 */
import type { Session } from '@conclave/core'
import {
  formatBounds,
  formatSize,
  noSize,
  parseBounds,
  parseSize,
  sumOf,
  type Size,
} from '@conclave/core/internal'
import { listen } from '../support/abort-signals.ts'
import { codeOf, isEnding } from '../support/error-codes.ts'
import { isTransient } from '../support/writes/retry.ts'
import { inSession } from '../support/calls/sessions.ts'
import { Wakeup } from '../support/wakeup.ts'
import { chunkSizeOf, Cursor } from './cursor.ts'
import { ExpiryIndex } from './expiry-index.ts'
import { sweepEntry } from './reservation.ts'
import { readLedger, type Ledger } from './size.ts'
import type { TableReader } from './table-reader.ts'
import { submit } from './writer.ts'

/** The pause between passes. It grows with the table, so that sweeping takes a small share of the time. */
const pause = { minMs: 10_000, perKeyMs: 0.1, maxIdleMs: 3_600_000 }
/** A map with new reservations would need a scan in each pass, so it gets one in this many. */
const passesPerScan = 6
/** How long an idle receipt is kept. Its writer needs it after a lost reply, to learn whether the write was applied. */
const receiptMs = 600_000
/** Up to `tolerated` receipts do not trigger a pass. A pass deletes at most `perPass`. */
const receiptCounts = { tolerated: 16, perPass: 1_000 }
const unreported: readonly unknown[] = ['TIMEOUT', 'BAD_VERSION', 'NO_NODE']

export class Sweeper {
  readonly #reader: TableReader
  readonly #wakeup: Wakeup
  #isUsed = true
  #size: Size = noSize
  /** The local time of the last scan. */
  #scannedMs = -Infinity
  #reportedCode: string | undefined

  constructor(reader: TableReader) {
    this.#reader = reader
    this.#wakeup = new Wakeup(reader.context.clock)
  }

  /** Notes a call of the application. */
  onUsed(): void {
    if (!this.#isUsed) this.#wakeup.wake()
    this.#isUsed = true
  }

  /** Sweeps until the table is unused and nothing in it expires. Rejects when the app closes. */
  async run(): Promise<void> {
    const { sessions, clock, queue } = this.#reader.context
    const { signal } = sessions.closing
    const release = listen(signal, this.#wakeup.wake)
    try {
      for (let idleMs = 0; ;) {
        await inSession(sessions, signal, (session) => this.#poll(session, signal)).catch(
          (error: unknown) => this.#onFailed(error, signal),
        )
        const isUsed =
          this.#isUsed ||
          queue.lane(this.#reader.layout.root).isBusy ||
          this.#reader.fullness.refusal !== undefined
        if (!isUsed && this.#size.expiringCount <= 0) return
        this.#isUsed = false
        idleMs = isUsed ? 0 : Math.min(2 * idleMs + pause.minMs, pause.maxIdleMs)
        await clock.sleep(pauseMsOf(this.#size), signal)
        await this.#wakeup.wait(clock.now() + idleMs)
      }
    } finally {
      release()
    }
  }

  /** Reads the table's *ledger* (`writers` and the receipts, which add up to its size), and runs a pass if needed. */
  async #poll(session: Session, signal: AbortSignal): Promise<void> {
    const { layout, clock } = this.#reader
    const ledger = await readLedger(session, layout)
    const { expiringCount } = (this.#size = ledger.size)
    this.#reader.fullness.onSize(ledger.size)
    if (expiringCount <= 0 && ledger.receipts.length <= receiptCounts.tolerated) return
    if (!clock.isKnown(session)) await clock.learn(session)
    if (!(await this.#beginPass(session, ledger)) || expiringCount <= 0) return
    const index = this.#reader.indexOf(session)
    const due = index.due(ledger, clock.earliestMs)
    if (due) return this.#remove([...due], index, signal)
    const isRecent = clock.localMs - this.#scannedMs < passesPerScan * pauseMsOf(ledger.size)
    if (!isRecent || !index.missesReservations(ledger)) await this.#scan(session, ledger, signal)
  }

  /** Reads all entries, removes the expired ones, and builds the next index. */
  async #scan(session: Session, ledger: Ledger, signal: AbortSignal): Promise<void> {
    const { layout, clock, context } = this.#reader
    const index = new ExpiryIndex(ledger)
    for (
      const cursor = new Cursor(layout, { start: context.entropy.fraction() });
      !cursor.isDone;
    ) {
      const found = await cursor.next(session, chunkSizeOf(ledger.size))
      const { earliestMs } = clock
      const expired: string[] = []
      for (const { path, entry } of found) {
        if (entry.expiresMs <= earliestMs) expired.push(path)
        else index.set(path, entry.expiresMs)
      }
      await this.#remove(expired, index, signal)
      // Yield to the event loop: reads from a peer in this thread never do.
      await context.clock.sleep(0, signal)
    }
    this.#reader.onScanned(session, index)
    this.#scannedMs = clock.localMs
  }

  /** Removes those of the entries that have expired, and keeps the others in the index. */
  async #remove(paths: string[], index: ExpiryIndex, signal: AbortSignal): Promise<void> {
    const what = `the sweep of ${this.#reader.name}`
    const remove = async (path: string): Promise<void> =>
      index.set(path, await submit(this.#reader, what, path, sweepEntry))
    const chunkSize = chunkSizeOf(this.#size)
    for (let at = 0; at < paths.length; at += chunkSize) {
      signal.throwIfAborted()
      await Promise.all(paths.slice(at, at + chunkSize).map(remove))
    }
  }

  /**
   * Claims the pass by setting `writers` (`base`). The same transaction deletes old receipts, and adds their sizes and
   * expiry bounds to `writers`. Returns false if the last pass is too recent.
   */
  async #beginPass(session: Session, { base, receipts, size }: Ledger): Promise<boolean> {
    const { layout, clock } = this.#reader
    if (base === undefined || Math.abs(clock.latestMs - base.stat.mtime) < pauseMsOf(size)) {
      return false
    }
    const old = receipts
      .filter(({ stat }) => stat.mtime + receiptMs < clock.earliestMs)
      .slice(0, receiptCounts.perPass)
    const sum = sumOf([base, ...old].map(({ data }) => parseSize(data)))
    const bounds = formatBounds([base, ...old].flatMap(parseBounds), clock.provenMs)
    const txn = session.txn().set(layout.writers, `${formatSize(sum)} ${bounds}`, base.stat.version)
    for (const { path, stat } of old) txn.delete(path, stat.version)
    await txn.commit()
    return true
  }

  /**
   * Reports an error that the next poll will not fix, such as an ACL violation. Suppresses repeats of the same code.
   */
  #onFailed(error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted()
    const code = codeOf(error) ?? 'ABORTED'
    if (isTransient(error) || isEnding(error) || unreported.includes(code)) return
    if (code === this.#reportedCode) return
    this.#reportedCode = code
    const { context, layout, name } = this.#reader
    context.sessions.onError(layout.redact(error), `the sweep of ${name}`)
  }
}

function pauseMsOf({ keyCount }: Size): number {
  return pause.minMs + Math.max(0, keyCount) * pause.perKeyMs
}
