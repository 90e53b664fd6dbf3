/**
 * Lets a `once` callback run again as soon as its record's `keepMs` is over, although the ensemble deletes the expired
 * record only seconds later.
 *
 * The leader's clock decides, so that no process runs the function early. A process reads that clock by creating a
 * child of the record, and taking the child's `ctime`. That child also pins the record against deletion and recreation.
 * The transaction that starts the run removes the child.
 */
import type { Transaction } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { orAborted, type Abortable } from '../../support/abort-signals.ts'
import { isConflict, isTransient, retry, type Dependencies } from '../../support/writes/retry.ts'
import { type Run, type RunReading, type RunZnode } from '../runs/run-znode.ts'

/** Starts a run. `also` adds further writes to its transaction. */
export type Begin = (also?: (txn: Transaction) => void) => Promise<Run | undefined>

/** Returns true if the record has expired at `nowMs`. */
export function hasExpired(
  { stored: { state, keepMs = Infinity }, writtenMs }: RunReading,
  nowMs: number,
): boolean {
  return state !== 'running' && state !== 'idle' && nowMs >= writtenMs + keepMs
}

/** Begins a run if the record has expired. Returns `early` if it has not, and `undefined` if it must be read again. */
export async function beginIfExpired(
  dependencies: Dependencies,
  znode: RunZnode,
  reading: RunReading,
  begin: Begin,
  signal: Abortable,
): Promise<Run | 'early' | undefined> {
  const { session, entropy } = dependencies
  const probe = childPath(znode.path, `clock-${entropy.id()}`)
  let run: Run | undefined
  try {
    const created = session.create(probe, undefined, { mode: 'ephemeral' })
    const { stat } = await orAborted(created, signal)
    const latest = await orAborted(znode.read(), signal)
    if (latest?.writtenMs !== reading.writtenMs || latest.version !== reading.version)
      return undefined
    if (!hasExpired(reading, stat.ctime)) return 'early'
    run = await begin((txn) => txn.delete(probe))
    return run
  } catch (error) {
    if (signal.aborted || !(isConflict(error) || isTransient(error))) throw error
    return undefined
  } finally {
    // Best effort: the child is ephemeral.
    if (run === undefined) retry(dependencies, () => session.delete(probe)).catch(() => undefined)
  }
}
