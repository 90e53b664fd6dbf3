/**
 * Builds a peer's state at startup: loads the snapshot, and reads the pages (batches of txns) that follow it in the
 * log. Those pages are not applied until a new epoch commits them.
 *
 * Invariant Z17: the snapshot is at the start of the log or at the end of one of its pages.
 */
import {
  formatZxid,
  samePageEnd,
  type EnsembleId,
  type Page,
  type PageEnd,
  type RecoveredState,
} from '@conclave/core/internal'
import type { Log } from '../wal/log.ts'
import { CorruptionError, type Snapshot } from '../snapshot/snapshot.ts'

/** Creates the replica if there is no snapshot yet, and returns the page end of a replica. */
export interface ReplicaKind<T> {
  readonly emptyReplica: () => T
  readonly endOf: (replica: T) => PageEnd
}

/** Maximum number of bytes per read of the history. */
const maxReadBytes = 2 * 1024 * 1024

/** Reads everything that a start needs. Throws `CorruptionError` if log and snapshot do not match. */
export async function recoverStore<T>(
  log: Pick<Log, 'recovered' | 'read'>,
  snapshot: Pick<Snapshot<T>, 'load'>,
  kind: ReplicaKind<T>,
  ensembleId: EnsembleId,
): Promise<RecoveredState<T>> {
  const { start, pageEnds, ...rest } = log.recovered
  const replica = (await snapshot.load()) ?? kind.emptyReplica()
  const end = kind.endOf(replica)
  assertSnapshotInLog(end, start, pageEnds)
  const history: Page[] = []
  let after = end.last
  while (true) {
    const pages = await log.read(after, maxReadBytes)
    const last = pages.at(-1)
    if (last === undefined) break
    history.push(...pages)
    after = last.last
  }
  return {
    acceptedEpoch: rest.acceptedEpoch,
    acceptedLeader: rest.acceptedLeader,
    currentEpoch: rest.currentEpoch,
    ensembleId,
    configuration: rest.configuration,
    replica,
    logStart: start,
    pageEnds,
    pageBytes: rest.pageBytes,
    history,
    damaged: rest.damaged,
  }
}

/**
 * Throws `CorruptionError` unless the snapshot is at the start of the log or at the end of one of its pages.
 */
function assertSnapshotInLog(end: PageEnd, start: PageEnd, pageEnds: readonly PageEnd[]): void {
  if ([start, ...pageEnds].some((one) => samePageEnd(one, end))) return
  const last = pageEnds.at(-1) ?? start
  const position = `the snapshot is at ${formatZxid(end.last)}`
  if (end.last < start.last) {
    throw new CorruptionError(
      `${position}, but the log begins only after ${formatZxid(start.last)}`,
    )
  }
  if (end.last > last.last) {
    throw new CorruptionError(`${position}, but the log ends at ${formatZxid(last.last)}`)
  }
  throw new CorruptionError(`${position}, which is not in the history of the log`)
}
