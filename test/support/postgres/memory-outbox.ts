/** The outbox table in memory, with transactions, for tests in virtual time. Its caller decides how long each request takes, and which fail. */
import type {
  Labels,
  OutboxDatabase,
  OutboxRow,
  OutboxTable,
  SqlTransaction,
} from '@conclave/recipes'

export interface QueuedRow extends OutboxRow {
  readonly queue: string
}

export interface MemoryTransaction {
  readonly tx: SqlTransaction
  commit(): void
}

/** Carries a request to the table, and its reply back. It may delay or lose either. */
export type Carrier = <T>(
  request: keyof OutboxTable | 'mark' | 'insert',
  run: () => T,
  signal: AbortSignal,
) => Promise<T>

const { signal: unlimited } = new AbortController()

export class MemoryOutbox {
  /** The committed rows, in the order of their commits. */
  rows: readonly QueuedRow[] = []
  origin = 'first run'
  readonly #uncommitted = new WeakMap<SqlTransaction, QueuedRow[]>()
  readonly #rowsPerTake: number

  constructor(rowsPerTake = 256) {
    this.#rowsPerTake = rowsPerTake
  }

  /** A transaction that is never committed has rolled back. */
  begin(): MemoryTransaction {
    const tx = (): undefined => undefined
    const rows: QueuedRow[] = []
    this.#uncommitted.set(tx, rows)
    return { tx, commit: () => void (this.rows = [...this.rows, ...rows.splice(0)]) }
  }

  /** Returns the database as one process sees it. */
  connect(carry: Carrier, fingerprints = ['shop']): OutboxDatabase {
    const mark: OutboxDatabase['mark'] = async (tx) => ({
      origin: await carry('mark', () => this.origin, unlimited),
      insert: (queue, rows, signal) => carry('insert', () => this.#insert(tx, queue, rows), signal),
    })
    return { fingerprints, mark, open: async () => this.#tableBehind(carry) }
  }

  #tableBehind(carry: Carrier): OutboxTable {
    const rowsOf = (labels: Labels, queue: string): QueuedRow[] =>
      this.rows.filter((row) => row.queue === queue && isOwn(row, labels))
    return {
      survey: (labels, signal) => carry('survey', () => this.#survey(labels), signal),
      take: (labels, queue, moved, signal) => {
        const take = () => (this.#delete(moved), rowsOf(labels, queue).slice(0, this.#rowsPerTake))
        return carry('take', take, signal)
      },
      find: (labels, queue, ids, signal) => {
        const find = () => ids.filter((id) => rowsOf(labels, queue).some((row) => row.id === id))
        return carry('find', find, signal)
      },
      clear: (labels, queue, signal) =>
        carry('clear', () => this.#delete(rowsOf(labels, queue).map(({ token }) => token)), signal),
      listForeign: (labels, limit, signal) => {
        const list = () => this.rows.filter((row) => !isOwn(row, labels)).slice(0, limit)
        return carry('listForeign', list, signal)
      },
      delete: (tokens, signal) => carry('delete', () => this.#delete(tokens), signal),
      upgrade: (signal) => carry('upgrade', () => undefined, signal),
      close: () => undefined,
    }
  }

  #survey(labels: Labels): { origin: string; queues: string[] } {
    const own = this.rows.filter((row) => isOwn(row, labels))
    return { origin: this.origin, queues: [...new Set(own.map(({ queue }) => queue))] }
  }

  #insert(tx: SqlTransaction, queue: string, rows: readonly OutboxRow[]): void {
    this.#uncommitted.get(tx)!.push(...rows.map((row) => ({ ...row, queue })))
  }

  #delete(tokens: readonly string[]): void {
    this.rows = this.rows.filter(({ token }) => !tokens.includes(token))
  }
}

function isOwn({ options }: OutboxRow, labels: Labels): boolean {
  const text = Buffer.from(options).toString()
  return !text.startsWith('@') || labels.some((label) => text.startsWith(label))
}
