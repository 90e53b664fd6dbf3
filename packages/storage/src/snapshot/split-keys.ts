/**
 * Rewrites the split keys of a closed LevelDB, which Conclave up to 0.5.0 could leave in it (ADR 0064).
 *
 * LevelDB assumes that a key's older versions are in the same table as its newest one, or in a deeper level. A key is
 * split if that does not hold. A compaction can then drop its tombstone alone, and the deleted record is back. So the
 * newest version is written once more. On its way down through the levels, it replaces all the others.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Journals } from './level-journal.ts'
import { tableName, versionOf, type Version } from './level-manifest.ts'
import { entriesOf, type TableEntry } from './level-table.ts'

/**
 * A copy of CURRENT, from the last time that this code opened the database. LevelDB names a new MANIFEST there at each
 * open, so the two differ once an older release has used the database.
 */
const checkedName = 'CHECKED'

/** Call this before LevelDB opens the database. A crash at any point leaves the content as it was. */
export async function rewriteSplitKeys(directory: string): Promise<void> {
  if (await isChecked(directory)) return
  const version = await versionOf(directory)
  let journals: Journals | undefined
  for await (const newest of splitKeysIn(directory, version)) {
    journals ??= await Journals.read(directory, version)
    if (!journals.has(newest.key)) await journals.append(newest)
  }
}

/** Call this after LevelDB has opened the database. A failure only costs the next start a search. */
export async function markChecked(directory: string): Promise<void> {
  await readFile(join(directory, 'CURRENT'))
    .then((current) => writeFile(join(directory, checkedName), current))
    .catch(() => undefined)
}

async function isChecked(directory: string): Promise<boolean> {
  const read = (name: string): Promise<string> => readFile(join(directory, name), 'latin1')
  return Promise.all([read(checkedName), read('CURRENT')]).then(
    ([checked, current]) => checked === current,
    () => false,
  )
}

/**
 * Yields the newest version of each split key. It merges all tables: their boundaries do not show a key whose newest
 * version has already moved below an older one.
 */
export async function* splitKeysIn(
  directory: string,
  version: Version,
): AsyncGenerator<TableEntry, void> {
  const cursors = cursorsOver(directory, version)
  try {
    for (const cursor of cursors) await cursor.refill()
    let newest: { entry: TableEntry; level: number; table: number; isSplit: boolean } | undefined
    for (let next = firstOf(cursors); next?.entry !== undefined; next = firstOf(cursors)) {
      const { entry, level, table } = next
      if (newest?.entry.key.equals(entry.key) !== true) {
        newest = { entry, level, table, isSplit: false }
      } else if (!newest.isSplit && table !== newest.table && level > 0 && level <= newest.level) {
        // Level 0 is safe: its tables may overlap, so LevelDB compacts them together.
        newest.isSplit = true
        yield newest.entry
      }
      if (!next.advance()) await next.refill()
    }
  } finally {
    for (const cursor of cursors) await cursor.close()
  }
}

/** Returns a cursor for each table of level 0, and one for each other level. */
function cursorsOver(directory: string, { tables }: Version): Cursor[] {
  const sorted = [...tables].sort(([, a], [, b]) => compareEntries(a.first, b.first))
  return [...new Set(sorted.map(([, { level }]) => level))].flatMap((level) => {
    const numbers = sorted.filter(([, table]) => table.level === level).map(([number]) => number)
    const runs = level === 0 ? numbers.map((number) => [number]) : [numbers]
    return runs.map((run) => new Cursor(directory, level, run))
  })
}

function firstOf(cursors: readonly Cursor[]): Cursor | undefined {
  let first: Cursor | undefined
  for (const cursor of cursors) {
    if (cursor.entry === undefined) continue
    if (first?.entry === undefined || compareEntries(cursor.entry, first.entry) < 0) first = cursor
  }
  return first
}

/** LevelDB's order: by key, and the newest version first. */
function compareEntries(a: Omit<TableEntry, 'value'>, b: Omit<TableEntry, 'value'>): number {
  return Buffer.compare(a.key, b.key) || b.sequence - a.sequence
}

/** Walks through tables that follow each other. */
class Cursor {
  readonly level: number
  /** The number of the table that has `entry`. */
  table = 0
  readonly #batches: AsyncGenerator<readonly TableEntry[], void>
  #batch: readonly TableEntry[] = []
  #index = 0

  constructor(directory: string, level: number, tables: readonly number[]) {
    this.level = level
    this.#batches = this.#read(directory, tables)
  }

  /** `undefined` after the last one. */
  get entry(): TableEntry | undefined {
    return this.#batch[this.#index]
  }

  /** Moves to the next entry. Returns false if that needs a `refill`. */
  advance(): boolean {
    return (this.#index += 1) < this.#batch.length
  }

  async refill(): Promise<void> {
    this.#batch = (await this.#batches.next()).value ?? []
    this.#index = 0
  }

  async close(): Promise<void> {
    await this.#batches.return()
  }

  async *#read(
    directory: string,
    tables: readonly number[],
  ): AsyncGenerator<readonly TableEntry[], void> {
    for (const table of tables) {
      this.table = table
      yield* entriesOf(join(directory, tableName(table)))
    }
  }
}
