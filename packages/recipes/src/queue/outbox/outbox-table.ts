/** The table in which jobs wait for the commit of their SQL transaction. The package `conclave` implements it for PostgreSQL. */
import type { SqlTransaction } from '../types.ts'

/** One job in the table. */
export interface OutboxRow {
  /** Random hex digits. No two rows have the same. */
  readonly token: string
  /** The id of the job. */
  readonly id: string
  /** The job's options, as outbox-row.ts writes them. */
  readonly options: Uint8Array
  readonly data: Uint8Array
}

/** The rows that one call adds in the application's transaction. */
export interface Insertion {
  readonly tx: SqlTransaction
  readonly queue: string
  readonly rows: readonly OutboxRow[]
  /** The origin of the ensemble's database. It may be outdated. */
  readonly origin: string
}

/** The state of the table. */
export interface Survey {
  /** Identifies the database and the run of its server. No copy of the database has the same. */
  readonly origin: string
  /** The names of the queues that have committed rows. */
  readonly queues: readonly string[]
}

/** The rows of one app. Every method but `insert` commits by itself, and sees all that was committed before its call. */
export interface OutboxTable {
  /** Creates the table if it is missing. */
  survey(signal: AbortSignal): Promise<Survey>
  /**
   * Inserts rows through `tx`, and returns the current origin. Sends nothing after the signal has aborted. Rejects with
   * `BAD_OPTION` unless `tx` is a transaction on the ensemble's database.
   */
  insert(insertion: Insertion, signal: AbortSignal): Promise<string>
  /** Deletes the rows with the tokens `moved`, in any queue. Returns the oldest remaining rows of `queue`, as many as suit one write. */
  take(queue: string, moved: readonly string[], signal: AbortSignal): Promise<OutboxRow[]>
  /** Returns true if a queue has a committed row with this id. */
  has(queue: string, id: string, signal: AbortSignal): Promise<boolean>
  /** Deletes the committed rows of a queue. */
  clear(queue: string, signal: AbortSignal): Promise<void>
  close(): void
}

/** Returns the table of an app, without a request to the database. */
export type OpenOutboxTable = () => Promise<OutboxTable>
