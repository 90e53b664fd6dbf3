/**
 * The two znodes that say what a queue has in the table. One transaction writes both, and the first by compare-and-set.
 *
 *     tail           the *tail record*: which tail is open, its size, and the token of its last change
 *     tail/change    that change: the batches that it adds, changes and deletes
 */
import { Buffer } from 'node:buffer'
import type { ReadResult } from '@conclave/core'
import type { BatchContent } from '../format/job-batch.ts'
import { latestFormat, parseStored } from '../format/stored-json.ts'

/** The size of all rows of one queue, as `maxBytes` counts it. A full database would stop every write of the service. */
export const tailLimits = { maxBytes: 4 * 1024 ** 3 }

/** A tail that takes jobs. Each opening makes a new one, so no row of an earlier one can come back. */
export interface OpenTail {
  readonly id: string
  /** Seals its rows. */
  readonly secret: string
  /** Random. They name the last change and the one before it. Unlike numbers, they never repeat after a restore. */
  readonly token: string
  readonly previousToken: string
  /** They only inform. After a loss of rows they are wrong, until the tail closes. */
  readonly jobCount: number
  readonly bytes: number
}

export interface TailRecord {
  /** Counts its writes, across all openings. */
  readonly number: number
  readonly open: OpenTail | undefined
  /** That of its znode. */
  readonly version: number
}

export interface ChangedBatch extends BatchContent {
  readonly name: string
  /** `undefined` for one that is created by this change. */
  readonly createdMs: number | undefined
}

export interface TailChange {
  readonly token: string
  /** The data of each is in any number of parts. */
  readonly added: readonly (ChangedBatch & { readonly data: readonly Uint8Array[] })[]
  readonly changed: readonly ChangedBatch[]
  readonly deleted: readonly string[]
}

export function formatTailRecord({ number, open }: Omit<TailRecord, 'version'>): string {
  return JSON.stringify({ format: latestFormat, number, open })
}

/** Throws like `parseStored`. */
export function parseTailRecord({ data, stat }: ReadResult, path: string): TailRecord {
  const { number, open } = parseStored(data, path) as TailRecord
  return { number, open, version: stat.version }
}

export function emptyChange(token: string): TailChange {
  return { token, added: [], changed: [], deleted: [] }
}

/** Returns a line of JSON, and then the data of the added batches. */
export function formatChange({ added, ...rest }: TailChange): Uint8Array {
  const contents = added.map((batch) => ({ ...batch, data: undefined }))
  const text = JSON.stringify({ format: latestFormat, ...rest, added: contents })
  return Buffer.concat([Buffer.from(`${text}\n`), ...added.flatMap(({ data }) => data)])
}

/** Throws like `parseStored`. */
export function parseChange(bytes: Uint8Array, path: string): TailChange {
  let at = bytes.indexOf('\n'.charCodeAt(0)) + 1
  const change = parseStored(bytes.subarray(0, at), path) as TailChange
  const added = change.added.map((batch) => ({
    ...batch,
    data: [bytes.subarray(at, (at += batch.bytes))],
  }))
  return { ...change, added }
}
