/** The table of the tails in memory, for tests in virtual time. Its caller decides how long each request takes, and which fail. */
import type {
  CountQuery,
  JobCounts,
  PageQuery,
  RowChanges,
  RowCounts,
  RowSummary,
  TailHead,
  TailRow,
  TailTable,
} from '@conclave/recipes'

export type TailRequest = Exclude<keyof TailTable, 'close'>

/** Carries a request to the table, and its reply back. It may delay or lose either. */
export type TailCarrier = <T>(request: TailRequest, run: () => T, signal: AbortSignal) => Promise<T>

interface MemoryRow extends TailRow {
  readonly data: Uint8Array
  readonly seq: number
  readonly isInLine: boolean
}

/** One tail. No value in it ever changes, so a copy of the map is a backup. */
export interface StoredTail {
  readonly head: TailHead
  readonly rows: readonly MemoryRow[]
}

export class MemoryTail {
  tails = new Map<string, StoredTail>()

  get rows(): MemoryRow[] {
    return [...this.tails.values()].flatMap(({ rows }) => rows)
  }

  /** Returns the table as one process sees it. */
  connect(carry: TailCarrier): TailTable {
    const headOf = (id: string) => this.tails.get(id)?.head
    const rowsOf = (id: string) => this.tails.get(id)?.rows ?? []
    const inLines = (id: string) => rowsOf(id).filter(({ isInLine }) => isInLine)
    return {
      head: (id, signal) => carry('head', () => headOf(id), signal),
      create: (id, _, head, signal) =>
        carry('create', () => void this.tails.getOrInsert(id, { head, rows: [] }), signal),
      apply: (id, { from, to }, changes, signal) =>
        carry('apply', () => this.#apply(id, from, to, changes), signal),
      drop: (id, signal) => carry('drop', () => void this.tails.delete(id), signal),
      find: (id, { names, idMarks, withData }, signal) => {
        const isWanted = (row: MemoryRow) =>
          names.includes(row.name) || row.idMarks.some((mark) => idMarks.includes(mark))
        const stored = ({ name, jobs, data }: MemoryRow) => ({
          name,
          jobs,
          data: withData ? data : undefined,
        })
        const find = () => ({ head: headOf(id), found: rowsOf(id).filter(isWanted).map(stored) })
        return carry('find', find, signal)
      },
      page: (id, query, signal) => carry('page', () => pageOf(rowsOf(id), query), signal),
      count: (id, query, signal) =>
        carry('count', () => ({ head: headOf(id), found: countsOf(rowsOf(id), query) }), signal),
      measure: (id, groups, limit, signal) => {
        const first = (group: string) =>
          rowsOf(id)
            .filter((row) => row.group === group)
            .slice(0, limit)
        return carry('measure', () => groups.map((one) => sumOf(first(one), 0).groupBytes), signal)
      },
      lineUp: (id, nowMs, signal) => carry('lineUp', () => this.#lineUp(id, nowMs), signal),
      lines: (id, after, limit, signal) => {
        const all = () => [...new Set(inLines(id).map(({ line }) => line))].sort()
        return carry(
          'lines',
          () =>
            all()
              .filter((line) => line > after)
              .slice(0, limit),
          signal,
        )
      },
      firstRows: (id, lines, limit, signal) => {
        const first = (line: string) =>
          inLines(id)
            .filter((row) => row.line === line)
            .sort((a, b) => dueMsOf(a) - dueMsOf(b) || a.seq - b.seq)
            .slice(0, limit)
        return carry('firstRows', () => lines.flatMap(first).map(summaryOf), signal)
      },
      firstOfKeys: (id, keyMarks, except, signal) => {
        const first = (mark: number) => {
          const row = rowsOf(id).find(
            (one) => one.keyMarks.includes(mark) && !except.includes(one.name),
          )
          return row === undefined ? [] : [[mark, summaryOf(row)] as const]
        }
        return carry('firstOfKeys', () => new Map(keyMarks.flatMap(first)), signal)
      },
      close: () => undefined,
    }
  }

  #apply(id: string, from: TailHead, to: TailHead, { added, changed, deleted }: RowChanges): void {
    const tail = this.tails.get(id)
    if (tail?.head.token !== from.token || tail.head.number !== from.number) return
    const kept = tail.rows
      .filter(({ name }) => !deleted.includes(name))
      .map((row) => ({ ...row, ...changed.find(({ name }) => name === row.name), line: row.line }))
    const fresh = added
      .map((row, n) => ({
        ...row,
        seq: to.number * 65_536 + n,
        isInLine: dueMsOf(row) <= row.createdMs,
      }))
      .filter(({ name }) => !tail.rows.some((row) => row.name === name))
    this.tails.set(id, { head: to, rows: [...kept, ...fresh] })
  }

  #lineUp(id: string, nowMs: number): number {
    const tail = this.tails.get(id)
    if (tail === undefined) return Infinity
    const rows = tail.rows.map((row) => ({
      ...row,
      isInLine: row.isInLine || dueMsOf(row) <= nowMs,
    }))
    this.tails.set(id, { ...tail, rows })
    return Math.min(...tail.rows.filter(({ isInLine }) => !isInLine).map(dueMsOf))
  }
}

function dueMsOf({ dues, jobCount, createdMs }: TailRow): number {
  return dues.length < jobCount ? createdMs : Math.min(...dues)
}

function summaryOf({ name, line, seq, jobCount, bytes, keyMarks }: MemoryRow): RowSummary {
  return { name, line, seq, jobCount, bytes, keyMarks }
}

function pageOf(
  rows: readonly MemoryRow[],
  { order, from, group, state, nowMs, limit }: PageQuery,
) {
  const sorted = rows.toSorted((a, b) => (a.name < b.name === (order === 'oldest') ? -1 : 1))
  const isReached = (name: string): boolean =>
    from === undefined ||
    (name === from.name ? !from.isPassed : name > from.name === (order === 'oldest'))
  return sorted
    .filter((row) => isReached(row.name) && row.group === (group ?? row.group))
    .filter((row) => state === undefined || sumOf([row], nowMs)[state] > 0)
    .slice(0, limit)
    .map(({ name, jobs }) => ({ name, jobs }))
}

function countsOf(
  all: readonly MemoryRow[],
  { group, nowMs, except, limit }: CountQuery,
): RowCounts {
  const rows = all.filter((row) => !except.includes(row.name) && row.group === (group ?? row.group))
  const groups = [...Map.groupBy(rows, (row) => row.group)]
    .filter(([name]) => name !== '')
    .map(([name, own]) => [name, sumOf(own, nowMs)] as const)
    .sort(([, a], [, b]) => b.waiting - a.waiting || b.delayed - a.delayed)
  const waitingGroups = groups.filter(([, { waiting }]) => waiting > 0).length
  return { total: sumOf(rows, nowMs), groups: new Map(groups.slice(0, limit)), waitingGroups }
}

function sumOf(rows: readonly TailRow[], nowMs: number): JobCounts {
  const sum = (of: (row: TailRow) => number) => rows.reduce((total, row) => total + of(row), 0)
  const delayedOf = ({ dues }: TailRow) => dues.filter((ms) => ms > nowMs).length
  const dues = rows.filter((row) => delayedOf(row) < row.jobCount).map(dueMsOf)
  return {
    waiting: sum((row) => row.jobCount - delayedOf(row)),
    delayed: sum(delayedOf),
    oldestMs: dues.length === 0 ? undefined : Math.min(...dues),
    bytes: sum((row) => row.bytes),
    groupBytes: sum((row) => row.groupBytes),
  }
}
