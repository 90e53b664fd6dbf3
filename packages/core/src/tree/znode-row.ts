/**
 * The layout of a znode's row: the slice of an `Int32Array` that holds its numeric fields (rows.ts). Each constant
 * `…At` is an offset in the row. The first fields are in the order in which the digest hashes them. A field wider than
 * 32 bits takes two slots, low half first.
 */
import type { Rows } from './rows.ts'

export const czxidAt = 0
export const mzxidAt = 2
export const pzxidAt = 4
export const ctimeAt = 6
export const mtimeAt = 8
export const versionAt = 10
export const createCountAt = 11
export const aversionAt = 12
export const ownerAt = 13
export const reapAt = 15
/** The number of leading slots that the digest hashes. */
export const hashedCount = 17
/** The hasher's state after path and data, so that a change of the stat need not rehash them (digest.ts). */
export const dataHashAt = 17
/** This znode's contribution to the digest (the hash of the whole state). `staleAt` says whether it is out of date. */
export const hashAt = 19
/** One of `staleness`. */
export const staleAt = 21
/** See `DataHolder`. */
export const dataAt = 22
export const dataLengthAt = 23
export const slotAt = 24
/** The znode's index in its parent's `children`. */
export const childIndexAt = 25
/** See `Dirtyable`. */
export const dirtyGenerationAt = 26
export const dirtyIndexAt = 27
/** See `DataKeeper`. */
export const keeperIndexAt = 28

/** Length of the row that each znode has. */
export const znodeRowLength = 29

/**
 * Which part of a znode's cached hash is out of date: nothing, its stat, or its data too. A deleted
 * znode needs no hash.
 */
export const staleness = { none: 0, stat: 1, data: 2, deleted: 3 } as const

/** Allocates a zeroed row that is marked as not hashed yet. Returns its offset in `rows.block`. */
export function newRow(rows: Rows): number {
  const row = rows.take()
  const { block } = rows
  for (let at = row; at < row + znodeRowLength; at += 1) block[at] = 0
  block[row + staleAt] = staleness.data
  return row
}
