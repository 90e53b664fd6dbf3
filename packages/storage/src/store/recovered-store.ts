/**
 * Builds a peer's state at startup, from the loaded snapshot and the pages (batches of txns) that follow it in the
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
import { CorruptionError } from '../snapshot/snapshot.ts'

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
  loaded: T | null,
  kind: ReplicaKind<T>,
  ensembleId: EnsembleId,
): Promise<RecoveredState<T>> {
  const { start, pageEnds, ...rest } = log.recovered
  const replica = loaded ?? kind.emptyReplica()
  const end = kind.endOf(replica)
  assertSnapshotInLog(end, start, pageEnds)
  const history: Page[] = []
  for await (const page of pagesAfter(log, end)) history.push(page)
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

/** Yields the log's pages after a position. */
export async function* pagesAfter(
  log: Pick<Log, 'read'>,
  start: PageEnd,
): AsyncGenerator<Page, void> {
  for (let end: PageEnd | undefined = start; end !== undefined;) {
    const pages: readonly Page[] = await log.read(end.last, maxReadBytes)
    yield* pages
    end = pages.at(-1)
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
