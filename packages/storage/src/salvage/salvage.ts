/** Reads what is left of a corrupt store, and says what cannot be verified. It changes none of the store's files. */
import { join, resolve } from 'node:path'
import {
  formatZxid,
  messageOf,
  Replica,
  ReplicaBuilder,
  samePageEnd,
  type Page,
  type PageEnd,
  type SnapshotSummary,
} from '@conclave/core/internal'
import { applyPage, StoppedStore, type StoppedLog } from '../backup/stopped-store.ts'
import { readIdentity } from '../directory/directory.ts'
import { pooledFiles } from '../files/files.ts'
import { snapshotNumbersIn } from '../snapshot/level-snapshot.ts'
import { CorruptionError, type SnapshotSink } from '../snapshot/snapshot.ts'
import { pagesAfter } from '../store/recovered-store.ts'
import { isComplete } from '../store/replayed-log.ts'
import { Inventory, keyOf } from './revived-records.ts'

export interface SalvagedStore {
  /** The folder of the store. */
  readonly source: string
  readonly replica: Replica
  /** The paths of the snapshot's znodes that were left out. */
  readonly removed: readonly string[]
  /** Empty if the replica is verified. */
  readonly doubts: readonly string[]
}

/**
 * Reads the quarantined store of a data directory, or else its current one. Throws `CorruptionError` if neither the log
 * nor the snapshot yields a tree.
 */
export async function salvageStore(dir: string): Promise<SalvagedStore> {
  const store = await openCorrupt(resolve(dir))
  try {
    const doubts: string[] = []
    const log = await logOf(store, doubts)
    const { replica, removed } =
      log !== null && isComplete(log.recovered)
        ? { replica: Replica.empty(), removed: [] }
        : await salvageSnapshot(store, log, doubts)
    if (log !== null) await replay(log, replica, doubts)
    return { source: store.path, replica, removed, doubts }
  } finally {
    await store.close()
  }
}

/** A quarantined store needs no lock, so its peer may be running. */
async function openCorrupt(path: string): Promise<StoppedStore> {
  const identity = await readIdentity(path)
  const folder = (await pooledFiles.list(path)).find((name) => name.startsWith('damaged-'))
  return identity === null || folder === undefined
    ? StoppedStore.open(path)
    : new StoppedStore(join(path, folder), identity)
}

async function logOf(store: StoppedStore, doubts: string[]): Promise<StoppedLog | null> {
  try {
    return store.logOf(await store.readLog())
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    doubts.push(
      `the writes after the snapshot are missing, because the log is corrupt: ${error.message}`,
    )
    return null
  }
}

async function salvageSnapshot(
  store: StoppedStore,
  log: StoppedLog | null,
  doubts: string[],
): Promise<Pick<SalvagedStore, 'replica' | 'removed'>> {
  // Without the log, take the oldest database. A later one may be an unfinished transfer.
  const [oldest = 1] = await snapshotNumbersIn(join(store.path, 'snapshot'))
  const snapshot = await store.openSnapshot(log?.recovered.snapshotDirectory ?? String(oldest))
  const inventory = new Inventory()
  const summary = await snapshot.loadInto(inventory)
  if (summary === null) throw new CorruptionError('its snapshot is empty, and its log incomplete')
  const pages =
    log !== null && continues(log, summary.end) ? pagesAfter(log, log.recovered.start) : []
  await inventory.removeContradicted(summary, pages)
  inventory.removeByDigest(summary)
  const { totals, removed } = inventory
  if (totals.digest !== summary.digest) doubts.push(mismatchOf(totals.znodeCount, summary))
  const replica = (await snapshot.loadInto(builderOf(inventory))) as Replica
  return { replica, removed: removed.filter((key) => typeof key === 'string') }
}

function mismatchOf(znodeCount: number, summary: SnapshotSummary): string {
  const counts = `the snapshot has ${znodeCount} znodes, and had ${summary.znodeCount}`
  return znodeCount > summary.znodeCount
    ? `${counts}: deleted znodes are back, and cannot be identified, so its digest cannot verify the others`
    : `${counts}, but another digest: znodes may be missing, or have earlier values`
}

/** Builds a replica of the records that the inventory has kept. */
function builderOf(inventory: Inventory): SnapshotSink<Replica> {
  const builder = new ReplicaBuilder()
  return {
    add(records) {
      for (const record of records) if (inventory.has(keyOf(record))) builder.add([record])
    },
    finish: (summary) => builder.finish({ ...summary, ...inventory.totals }),
  }
}

async function replay(log: StoppedLog, replica: Replica, doubts: string[]): Promise<void> {
  if (continues(log, replica.end)) {
    for await (const page of pagesAfter(log, replica.end)) applyOrThrow(replica, page)
  } else {
    const last = formatZxid(replica.end.last)
    doubts.push(
      `any writes after ${last} are missing, because the log does not continue from there`,
    )
  }
}

function continues({ recovered: { start, pageEnds } }: StoppedLog, end: PageEnd): boolean {
  return [start, ...pageEnds].some((one) => samePageEnd(one, end))
}

function applyOrThrow(replica: Replica, page: Page): void {
  try {
    applyPage(replica, page)
  } catch (cause) {
    throw new CorruptionError(`its log does not fit its snapshot: ${messageOf(cause)}`, { cause })
  }
}
