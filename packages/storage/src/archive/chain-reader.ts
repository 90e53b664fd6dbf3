/**
 * Rebuilds the replicated state from a chain: loads its snapshot, and applies its runs. An object that is corrupt or
 * missing costs only what comes after it. A failure of the object store is no corruption, and rejects.
 */
import {
  CoordinationError,
  messageOf,
  Replica,
  type Head,
  type Page,
} from '@conclave/core/internal'
import { BackupReader } from '../backup/backup-reader.ts'
import { buildReplica, noObserver } from '../backup/loaded-backup.ts'
import { pageCodec } from '../codec/page-codec.ts'
import type { Archive } from './archive.ts'
import { batchesOf, getBatch, type Batch } from './batches.ts'
import { isAbandoned } from './chain-history.ts'
import { runsUpTo, type StoredChain } from './chain-objects.ts'
import type { StoredObject } from './object-store.ts'
import { pagesInRun } from './runs.ts'

export interface LoadedChain {
  readonly chain: StoredChain
  readonly replica: Replica
  /** The time of the snapshot, or of the last txn after it. */
  readonly upToMs: number
  /** Names the first object that could not be used, if the data ends earlier than asked for. */
  readonly damage: string | null
}

/** Where to stop: after a zxid, or before the first page that was written after a time. */
export interface LoadLimit {
  readonly upTo?: number
  readonly upToMs?: number
}

/** The data of an object is not what was written. */
class Damage extends Error {}

/** The limits of the downloads that run ahead. */
const ahead = { count: 16, bytes: 4 * 1024 * 1024 }

/**
 * Loads the head's chain. If its snapshot is unusable, loads the latest earlier chain of the same generation instead.
 * Rejects with `BAD_BACKUP` if there is none.
 */
export async function loadCurrent(archive: Archive, head: Head): Promise<LoadedChain> {
  const { chain } = head
  if (chain === null) throw new CoordinationError('BAD_BACKUP', 'it has no data yet')
  const limit = { upTo: chain.end.last }
  const own = await archive.chain(chain.id)
  const loaded =
    own === undefined ? `the chain ${chain.id} is missing` : await tryLoad(archive, own, limit)
  if (typeof loaded !== 'string') return loaded
  const earlier = archive.chains(
    ({ id, generation }) => id < chain.id && generation === chain.generation,
  )
  for await (const one of earlier) {
    if (isAbandoned(one, head)) continue
    const fallback = await tryLoad(archive, one, limit)
    if (typeof fallback !== 'string') return { ...fallback, damage: loaded }
  }
  throw new CoordinationError(
    'BAD_BACKUP',
    `${loaded}, and no earlier chain can replace it: choose a time with \`conclave backups rewind\`, or run \`conclave backups reset\``,
  )
}

/** Loads a chain up to the limit. Returns the reason if its snapshot is unusable. */
export async function tryLoad(
  archive: Archive,
  chain: StoredChain,
  limit: LoadLimit,
): Promise<LoadedChain | string> {
  const { upTo = Infinity, upToMs: untilMs = Infinity } = limit
  if (chain.snapshot === null) return `a part of the snapshot of ${chain.id} is missing`
  let replica: Replica | undefined
  let upToMs = chain.fromMs
  try {
    replica = await loadSnapshot(archive, chain.id, chain.snapshot.parts)
    for await (const [key, bytes] of downloaded(archive, runsUpTo(chain, upTo))) {
      for (const page of pagesIn(key, bytes)) {
        const txns = pageCodec.decode(page)
        const timeMs = txns.at(-1)?.timeMs ?? 0
        if (page.last > upTo || timeMs > untilMs) return { chain, replica, upToMs, damage: null }
        if (page.previousLast !== replica.end.last || page.previousCrc !== replica.end.crc) {
          throw new Damage(`${key} does not continue the data before it`)
        }
        // A descendant ensemble continues the chain, and numbers its configurations from 1 again.
        if (page.reconfigures)
          replica = new Replica(replica.tree, replica.sessions, replica.end, null)
        replica.apply(page, txns, noObserver)
        upToMs = Math.max(upToMs, timeMs)
      }
    }
    const isShort = replica.end.last < (limit.upTo ?? chain.runs.at(-1)?.last ?? 0)
    return { chain, replica, upToMs, damage: isShort ? `a run of ${chain.id} is missing` : null }
  } catch (error) {
    if (!(error instanceof Damage)) throw error
    return replica === undefined ? error.message : { chain, replica, upToMs, damage: error.message }
  }
}

async function loadSnapshot(
  archive: Archive,
  id: string,
  parts: readonly StoredObject[],
): Promise<Replica> {
  const what = `the snapshot of ${id}`
  async function* bytes(): AsyncGenerator<Uint8Array> {
    for await (const [, part] of downloaded(archive, parts)) yield part
  }
  try {
    const backup = await BackupReader.open(bytes())
    return await buildReplica(backup, (read) => orDamage(what, read))
  } catch (error) {
    throw error instanceof CoordinationError && error.code === 'BAD_BACKUP'
      ? new Damage(`${what} is corrupt`, { cause: error })
      : error
  }
}

/** Yields the key and the unpacked content of each object, in their order. */
async function* downloaded(
  archive: Archive,
  objects: readonly StoredObject[],
): AsyncGenerator<[string, Uint8Array]> {
  const { place, compression } = archive
  const batches = batchesOf(objects, place.getAll !== undefined)
  const window: (Batch & { readonly packed: Promise<readonly (Uint8Array | null)[]> })[] = []
  const isFull = (): boolean =>
    window.length >= ahead.count || window.reduce((sum, { bytes }) => sum + bytes, 0) >= ahead.bytes
  for (let next = 0; ;) {
    for (let one = batches[next]; one !== undefined && !isFull(); one = batches[(next += 1)]) {
      const packed = getBatch(place, one)
      packed.catch(() => undefined)
      window.push({ ...one, packed })
    }
    const first = window.shift()
    if (first === undefined) return
    const contents = await first.packed
    for (const [at, key] of first.keys.entries()) {
      const packed = contents[at]
      if (!packed) throw new Damage(`${key} is missing`)
      let bytes: Uint8Array
      try {
        bytes = await compression.unpack(packed)
      } catch (cause) {
        throw new Damage(`${key} is corrupt (${messageOf(cause)})`, { cause })
      }
      yield [key, bytes]
    }
  }
}

function* pagesIn(key: string, bytes: Uint8Array): Generator<Page> {
  if (bytes.length === 0) throw new Damage(`${key} is empty`)
  const pages = pagesInRun(bytes)
  for (let next; !(next = orDamage(key, () => pages.next())).done;) yield next.value
}

function orDamage<T>(what: string, read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new Damage(`${what} is corrupt (${messageOf(cause)})`, { cause })
  }
}
