/**
 * The child `details` of a job's znode, which holds operator requests and the run history. It is separate from the run
 * record, which each run replaces (ADR 0029).
 *
 * The transaction that starts a run also writes `details`, with a version check. So even across crashes, no run starts
 * after a pause, a request starts exactly one run, and the replaced record reaches the history.
 */
import { TextDecoder } from 'node:util'
import { CoordinationError, type ReadOptions, type Session, type Transaction } from '@conclave/core'
import { childPath, show } from '@conclave/core/internal'
import { allRuns, trimmed } from '../runs/history.ts'
import type { Requests } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'

/** The name of the child. */
export const detailsName = 'details'

/** The data of the child, as JSON. Writers keep the fields that they do not know. */
export interface JobDetails extends Requests {
  /** The last scheduled times that were recorded as skipped. The history has them too, if it has room. */
  readonly skipped?: StoredRun | undefined
  /** When a run last succeeded, not counting the run in the current record. */
  readonly doneMs?: number | undefined
  /** The records before the current one, the newest first. */
  readonly history: readonly StoredRun[]
}

/**
 * The details, with their znode's version for a conditional write. `version` is `undefined` if the znode is missing.
 */
export interface DetailsReading {
  readonly details: JobDetails
  readonly version: number | undefined
}

/** Kept small, because every run writes the history, and every process reads it. */
const maxHistoryBytes = 65_536

/** Reads the details of the job at `path`. Rejects with `BAD_ARGUMENT` if something else wrote them. */
export async function readDetails(
  session: Session,
  path: string,
  options?: ReadOptions,
): Promise<DetailsReading> {
  const child = childPath(path, detailsName)
  const znode = await session.find(child, options)
  if (znode === undefined) return { details: { history: [] }, version: undefined }
  const details = parseDetails(znode.data)
  if (details !== undefined) return { details, version: znode.stat.version }
  const message = `${child} holds ${show(new TextDecoder().decode(znode.data))}, which are no details of a job: delete the znode`
  throw new CoordinationError('BAD_ARGUMENT', message, { path: child })
}

/** Returns the details in the data of a znode; `undefined` if something else wrote it. */
export function parseDetails(data: Uint8Array): JobDetails | undefined {
  try {
    const details = JSON.parse(new TextDecoder().decode(data)) as JobDetails
    return details.history.every(({ state }) => typeof state === 'string') ? details : undefined
  } catch {
    return undefined
  }
}

/** Adds the write of the details to a transaction. That fails if they have changed since the reading. */
export function writeDetails(
  txn: Transaction,
  path: string,
  { details, version }: DetailsReading,
): Transaction {
  const [child, text] = [childPath(path, detailsName), JSON.stringify(details)]
  return version === undefined ? txn.create(child, text) : txn.set(child, text, version)
}

/** Returns the details with `last` added to the history, and `skipped`, if given, as the newest record. */
export function detailsAfter(
  details: JobDetails,
  last: StoredRun,
  skipped: StoredRun | undefined,
  size: number,
): JobDetails {
  const runs = [...(skipped ? [skipped] : []), ...allRuns(details.history, last)]
  const history = trimmed(runs, size, maxHistoryBytes)
  return {
    ...details,
    doneMs: lastDoneMs(details, last),
    skipped: skipped ?? details.skipped,
    history,
  }
}

/** Returns when a run succeeded last; `undefined` if none is known. */
export function lastDoneMs({ doneMs }: JobDetails, last: StoredRun): number | undefined {
  return last.state === 'done' ? (last.endedMs ?? doneMs) : doneMs
}
