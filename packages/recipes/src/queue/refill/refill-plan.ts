/**
 * Decides which rows move into memory in one round. It is pure.
 *
 * All lines together keep an eighth of `maxBytes` ready to start. The worker orders the jobs in memory, so their order is exact
 * as long as no line runs dry.
 *
 * Jobs that fail, sleep or wait for their keys stay in memory without being ready, and can fill it. So there is a reserve beyond
 * `maxBytes`, of which a line may hold an eighth of what is free. However many lines are stuck, they leave some for the next.
 */
import type { RowSummary } from '../tail/tail-table.ts'
import type { Stock } from './stock.ts'

/** As parts of `maxBytes`, and of the free reserve. */
const parts = { ready: 1 / 8, reserve: 1 / 4, ofReserve: 1 / 8 }
/** A line gets at most this much in one round, so that a more urgent one need not wait long. */
const maxRoundBytes = 2 * 1024 * 1024

export interface Memory {
  readonly stock: Stock
  readonly maxBytes: number
  /** The size of the queue, without the history that gives way. */
  readonly bytes: number
  readonly lineCount: number
  /** True if all rows are to move, so that the tail can close. */
  readonly takesAll: boolean
}

export class RefillPlan {
  readonly #stock: Stock
  readonly #maxBytes: number
  readonly #shareBytes: number
  #bytes: number
  /** The rows that it has taken, by their names, and their size in each line. */
  readonly #rows = new Map<string, RowSummary>()
  readonly #takenBytes = new Map<string, number>()

  constructor({ stock, maxBytes, bytes, lineCount, takesAll }: Memory) {
    this.#stock = stock
    this.#maxBytes = maxBytes
    this.#shareBytes = takesAll ? Infinity : (parts.ready * maxBytes) / Math.max(1, lineCount)
    // Errors, children and signals can take the queue far beyond its limit, and leave the reserve as it is.
    this.#bytes = Math.min(bytes, maxBytes + stock.reserveBytes)
  }

  /** The rows that it has taken, in the order in which they were added. */
  get rows(): RowSummary[] {
    return [...this.#rows.values()].sort((a, b) => a.seq - b.seq)
  }

  /** True if no line has room. */
  get isFull(): boolean {
    return this.#bytes >= (1 + parts.reserve) * this.#maxBytes
  }

  hasTakenFrom(line: string): boolean {
    return this.#takenBytes.has(line)
  }

  isLow(line: string): boolean {
    return this.#stock.of(line).readyBytes < this.#shareBytes / 2
  }

  hasRoomFor(line: string): boolean {
    if (this.#bytes < this.#maxBytes) return true
    const freeBytes = (1 + parts.reserve) * this.#maxBytes - this.#bytes
    const heldBytes = this.#stock.of(line).heldBytes + (this.#takenBytes.get(line) ?? 0)
    return heldBytes < parts.ofReserve * freeBytes
  }

  /** Takes a row that others wait for, if there is room. */
  take(row: RowSummary): void {
    const { name, line, bytes } = row
    if (this.#rows.has(name) || !this.hasRoomFor(line)) return
    this.#rows.set(name, row)
    this.#takenBytes.set(line, (this.#takenBytes.get(line) ?? 0) + bytes)
    this.#bytes += bytes
  }

  /** Takes the next row of a line, unless that has its share. */
  offer(row: RowSummary): void {
    const wantedBytes = this.#shareBytes - this.#stock.of(row.line).readyBytes
    if ((this.#takenBytes.get(row.line) ?? 0) < Math.min(wantedBytes, maxRoundBytes)) this.take(row)
  }
}

/**
 * Returns the rows that overtake no row of their keys, and the rows that hold the others back. `firstOutside` has for each key the
 * first row that is not among `rows`.
 */
export function inOrderOfKeys(
  rows: readonly RowSummary[],
  firstOutside: ReadonlyMap<number, RowSummary>,
): { movable: RowSummary[]; blockers: RowSummary[] } {
  const [movable, blockers] = [[] as RowSummary[], new Map<string, RowSummary>()]
  const heldKeys = new Set<number>()
  for (const row of rows) {
    const earlier = row.keyMarks
      .flatMap((mark) => firstOutside.get(mark) ?? [])
      .filter(({ seq }) => seq < row.seq)
    for (const one of earlier) blockers.set(one.name, one)
    if (earlier.length === 0 && !row.keyMarks.some((mark) => heldKeys.has(mark))) movable.push(row)
    else for (const mark of row.keyMarks) heldKeys.add(mark)
  }
  return { movable, blockers: [...blockers.values()].sort((a, b) => a.seq - b.seq) }
}
