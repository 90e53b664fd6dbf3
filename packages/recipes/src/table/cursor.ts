/**
 * Iterates over all entries of a table (the storage of a map or limiter) in chunks. A cursor can resume in a new
 * session. The result is not a consistent snapshot.
 */
import type { ReadResult, Session } from '@conclave/core'
import { ignoring } from '../support/error-codes.ts'
import { decodeEntry, type Entry, type Layout } from './layout.ts'
import type { Size } from './size.ts'

export const maxChunkSize = 256
export const minChunkSize = 8
export const chunkBytes = 1024 * 1024

/** Returns how many entries of a table of this size are read at once. 256 large values can be all of a container's memory. */
export function chunkSizeOf({ keyCount, bytes }: Size): number {
  const fitting = bytes > 0 && keyCount > 0 ? Math.floor((chunkBytes * keyCount) / bytes) : Infinity
  return Math.min(Math.max(fitting, minChunkSize), maxChunkSize)
}

export interface Found {
  readonly path: string
  readonly znode: ReadResult
  readonly entry: Entry
}

export interface Chunk {
  readonly found: readonly Found[]
  /** The paths of the entries that were listed, but not read. */
  readonly unread: readonly string[]
}

export class Cursor {
  readonly #layout: Layout
  readonly #start: number
  readonly #order: (paths: string[]) => string[]
  /** The buckets that are not listed yet. */
  #buckets: string[] | undefined
  /** The entries that are listed, and not read yet. */
  #paths: string[] = []

  /** `start`, in [0, 1), selects the first bucket. `order` arranges the entries within a bucket. */
  constructor(layout: Layout, start = 0, order = (paths: string[]) => paths) {
    this.#layout = layout
    this.#start = start
    this.#order = order
  }

  get isDone(): boolean {
    return this.#buckets?.length === 0 && this.#paths.length === 0
  }

  /** Reads the next chunk. Safe to retry: a failed call skips no entries. */
  async next(session: Session, chunkSize: number): Promise<readonly Found[]> {
    return (await this.nextChunk(session, () => true, chunkSize)).found
  }

  /** Lists the next entries, and reads only those that `mustRead` selects. */
  async nextChunk(
    session: Session,
    mustRead: (path: string) => boolean,
    chunkSize = maxChunkSize,
  ): Promise<Chunk> {
    const list = async (path: string): Promise<string[]> => {
      const names = await session.children(path).catch(ignoring('NO_NODE'))
      return names?.map((name) => `${path}/${name}`) ?? []
    }
    if (this.#buckets === undefined) {
      const all = await list(this.#layout.keys)
      this.#buckets = [...all.splice(Math.floor(this.#start * all.length)), ...all]
    }
    while (this.#paths.length < chunkSize && this.#buckets[0] !== undefined) {
      this.#paths = this.#paths.concat(this.#order(await list(this.#buckets[0])))
      this.#buckets.shift()
    }
    const [paths, unread]: [string[], string[]] = [[], []]
    for (const path of this.#paths.slice(0, chunkSize)) (mustRead(path) ? paths : unread).push(path)
    const znodes = await Promise.all(paths.map((path) => session.find(path)))
    this.#paths = this.#paths.slice(chunkSize)
    const found = paths.flatMap((path, at) => {
      const znode = znodes[at]
      const entry = decodeEntry(znode)
      return znode && entry ? [{ path, znode, entry }] : []
    })
    return { found, unread }
  }
}
