/**
 * Notices tables of an open LevelDB that a failing disk, or a person, has cut short. LevelDB maps its tables
 * into memory, and the system ends a process that reads mapped bytes which the file no longer has (SIGBUS).
 *
 * Not every such end can be prevented: a table can be cut while LevelDB reads it, and a sector that cannot be
 * read has the same effect. level-table.ts checks all bytes before LevelDB is opened.
 */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { isMissing, pooledFiles } from '../files/files.ts'
import { CorruptionError } from './snapshot.ts'

export class TableSizes {
  readonly #directory: string
  readonly #path: string
  /** The sizes at the last look. LevelDB only adds to a table, until it deletes the file. */
  #sizes: ReadonlyMap<string, number> = new Map()

  /** `path` leads to the directory even after a move; errors name `directory`. */
  constructor(directory: string, path: string) {
    this.#directory = directory
    this.#path = path
  }

  /** The size of all tables at the last look. */
  get totalBytes(): number {
    let total = 0
    for (const size of this.#sizes.values()) if (size < Infinity) total += size
    return total
  }

  /** Rejects with a `CorruptionError` if a table is shorter than at the last call. */
  async assertNoneShorter(): Promise<void> {
    const names = await pooledFiles.list(this.#path)
    const tables = names.filter((name) => name.endsWith('.ldb'))
    // All at once: on a busy event loop, one after another would take a turn for each.
    const sizes = new Map(
      await Promise.all(tables.map(async (name) => [name, await this.#sizeOf(name)] as const)),
    )
    for (const [name, size] of sizes) {
      const before = this.#sizes.get(name) ?? 0
      if (size >= before) continue
      throw new CorruptionError(
        `${join(this.#directory, name)} was cut short: it has ${size} of at least ${before} bytes`,
      )
    }
    this.#sizes = sizes
  }

  /** Returns `Infinity` for a table that LevelDB has deleted meanwhile. It never uses a name again. */
  async #sizeOf(name: string): Promise<number> {
    try {
      return (await stat(join(this.#path, name))).size
    } catch (error) {
      if (isMissing(error)) return Infinity
      throw error
    }
  }
}
