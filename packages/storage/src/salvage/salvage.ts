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
import { snapshotNumbersIn, type LevelSnapshot } from '../snapshot/level-snapshot.ts'
import { CorruptionError, type SnapshotSink } from '../snapshot/snapshot.ts'
import { findQuarantined } from '../store/quarantine.ts'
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
  const doubts: string[] = []
  const store = await openCorrupt(resolve(dir), doubts)
  try {
    const log = await logOf(store, doubts)
    const snapshot = await neededSnapshot(store, log)
    const { replica, removed } =
      snapshot === null
        ? { replica: Replica.empty(), removed: [] }
        : await salvageSnapshot(snapshot, log, doubts)
    if (log !== null) await replay(log, replica, doubts)
    return { source: store.path, replica, removed, doubts }
  } finally {
    await store.close()
  }
}

/** A quarantined store needs no lock, so its peer may be running. */
async function openCorrupt(path: string, doubts: string[]): Promise<StoppedStore> {
  const identity = await readIdentity(path)
  const folder = await findQuarantined(path)
  if (identity === null || folder === undefined) return StoppedStore.open(path)
  if (!identity.unhealed) {
    doubts.push(
      `the peer has another store by now, whose writes are missing here. To salvage that one, move the quarantined folder out of ${path}`,
    )
  }
  return new StoppedStore(folder, identity)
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

/** Opens the snapshot. Returns `null` if the log alone has all writes. */
async function neededSnapshot(
  store: StoppedStore,
  log: StoppedLog | null,
): Promise<LevelSnapshot<Replica> | null> {
  // Without the log, take the oldest database. A later one may be an unfinished transfer.
  const [oldest = 1] = await snapshotNumbersIn(join(store.path, 'snapshot'))
  try {
    const snapshot = await store.openSnapshot(log?.recovered.snapshotDirectory ?? String(oldest))
    return log !== null && isComplete(log.recovered, snapshot.readEnd()) ? null : snapshot
  } catch (error) {
    if (error instanceof CorruptionError && log !== null && isComplete(log.recovered)) return null
    throw error
  }
}

async function salvageSnapshot(
  snapshot: LevelSnapshot<Replica>,
  log: StoppedLog | null,
  doubts: string[],
): Promise<Pick<SalvagedStore, 'replica' | 'removed'>> {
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
