/**
 * Copies the entries of a map from a stored tree into the running map. Values stay encoded, and expiries keep their time.
 * The writes go through the table, because a copy of the znodes would bypass its recorded size.
 */
import { Buffer } from 'node:buffer'
import type { Call, ReadResult, Session } from '@conclave/core'
import { decodeEntry, unexpired, type Entry, type Mutation } from '@conclave/core/internal'
import { chunkBytes, maxChunkSize } from '../table/cursor.ts'
import { keyOf, keyToStore, Layout } from '../table/layout.ts'
import { capacityOf, highestLimits, type Table } from '../table/table.ts'
import { guestTables } from './open-map.ts'

/** A tree that does not change. */
export interface StoredTree {
  readonly find: (path: string) => ReadResult | undefined
  readonly children: (path: string) => readonly string[]
}

/** The number of keys with each outcome. */
export interface CopiedKeys {
  /** Keys that were missing, and are back. */
  readonly added: number
  /** Keys that had another value, and have the earlier one again. */
  readonly replaced: number
  /** Keys that have another value, and keep it. */
  readonly kept: number
  /** Keys that have the earlier value already. */
  readonly unchanged: number
  /** Keys that were left out, because their earlier expiry has passed. */
  readonly expired: number
}

export interface CopyOptions {
  readonly overwrite: boolean
  readonly dryRun: boolean
  readonly onProgress: ((keys: CopiedKeys) => void) | undefined
  /** Limits each read and write. */
  readonly call: Call
}

type Outcome = keyof CopiedKeys
type Item = readonly [key: string, entry: Entry]

const capacity = capacityOf(highestLimits)

/** Copies the map at `path`, and creates it if it is missing. A failure leaves the keys that are copied by then. */
export async function copyMap(
  tree: StoredTree,
  session: Session,
  path: string,
  options: CopyOptions,
): Promise<CopiedKeys> {
  const table = guestTables(session).use(`map ${path}`, path)
  const counts = { added: 0, replaced: 0, kept: 0, unchanged: 0, expired: 0 }
  // A dry run reads locally.
  await session.sync(options.call)
  for (const chunk of chunksOf(tree, new Layout(path))) {
    const outcomes = await Promise.all(chunk.map((item) => copyEntry(table, item, options)))
    for (const outcome of outcomes) counts[outcome] += 1
    options.onProgress?.({ ...counts })
  }
  return counts
}

function* chunksOf(tree: StoredTree, { keys }: Layout): Generator<readonly Item[]> {
  let [chunk, bytes] = [[] as Item[], 0]
  for (const bucket of tree.children(keys)) {
    for (const name of tree.children(`${keys}/${bucket}`)) {
      const path = `${keys}/${bucket}/${name}`
      const znode = tree.find(path)
      const entry = decodeEntry(znode)
      if (znode === undefined || entry === undefined) continue
      chunk.push([keyOf(path, znode), { payload: entry.payload, expiresMs: entry.expiresMs }])
      bytes += znode.data.length
      if (chunk.length < maxChunkSize && bytes < chunkBytes) continue
      yield chunk
      ;[chunk, bytes] = [[], 0]
    }
  }
  yield chunk
}

async function copyEntry(
  table: Table,
  [key, earlier]: Item,
  { overwrite, dryRun, call }: CopyOptions,
): Promise<Outcome> {
  const what = `a copy into ${table.reader.name}`
  if (!(await table.isLive(what, earlier, call))) return 'expired'
  const outcomeFor = (current: Entry | undefined): Outcome => {
    if (current === undefined) return 'added'
    if (Buffer.compare(current.payload, earlier.payload) === 0) return 'unchanged'
    return overwrite ? 'replaced' : 'kept'
  }
  if (dryRun) return table.reads.find(what, key, call, outcomeFor)
  const apply: Mutation<Outcome>['apply'] = (entry, time) => {
    const result = outcomeFor(unexpired(entry, time))
    return { entry: result === 'added' || result === 'replaced' ? earlier : entry, result }
  }
  const adds = { storedKey: keyToStore(key), capacity, bytes: earlier.payload.length }
  return table.write(what, key, { apply, adds, isStrict: true }, call)
}
