/** The outbox table in memory, with transactions, for tests in virtual time. Its caller decides how long each request takes, and which fail. */
import type { OutboxRow, OutboxTable, SqlTransaction } from '@conclave/recipes'

export interface QueuedRow extends OutboxRow {
  readonly queue: string
  readonly seq: number
}

export interface MemoryTransaction {
  readonly tx: SqlTransaction
  commit(): void
}

/** Carries a request to the table, and its reply back. It may delay or lose either. */
export type Carrier = <T>(
  request: keyof OutboxTable,
  run: () => T,
  signal: AbortSignal,
) => Promise<T>

export class MemoryOutbox {
  /** The committed rows. */
  rows: readonly QueuedRow[] = []
  origin = 'first run'
  readonly #uncommitted = new WeakMap<SqlTransaction, QueuedRow[]>()
  readonly #rowsPerTake: number
  #seq = 0

  constructor(rowsPerTake = 256) {
    this.#rowsPerTake = rowsPerTake
  }

  /** A transaction that is never committed has rolled back. */
  begin(): MemoryTransaction {
    const tx = (): undefined => undefined
    const rows: QueuedRow[] = []
    this.#uncommitted.set(tx, rows)
    const commit = (): void => {
      this.rows = [...this.rows, ...rows.splice(0)].sort((a, b) => a.seq - b.seq)
    }
    return { tx, commit }
  }

  /** Returns the table as one process sees it. */
  connect(carry: Carrier): OutboxTable {
    return {
      survey: (signal) => carry('survey', () => this.#survey(), signal),
      insert: ({ tx, queue, rows }, signal) =>
        carry('insert', () => this.#insert(tx, queue, rows), signal),
      take: (queue, moved, signal) => carry('take', () => this.#take(queue, moved), signal),
      has: (queue, id, signal) =>
        carry('has', () => this.#rowsOf(queue).some((row) => row.id === id), signal),
      clear: (queue, signal) =>
        carry('clear', () => this.#delete((row) => row.queue === queue), signal),
      close: () => undefined,
    }
  }

  #survey(): { origin: string; queues: string[] } {
    return { origin: this.origin, queues: [...new Set(this.rows.map(({ queue }) => queue))] }
  }

  #insert(tx: SqlTransaction, queue: string, rows: readonly OutboxRow[]): string {
    this.#uncommitted.get(tx)!.push(...rows.map((row) => ({ ...row, queue, seq: ++this.#seq })))
    return this.origin
  }

  #take(queue: string, moved: readonly string[]): QueuedRow[] {
    this.#delete(({ token }) => moved.includes(token))
    return this.#rowsOf(queue).slice(0, this.#rowsPerTake)
  }

  #rowsOf(queue: string): QueuedRow[] {
    return this.rows.filter((row) => row.queue === queue)
  }

  #delete(isDeleted: (row: QueuedRow) => boolean): void {
    this.rows = this.rows.filter((row) => !isDeleted(row))
  }
}
