/**
 * Sends and receives snapshots, for one peer's disk. A reader sees the snapshot as it was when it
 * was opened. A received snapshot is kept separately until it is installed.
 */
import { samePageEnd, type Effect, type Event, type PageEnd } from '@conclave/core/internal'
import type { Machine } from '../kernel/machine.ts'
import { StoredSnapshot, type Chunk, type ChunkRegistry } from './stored-snapshot.ts'
import { demand, Violation } from '../kernel/violation.ts'

export interface TransferDependencies {
  readonly machine: Machine
  readonly chunks: ChunkRegistry
  readonly chunkRecords: number
  /** Calls `event` after some time, and emits the result unless it is `null`. */
  answer(event: () => Event | null): void
  /** Returns the reason if reading the current snapshot fails now, or `null`. */
  readingFails(): string | null
  /** Called when the current snapshot is corrupt. The store must not be used after that. */
  onFailed(reason: string): void
}

interface Reader {
  readonly snapshot: StoredSnapshot
  readonly chunks: Chunk[]
}

interface Received {
  readonly snapshot: StoredSnapshot
  nextNumber: number
}

type WriteEffect = Extract<Effect, { type: 'write-snapshot' }>

export class SnapshotTransfers {
  readonly #dependencies: TransferDependencies
  readonly #readers = new Map<number, Reader>()
  readonly #receiving = new Map<number, Received>()
  #complete: StoredSnapshot | null = null

  constructor(dependencies: TransferDependencies) {
    this.#dependencies = dependencies
  }

  openReader(transfer: number, snapshot: StoredSnapshot | null): void {
    const summary = snapshot?.summary ?? null
    if (snapshot === null || summary === null) {
      const reason = 'there is no snapshot yet'
      this.#dependencies.answer(() => ({ type: 'snapshot-failed', transfer, reason }))
      return
    }
    const records = snapshot.records()
    const rotten = snapshot.isRotten
    const { chunkRecords } = this.#dependencies
    const count = Math.max(1, Math.ceil(records.length / chunkRecords))
    const chunks = Array.from({ length: count }, (_, number) => ({
      number,
      last: number === count - 1,
      records: records.slice(number * chunkRecords, (number + 1) * chunkRecords),
      summary,
      rotten,
    }))
    this.#readers.set(transfer, { snapshot, chunks })
    this.#dependencies.answer(() => ({ type: 'snapshot-opened', transfer, at: summary.end }))
  }

  read(transfer: number): void {
    this.#dependencies.answer(() => {
      const reader = this.#readers.get(transfer)
      if (reader === undefined) return null
      if (reader.snapshot.isUnreadable) {
        this.#dependencies.onFailed('read-snapshot: a record has a wrong CRC')
        return null
      }
      const reason = this.#dependencies.readingFails()
      if (reason !== null) {
        this.close(transfer)
        return { type: 'snapshot-failed', transfer, reason }
      }
      const chunk = reader.chunks.shift()
      if (chunk === undefined) return null
      const bytes = this.#dependencies.chunks.register(chunk)
      return { type: 'snapshot-read', transfer, number: chunk.number, bytes, last: chunk.last }
    })
  }

  /**
   * Stores a received chunk. After the last one, loads the snapshot, which must fail exactly if the sender's copy was
   * corrupt (`rotten`).
   */
  write({ transfer, number, bytes, last }: WriteEffect): void {
    const chunk = this.#dependencies.chunks.find(bytes)
    if (number === 0) {
      this.#receiving.set(transfer, { snapshot: new StoredSnapshot(), nextNumber: 0 })
    }
    const received = this.#receiving.get(transfer)
    const inOrder = chunk.number === number && chunk.last === last
    if (received?.nextNumber !== number || !inOrder) {
      throw new Violation('Z13', `chunk ${number} of a snapshot was written out of order`)
    }
    received.nextNumber += 1
    received.snapshot.add(chunk.records)
    if (!last) {
      this.#dependencies.answer(() =>
        this.#receiving.has(transfer) ? { type: 'snapshot-written', transfer, number } : null,
      )
      return
    }
    this.#dependencies.answer(() => {
      if (!this.#receiving.has(transfer)) return null
      received.snapshot.write([], chunk.summary)
      const sink = this.#dependencies.machine.createReplicaSink()
      try {
        sink.add(received.snapshot.records())
        const replica = sink.finish(chunk.summary)
        demand(!chunk.rotten, 'D2', () => 'a damaged snapshot was loaded as a good one')
        this.#complete = received.snapshot
        return { type: 'snapshot-received', transfer, replica }
      } catch (error) {
        if (!chunk.rotten || error instanceof Violation) throw error
        this.#receiving.delete(transfer)
        return { type: 'snapshot-failed', transfer, reason: String(error) }
      }
    })
  }

  close(transfer: number): void {
    this.#readers.delete(transfer)
    this.#receiving.delete(transfer)
  }

  /**
   * Returns the received snapshot, to install it. Throws if it is not complete, or does not end at
   * `at`.
   */
  takeReceived(at: PageEnd): StoredSnapshot {
    const snapshot = this.#complete
    this.#complete = null
    if (snapshot === null || !samePageEnd(snapshot.end, at)) {
      throw new Violation('Z13', 'an incomplete snapshot is installed')
    }
    return snapshot
  }
}
