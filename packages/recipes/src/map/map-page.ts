/** Lets the dashboard page through the entries of a map, in any session and without a write. */
import type { Call, Session } from '@conclave/core'
import { decodeEntry } from '@conclave/core/internal'
import { unpackValue } from '../support/encoding/message-pack.ts'
import { ignoring } from '../support/error-codes.ts'
import { keyOf, Layout } from '../table/layout.ts'
import { isReservation } from '../table/reservation.ts'

/** A place in a map: a hash bucket, and the number of its entries before that place. */
export type MapPosition = readonly [bucket: number, offset: number]

export interface MapPage {
  /** With those that have expired and are not swept yet. `value` is `undefined` if it cannot be decoded. */
  readonly entries: readonly { key: string; expiresMs: number; value: unknown }[]
  /** Where the next page begins, if there is one. */
  readonly next: MapPosition | undefined
}

/** Returns up to `count` entries, or `undefined` if there is no map at `path`. */
export async function readMapPage(
  session: Session,
  path: string,
  [firstBucket, offset]: MapPosition,
  count: number,
  call: Call,
): Promise<MapPage | undefined> {
  const { keys, writers } = new Layout(path)
  // Every map with an entry has this znode. An application's own znodes may have the other names by chance.
  if ((await session.exists(writers, call)) === undefined) return undefined
  const namesIn = (parent: string) => session.children(parent, call).catch(ignoring('NO_NODE'))
  const buckets = (await namesIn(keys))?.map(Number)
  if (buckets === undefined || !buckets.every(Number.isInteger)) return undefined
  const paths: string[] = []
  let next: MapPosition | undefined
  for (const bucket of buckets.filter((one) => one >= firstBucket).sort((a, b) => a - b)) {
    const names = (await namesIn(`${keys}/${bucket}`))?.sort() ?? []
    const from = bucket === firstBucket ? offset : 0
    const end = from + count - paths.length
    paths.push(...names.slice(from, end).map((name) => `${keys}/${bucket}/${name}`))
    if (end >= names.length) continue
    next = [bucket, end]
    break
  }
  const znodes = await session.findAll(paths, call)
  const entries = paths.flatMap((one, at) => {
    const [znode, entry] = [znodes[at], decodeEntry(znodes[at])]
    if (znode === undefined || entry === undefined || isReservation(entry)) return []
    return { key: keyOf(one, znode), expiresMs: entry.expiresMs, value: valueOf(entry.payload) }
  })
  return { entries, next }
}

/** Returns when the entry of a key expires, or `undefined` if the map has none. As in a page, that time may have passed. */
export async function readMapEntry(
  session: Session,
  path: string,
  key: string,
  call: Call,
): Promise<{ readonly expiresMs: number } | undefined> {
  const [znode] = await session.findAll([new Layout(path).pathOf(key)], call)
  const entry = decodeEntry(znode)
  return isReservation(entry) ? undefined : entry
}

function valueOf(payload: Uint8Array): unknown {
  try {
    return unpackValue(payload)
  } catch {
    return undefined
  }
}
