/** Rebuilds a simulated peer's state from its log and snapshot at startup, and detects a corrupt snapshot. */
import {
  formatZxid,
  type EnsembleId,
  type RecoveredState,
  type Zxid,
} from '@conclave/core/internal'
import type { LogImage } from './log-image.ts'
import type { Machine } from '../kernel/machine.ts'
import type { StoredSnapshot } from './stored-snapshot.ts'
import { demand, Violation } from '../kernel/violation.ts'

/**
 * Returns the state that a peer starts with. Throws unless log and snapshot fit together (D2).
 * `ensembleId` is used if neither has a configuration.
 */
export function recover(
  log: LogImage,
  stored: StoredSnapshot | null,
  machine: Machine,
  ensembleId: EnsembleId,
): RecoveredState {
  const summary = stored?.summary ?? null
  const configuration = log.configuration ?? summary?.configuration ?? null
  let replica = machine.emptyReplica()
  if (stored !== null && summary !== null) {
    demand(
      log.end.last >= summary.end.last && log.holds(summary.end),
      'D2',
      () => `the log ends at ${formatZxid(log.end.last)}, before the end of its snapshot`,
    )
    const sink = machine.createReplicaSink()
    sink.add(stored.records())
    replica = sink.finish(summary)
  }
  const applied = summary?.end.last ?? (0 as Zxid)
  demand(
    applied >= log.start.last,
    'D2',
    () => 'the log starts after its snapshot: pages are missing',
  )
  return {
    acceptedEpoch: log.acceptedEpoch,
    acceptedLeader: log.acceptedLeader,
    currentEpoch: log.currentEpoch,
    ensembleId: configuration?.ensembleId ?? ensembleId,
    configuration,
    replica,
    logStart: log.start,
    pageEnds: log.pages.map(({ last, crc }) => ({ last, crc })),
    pageBytes: log.pages.reduce((sum, { bytes }) => sum + bytes.length, 0),
    history: log.between(applied, log.end.last),
    damaged: log.damaged,
  }
}

/** Returns the error that loading a corrupted ("rotten") snapshot gives, or `null` if the snapshot is intact. */
export function corruptionOf(snapshot: StoredSnapshot | null, machine: Machine): string | null {
  if (snapshot?.isRotten !== true || snapshot.summary === null) return null
  if (snapshot.isUnreadable) return 'a record of the snapshot has a wrong CRC'
  try {
    const sink = machine.createReplicaSink()
    sink.add(snapshot.records())
    sink.finish(snapshot.summary)
  } catch (error) {
    return String(error)
  }
  throw new Violation('D2', 'a damaged snapshot was loaded as a good one')
}
