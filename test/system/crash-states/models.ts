/**
 * The models of file systems: which contents of a disk are possible after a crash. They are ordered
 * from what every file system does to what POSIX merely allows:
 *
 *   killed      only the process has ended, not the system: everything that was done is there
 *   journalled  ext4 and similar: changes of names are there in order, up to some point; unsynced
 *               bytes are there, or missing (delayed allocation), or partly there
 *   strict      POSIX: names are as of the last sync of their directory, plus the first ones of the
 *               later changes, for each directory separately; any selection of the unsynced bytes
 *   early       strict, but removed and renamed files have changed at once, and new ones are missing
 *   unordered   strict, but with any selection of the changes of one directory
 */
import type { DataChange, Image, Operation } from './operations.ts'

import type { Choice, EntryChange, Volume } from './volume.ts'

export const models = ['killed', 'journalled', 'strict', 'early', 'unordered'] as const
export type Model = (typeof models)[number]

type EntryChoice = Choice['entry']
type DataChoice = Choice['data']

const none = (): boolean => false
const all = (): boolean => true
/** Selects the older half of the unsynced changes of each file. */
const olderHalf: DataChoice = (change, changes) =>
  changes.indexOf(change) < Math.floor(changes.length / 2)
/** Selects only the last change of each file; everything before it is a hole. */
const lastOnly: DataChoice = (change, changes) => changes.at(-1) === change

const removals: EntryChoice = ({ kind }) => kind !== 'create'

/** Selects the changes of this directory up to `change`. For other directories, `rest` decides. */
function upTo(change: EntryChange, rest: EntryChoice): EntryChoice {
  return (one) => (one.directory === change.directory ? one.index <= change.index : rest(one))
}

/** The two volumes on which a recording is replayed. */
export interface Volumes {
  readonly journal: Volume
  readonly posix: Volume
}

/**
 * Returns all possible disks after a crash at this moment, with repetitions. `next` may be half
 * done.
 */
export function* crashImages(
  model: Model,
  volumes: Volumes,
  next: Operation | undefined,
): Generator<Image> {
  const volume = model === 'journalled' ? volumes.journal : volumes.posix
  for (const choice of choices(model, volume)) yield volume.image(choice)
  if (next?.type !== 'write' || model === 'early' || model === 'unordered') return
  for (const there of pieces(next, model !== 'killed')) {
    const torn = { inode: next.inode, pieces: there }
    if (model === 'killed') yield volume.image({ entry: all, data: all }, torn)
    else {
      yield volume.image({ entry: all, data: none }, torn)
      yield volume.image({ entry: none, data: none }, torn)
    }
  }
}

function* choices(model: Model, volume: Volume): Generator<Choice> {
  if (model === 'killed') {
    yield { entry: all, data: all }
    return
  }
  const pending = volume.pendingEntries()
  const datas = volume.hasPendingData() ? [none, all, olderHalf, lastOnly] : [none]
  for (const data of datas) {
    for (const entry of entryChoices(model, pending)) yield { entry, data }
  }
}

function* entryChoices(model: Model, pending: readonly EntryChange[]): Generator<EntryChoice> {
  if (model === 'early') {
    yield removals
    return
  }
  yield none
  yield all
  for (const change of pending) {
    if (model === 'journalled') yield (one) => one.index <= change.index
    if (model === 'strict') {
      yield upTo(change, none)
      yield upTo(change, all)
    }
    if (model === 'unordered') {
      yield (one) => one === change
      yield (one) => one !== change
    }
  }
}

const sectorBytes = 512

/**
 * Returns the parts of an unfinished write that may be on the disk: its beginnings, and everything
 * except one sector.
 */
function* pieces(
  { bytes, position }: Extract<Operation, { type: 'write' }>,
  withHoles: boolean,
): Generator<readonly DataChange[]> {
  const piece = (from: number, to: number): DataChange => ({
    index: -1,
    bytes: bytes.subarray(from, to),
    position: position + from,
  })
  for (const cut of cutsOf(bytes, position)) yield [piece(0, cut)]
  if (!withHoles) return
  for (const [from, to] of sectorsOf(bytes, position)) {
    yield from > 0 ? [piece(0, from), piece(to, bytes.length)] : [piece(to, bytes.length)]
  }
}

/**
 * Returns some of the sectors of a write, without the last one, as offsets in its bytes. Disks
 * write whole sectors.
 */
function sectorsOf(bytes: Buffer, position: number): [from: number, to: number][] {
  const first = sectorBytes - (position % sectorBytes)
  const sectors: [number, number][] = first < bytes.length ? [[0, first]] : []
  for (const step of [0, 1, 7, 63]) {
    const from = first + step * sectorBytes
    if (from + sectorBytes < bytes.length) sectors.push([from, from + sectorBytes])
  }
  return sectors
}

/**
 * Returns the places where a write may end: at sectors of the disk, between the log's records, and
 * within them.
 */
function cutsOf(bytes: Buffer, position: number): number[] {
  const cuts = new Set([1, Math.floor(bytes.length / 2), bytes.length - 1])
  const toSector = sectorBytes - (position % sectorBytes)
  for (const step of [0, 1, 2, 8, 64]) cuts.add(toSector + step * sectorBytes)
  let record = bytes.indexOf(recordMagic, 1)
  for (let count = 0; record >= 0 && count < 8; count += 1) {
    cuts.add(record)
    cuts.add(record + 20)
    record = bytes.indexOf(recordMagic, record + 1)
  }
  return [...cuts].filter((cut) => cut > 0 && cut < bytes.length)
}

/** The first bytes of a record in the log. */
const recordMagic = Buffer.from([0xc7, 0x4c, 0x52, 0xb1])
