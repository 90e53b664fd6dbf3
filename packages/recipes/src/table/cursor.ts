/**
 * Iterates over all entries of a table (the storage of a map or limiter) in chunks. A cursor can resume in a new
 * session. The result is not a consistent snapshot.
 */
import type { ReadResult, Session } from '@conclave/core'
import { decodeEntry, type Entry, type Size } from '@conclave/core/internal'
import { ignoring } from '../support/error-codes.ts'
import { isDigest, keyOf, plainKeyOf, type Layout } from './layout.ts'

export const maxChunkSize = 256
export const minChunkSize = 8
export const chunkBytes = 1024 * 1024
/** A chunk can have this many entries that are not read. */
const maxListedCount = 4_096
/** Several buckets are listed at once: as many as fill a chunk, or have about `nameCount` names in a pass through the whole table. */
const listing = { nameCount: 16_384, firstBuckets: 4, maxBuckets: 64 }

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

export interface CursorOptions {
  /** Selects the first bucket; in [0, 1). */
  readonly start?: number
  /** Arranges the entries within a bucket. */
  readonly order?: (paths: string[]) => string[]
  /** Skips the keys that do not begin with it. */
  readonly prefix?: string
  /** True if the caller will go through the whole table. */
  readonly isWhole?: boolean
}

export class Cursor {
  readonly #layout: Layout
  readonly #start: number
  readonly #order: (paths: string[]) => string[]
  readonly #prefix: string
  readonly #isWhole: boolean
  #listedAtOnce: number
  /** The buckets that are not listed yet. */
  #buckets: string[] | undefined
  /** The entries that are listed, and not read yet. */
  #paths: string[] = []

  constructor(layout: Layout, options: CursorOptions) {
    const { start = 0, order = (paths: string[]) => paths, prefix = '', isWhole = false } = options
    this.#isWhole = isWhole
    this.#listedAtOnce = isWhole ? listing.firstBuckets : 1
    this.#layout = layout
    this.#start = start
    this.#order = order
    this.#prefix = prefix
  }

  get isDone(): boolean {
    return this.#buckets?.length === 0 && this.#paths.length === 0
  }

  /** Reads the next chunk. Safe to retry: a failed call skips no entries. */
  async next(session: Session, chunkSize: number): Promise<readonly Found[]> {
    return (await this.nextChunk(session, () => true, chunkSize)).found
  }

  /** Lists the next entries, and reads those that `mustRead` selects, or whose names do not show their prefix. */
  async nextChunk(
    session: Session,
    mustRead: (path: string) => boolean,
    chunkSize = maxChunkSize,
  ): Promise<Chunk> {
    const prefix = this.#prefix
    if (this.#buckets === undefined) {
      const { keys } = this.#layout
      const all = (await namesIn(session, keys)).map((name) => `${keys}/${name}`)
      this.#buckets = [...all.splice(Math.floor(this.#start * all.length)), ...all]
    }
    while (this.#paths.length < chunkSize && this.#buckets.length > 0) {
      await this.#list(session, this.#buckets, this.#isWhole ? listing.nameCount : chunkSize)
      // A rare prefix never fills a chunk, and one step must not take as long as the whole table.
      if (prefix !== '') break
    }
    const isUnsure = (path: string): boolean => prefix !== '' && plainKeyOf(path) === undefined
    const [paths, unread]: [string[], string[]] = [[], []]
    for (const path of this.#paths) {
      if (paths.length === chunkSize || unread.length === maxListedCount) break
      ;(isUnsure(path) || mustRead(path) ? paths : unread).push(path)
    }
    const znodes = await Promise.all(paths.map((path) => session.find(path)))
    this.#paths = this.#paths.slice(paths.length + unread.length)
    const found = paths.flatMap((path, at) => {
      const znode = znodes[at]
      const entry = decodeEntry(znode)
      if (znode === undefined || entry === undefined) return []
      return prefix === '' || keyOf(path, znode).startsWith(prefix) ? [{ path, znode, entry }] : []
    })
    return { found, unread }
  }

  /** Lists the first of `buckets`, and then removes them from that array. */
  async #list(session: Session, buckets: string[], nameCount: number): Promise<void> {
    const prefix = this.#prefix
    let longest = 1
    const pathsIn = async (bucket: string): Promise<string[]> => {
      const names = await namesIn(session, bucket)
      longest = Math.max(longest, names.length)
      const candidates = names.filter((name) => name.startsWith(prefix) || isDigest(name))
      return this.#order(candidates.map((name) => `${bucket}/${name}`))
    }
    const count = this.#listedAtOnce
    const listed = await Promise.all(buckets.slice(0, count).map(pathsIn))
    this.#paths = this.#paths.concat(...listed)
    buckets.splice(0, count)
    this.#listedAtOnce = Math.min(Math.ceil(nameCount / longest), listing.maxBuckets)
  }
}

async function namesIn(session: Session, path: string): Promise<string[]> {
  return (await session.children(path).catch(ignoring('NO_NODE'))) ?? []
}
