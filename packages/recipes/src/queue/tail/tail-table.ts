/**
 * The table in which the tails of queues wait. It decides nothing: it only follows the changes that the queues have committed
 * (tail.ts). The package `conclave` implements it for PostgreSQL.
 */

/** The last change of a tail that the table has applied. */
export interface TailHead {
  readonly number: number
  readonly token: string
}

/** A job batch as a row, without its data. rows.ts derives all fields from the batch. */
export interface TailRow {
  readonly name: string
  /** ASCII. Lines sort by their priority. */
  readonly line: string
  /** Empty for jobs without a group. */
  readonly group: string
  readonly createdMs: number
  /** When each of the jobs is due that were not due at `createdMs`. */
  readonly dues: readonly number[]
  readonly jobCount: number
  /** What it counts against the queue's limit, and against that of its group. */
  readonly bytes: number
  readonly groupBytes: number
  /** Hashes of the ids and of the keys of its jobs. Two texts can have the same. */
  readonly idMarks: readonly number[]
  readonly keyMarks: readonly number[]
  /** Its states, sealed. */
  readonly jobs: Uint8Array
}

export interface RowChanges {
  /** Their order is that of `seq`. One whose name the table has is ignored. */
  readonly added: readonly (TailRow & { readonly data: Uint8Array })[]
  /** These keep their data, their line and their `seq`, and have no new marks. */
  readonly changed: readonly TailRow[]
  readonly deleted: readonly string[]
}

export interface StoredRow extends Pick<TailRow, 'name' | 'jobs'> {
  readonly data?: Uint8Array | undefined
}

/** What a worker needs to decide whether a row moves. */
export interface RowSummary extends Pick<
  TailRow,
  'name' | 'line' | 'jobCount' | 'bytes' | 'keyMarks'
> {
  /** Rises in the order in which the rows were added. */
  readonly seq: number
}

export interface RowQuery {
  /** The rows that have one of these names, or one of these marks. */
  readonly names: readonly string[]
  readonly idMarks: readonly number[]
  readonly withData: boolean
}

/** Selects rows in the order of their names. */
export interface PageQuery {
  readonly order: 'oldest' | 'newest'
  /** The first name, and whether its own row is left out. */
  readonly from?: { readonly name: string; readonly isPassed: boolean } | undefined
  readonly group?: string | undefined
  /** Only the rows that have a job in this state at `nowMs`. */
  readonly state?: 'waiting' | 'delayed' | undefined
  readonly nowMs: number
  readonly limit: number
}

export interface CountQuery {
  readonly group?: string | undefined
  readonly nowMs: number
  /** The names of rows that do not count. */
  readonly except: readonly string[]
  /** The most groups to return, the largest first. */
  readonly limit: number
}

export interface JobCounts extends Pick<TailRow, 'bytes' | 'groupBytes'> {
  readonly waiting: number
  readonly delayed: number
  /** When the oldest waiting job was due; `undefined` if none waits. */
  readonly oldestMs: number | undefined
}

export interface RowCounts {
  readonly total: JobCounts
  /** Without the jobs that have no group. */
  readonly groups: ReadonlyMap<string, JobCounts>
  /** The number of groups that have a waiting job, including those beyond the limit. */
  readonly waitingGroups: number
}

/** An answer, with the head in the same snapshot. */
export interface AtHead<Found> {
  readonly head: TailHead | undefined
  readonly found: Found
}

/** The tails of one service, each by its random id. Every method is atomic, and sees all that was committed before its call. */
export interface TailTable {
  /** Returns `undefined` if the tail or the table is missing. */
  head(id: string, signal: AbortSignal): Promise<TailHead | undefined>
  /** Creates the table if it is missing, and the head unless it exists. `path` is that of the queue. */
  create(id: string, path: string, head: TailHead, signal: AbortSignal): Promise<void>
  /** Applies the changes and sets the head, if that is still `from`. */
  apply(
    id: string,
    heads: { readonly from: TailHead; readonly to: TailHead },
    changes: RowChanges,
    signal: AbortSignal,
  ): Promise<void>
  /** Deletes the head, and all rows. */
  drop(id: string, signal: AbortSignal): Promise<void>

  find(id: string, query: RowQuery, signal: AbortSignal): Promise<AtHead<StoredRow[]>>
  page(id: string, query: PageQuery, signal: AbortSignal): Promise<StoredRow[]>
  count(id: string, query: CountQuery, signal: AbortSignal): Promise<AtHead<RowCounts>>
  /** Returns the sum of `groupBytes` over at most `limit` rows of each group. */
  measure(
    id: string,
    groups: readonly string[],
    limit: number,
    signal: AbortSignal,
  ): Promise<number[]>

  /**
   * A row whose jobs are all delayed stands in no line. This puts some of those that are due into their lines. Returns when the
   * first of all such rows was or is due; `Infinity` if there was none.
   */
  lineUp(id: string, nowMs: number, signal: AbortSignal): Promise<number>
  /** Returns the first lines after this one that have rows, in their order. */
  lines(id: string, after: string, limit: number, signal: AbortSignal): Promise<string[]>
  /** Returns up to `limit` rows of each line: line by line, and those first that were due first. */
  firstRows(
    id: string,
    lines: readonly string[],
    limit: number,
    signal: AbortSignal,
  ): Promise<RowSummary[]>
  /** Returns for each key mark the row with the lowest `seq` that has it, apart from the rows with these names. */
  firstOfKeys(
    id: string,
    keyMarks: readonly number[],
    except: readonly string[],
    signal: AbortSignal,
  ): Promise<Map<number, RowSummary>>
  close(): void
}
