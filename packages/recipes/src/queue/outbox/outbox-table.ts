/** The table in which jobs wait for the commit of their SQL transaction. The package `conclave` implements it for PostgreSQL. */
import type { SqlTransaction } from '../types.ts'

/** One job in the table. */
export interface OutboxRow {
  /** Random hex digits. No two rows have the same. */
  readonly token: string
  /** The id of the job. */
  readonly id: string
  /** As outbox-row.ts writes them. Those of a sealed row are its *label*, which begins with `@`. */
  readonly options: Uint8Array
  readonly data: Uint8Array
}

/**
 * How the labels of an app's own rows begin. A sealed row with any other label is *foreign*: it has come with a dump of another
 * service. Only the methods that say so see foreign rows.
 */
export type Labels = readonly string[]

/** The database of the ensemble, as one app uses it. */
export interface OutboxDatabase {
  /** One for each secret of this process. */
  readonly fingerprints: readonly string[]
  /**
   * Sets a mark that ends with the transaction, and changes nothing else. It hands that statement to the driver before it returns,
   * because the connection may serve another transaction a moment later. `token` is random hex digits. Rejects with `BAD_OPTION`
   * if the database does not answer through `tx`.
   */
  mark(tx: SqlTransaction, token: string): Promise<MarkedTransaction>
  /** Returns the table, without a request to the database. */
  open(): Promise<OutboxTable>
}

export interface MarkedTransaction {
  /** Where the mark is. Only at the ensemble's origin would anybody find the rows. */
  readonly origin: string
  /**
   * Inserts rows under the mark, and removes it. Resolves only if the database has confirmed every row. Rejects with `BAD_OPTION` if
   * the mark is gone. Sends nothing after the signal has aborted.
   */
  insert(queue: string, rows: readonly OutboxRow[], signal: AbortSignal): Promise<void>
}

/** The state of the table. */
export interface Survey {
  /** Identifies the database and the run of its server. No copy of the database has the same. */
  readonly origin: string
  /** The names of the queues that have committed rows. */
  readonly queues: readonly string[]
}

/** A foreign row, as far as it can be read. */
export interface ForeignRow extends Pick<OutboxRow, 'token' | 'id'> {
  readonly queue: string
}

/** The rows of one app. Every method commits by itself, and sees all that was committed before its call. */
export interface OutboxTable {
  /** Creates the table if it is missing. */
  survey(labels: Labels, signal: AbortSignal): Promise<Survey>
  /** Deletes the rows with the tokens `moved`, in any queue. Returns the oldest remaining rows of `queue`, as many as suit one write. */
  take(
    labels: Labels,
    queue: string,
    moved: readonly string[],
    signal: AbortSignal,
  ): Promise<OutboxRow[]>
  /** Returns those of the ids that a committed row of the queue has. */
  find(
    labels: Labels,
    queue: string,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<string[]>
  /** Deletes the committed rows of a queue. */
  clear(labels: Labels, queue: string, signal: AbortSignal): Promise<void>
  /** Returns the oldest foreign rows, up to `limit`. */
  listForeign(labels: Labels, limit: number, signal: AbortSignal): Promise<ForeignRow[]>
  /** Deletes the rows with these tokens, foreign or not. */
  delete(tokens: readonly string[], signal: AbortSignal): Promise<void>
  /** Gives an older table the order of commits and the index of ids. Rejects if that is not possible. */
  upgrade(signal: AbortSignal): Promise<void>
  close(): void
}
