/**
 * Detects table files of an open LevelDB that were truncated, by a failing disk or by an operator. LevelDB maps its
 * tables into memory, and reading past the end of a mapped file kills the process with SIGBUS.
 *
 * This is best effort: a table can be truncated while LevelDB reads it, and an unreadable sector has the same effect.
 * level-table.ts verifies all bytes before LevelDB is opened.
 */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { isMissing, pooledFiles } from '../files/files.ts'
import { CorruptionError } from './snapshot.ts'

export class TableSizes {
  readonly #directory: string
  readonly #path: string
  /** The sizes at the last check. LevelDB only appends to a table, until it deletes the file. */
  #sizes: ReadonlyMap<string, number> = new Map()

  /** `path` resolves to the directory even after a move. `directory` is used in error messages. */
  constructor(directory: string, path: string) {
    this.#directory = directory
    this.#path = path
  }

  /** The total size of the tables at the last check. */
  get totalBytes(): number {
    let total = 0
    for (const size of this.#sizes.values()) if (size < Infinity) total += size
    return total
  }

  /** Rejects with a `CorruptionError` if a table is shorter than at the last call. */
  async assertNoneShorter(): Promise<void> {
    // Calls can overlap. One that begins later may see a table larger, and end sooner.
    const earlier = this.#sizes
    const names = await pooledFiles.list(this.#path)
    const tables = names.filter((name) => name.endsWith('.ldb'))
    // Stat concurrently: sequential calls would each wait for a turn of a busy event loop.
    const sizes = new Map(
      await Promise.all(tables.map(async (name) => [name, await this.#sizeOf(name)] as const)),
    )
    for (const [name, size] of sizes) {
      const before = earlier.get(name) ?? 0
      if (size >= before) continue
      throw new CorruptionError(
        `${join(this.#directory, name)} was cut short: it has ${size} of at least ${before} bytes`,
      )
    }
    this.#sizes = sizes
  }

  /** Returns a table's size, or `Infinity` if LevelDB has just deleted it. LevelDB never reuses a file name. */
  async #sizeOf(name: string): Promise<number> {
    try {
      return (await stat(join(this.#path, name))).size
    } catch (error) {
      if (isMissing(error)) return Infinity
      throw error
    }
  }
}
