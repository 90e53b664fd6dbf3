/**
 * A writer's receipt, and what it knows of the queue's size. The receipts are those of tables (table/receipt.ts): each
 * decides a lost answer, and has its writer's share of the size.
 *
 * The shares of the others are read the more often, the less room is left. So writers that add at the same moment can
 * exceed `maxBytes` only by about one transaction each.
 */
import { Buffer } from 'node:buffer'
import type { ReadResult, Session, Transaction } from '@conclave/core'
import { addSize, formatSize, parseSize, sumOf } from '@conclave/core/internal'
import { isConflict, type Dependencies } from '../../support/writes/retry.ts'
import { createReceipt, type Receipt } from '../../table/receipt.ts'
import { readLedger, type Ledger } from '../../table/size.ts'
import type { QueueLayout } from '../format/layout.ts'
import type { Draft } from './draft.ts'

/** The size is read again after this time, or when this writer has used this part of the room that was left. */
const rereading = { afterMs: 1_000, afterPart: 1 / 16 }
/** Beyond `tolerated` receipts, those that were idle for `idleMs` are folded into their parent. */
const folding = { tolerated: 16, idleMs: 600_000, maxCount: 1_000 }

export class Account {
  /** The number of transactions that the receipt has counted. */
  commitCount = 0
  readonly #layout: QueueLayout
  #path: string | undefined
  #receipt: Receipt | undefined
  #ownBytes = 0
  #lastRead = { atMs: -Infinity, ownBytes: 0, totalBytes: 0 }

  constructor(layout: QueueLayout) {
    this.#layout = layout
  }

  /** The receipt as it was last read or written; `undefined` if `open` must be awaited. */
  get receipt(): Receipt | undefined {
    return this.#receipt
  }

  /** True once the writer has needed a receipt. One that never writes leaves no znode behind. */
  get isOpened(): boolean {
    return this.#path !== undefined
  }

  get bytes(): number {
    return this.#lastRead.totalBytes + this.#ownBytes - this.#lastRead.ownBytes
  }

  /** Reads the receipt, or creates one if there is none or it was folded. */
  async open(dependencies: Dependencies): Promise<Receipt> {
    const { session } = dependencies
    for (;;) {
      const path = (this.#path ??= await createReceipt(dependencies, this.#layout.writers))
      const found = await session.find(path, { read: 'linearizable' })
      if (found !== undefined) return this.onWritten({ path, ...found })
      this.#path = undefined
      this.#ownBytes = 0
      this.#lastRead = { atMs: -Infinity, ownBytes: 0, totalBytes: 0 }
    }
  }

  /** Notes that the receipt may have changed. */
  forget(): void {
    this.#receipt = undefined
  }

  /** Notes that the size may have changed by much, as in a restore. */
  forgetSize(): void {
    this.#lastRead = { ...this.#lastRead, atMs: -Infinity }
  }

  /** Returns true if `measure` must be awaited before this much is added. */
  isStale(addedBytes: number, maxBytes: number, localMs: number): boolean {
    const { atMs, totalBytes } = this.#lastRead
    const usedBytes = this.bytes - totalBytes + addedBytes
    const isOld = Math.abs(localMs - atMs) > rereading.afterMs
    return isOld || usedBytes > (maxBytes - totalBytes) * rereading.afterPart
  }

  async measure(session: Session, localMs: number): Promise<void> {
    const ledger = await readLedger(session, this.#layout)
    this.#lastRead = { atMs: localMs, ownBytes: this.#ownBytes, totalBytes: ledger.size.bytes }
    if (ledger.receipts.length > folding.tolerated) await this.#fold(session, ledger)
  }

  /** Adds the update of the receipt to a transaction, and returns its data. */
  record(txn: Transaction, receipt: Receipt, growth: Draft['growth']): Uint8Array {
    const before = parseSize(receipt.data)
    // A table's third number counts the jobs that are done.
    const size = { keyCount: growth.jobCount, bytes: growth.bytes, expiringCount: growth.doneCount }
    const data = Buffer.from(formatSize(addSize(before, size), before.batch + 1))
    txn.set(receipt.path, data, receipt.stat.version)
    return data
  }

  onWritten(receipt: Receipt): Receipt {
    const { bytes, batch } = parseSize(receipt.data)
    this.#ownBytes = bytes
    this.commitCount = batch
    return (this.#receipt = receipt)
  }

  async #fold(session: Session, { base, receipts }: Ledger): Promise<void> {
    const newestMs = receipts.reduce((ms, { stat }) => Math.max(ms, stat.mtime), 0)
    const idle = receipts
      .filter(({ path, stat }) => path !== this.#path && stat.mtime + folding.idleMs < newestMs)
      .slice(0, folding.maxCount)
    if (base === undefined || idle.length === 0) return
    const sum = sumOf([base, ...idle].map(({ data }: ReadResult) => parseSize(data)))
    const txn = session.txn().set(this.#layout.writers, formatSize(sum), base.stat.version)
    for (const { path, stat } of idle) txn.delete(path, stat.version)
    await txn.commit().catch((error: unknown) => {
      if (!isConflict(error)) throw error
    })
  }
}
