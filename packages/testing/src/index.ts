/**
 * Runs whole ensembles inside a test, without disk, sockets or real time. For tests of services that use
 * Conclave.
 *
 * @module conclave/testing
 */
import type { Peer } from 'conclave'
import { resolveEnsembleOptions, type EnsembleOptions } from './ensemble-options.ts'
import { TestEnsemble } from './test-ensemble.ts'

export type {
  CallEntry,
  CallResult,
  CreateStep,
  EntryStat,
  EventEntry,
  HistoryEntry,
  HistoryOperation,
  ReadKind,
  SetStep,
  Value,
  VersionStep,
  WriteStep,
} from '@conclave/sim'
export { checkHistory, type CheckOptions } from './check-history.ts'
export type { EnsembleOptions, TestEnsemble }

/**
 * Starts an ensemble of real peers in this process, without disk or sockets, and waits until it has a leader
 * that every peer follows. Its sessions behave as those of `open` do.
 *
 * Time is virtual: it passes while a call of the ensemble is awaited, and in `advance`. So a test takes no
 * real time for timeouts. Tests with the same seed run the same way.
 *
 * Rejects with `BAD_OPTION` for an invalid option.
 */
export async function ensemble(options?: EnsembleOptions): Promise<TestEnsemble> {
  const settings = resolveEnsembleOptions(options)
  const test = new TestEnsemble(settings)
  await test.start()
  const isTolerant = (peer: Peer): boolean =>
    peer.status().failuresTolerated >= settings.toleratedCount
  if (settings.toleratedCount > 0) await test.until(() => test.peers.every(isTolerant))
  return test
}
export type { PointInTime } from '@conclave/runtime'
