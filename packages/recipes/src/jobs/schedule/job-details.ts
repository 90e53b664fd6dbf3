/**
 * The child `details` of a job's znode: what operators have asked for, and the earlier runs. It is not part of the record,
 * which older versions replace without the fields that they do not know.
 *
 * The transaction that begins a run also writes it, with the version that was read. So no run begins after a pause, a
 * request begins one run, and the replaced record is in the history, whichever process dies.
 */
import { Buffer } from 'node:buffer'
import { TextDecoder } from 'node:util'
import { CoordinationError, type ReadOptions, type Session, type Transaction } from '@conclave/core'
import { childPath, show } from '@conclave/core/internal'
import type { StoredRun } from '../runs/run-record.ts'

/** The name of the child. */
export const detailsName = 'details'

/** The data of the child, as JSON. Writers keep the fields that they do not know. */
export interface JobDetails {
  /** When the job was paused; `undefined` unless it is. */
  readonly pausedMs?: number | undefined
  /** When it was resumed last. */
  readonly resumedMs?: number
  /** When `runNow()` was called; `undefined` once a run has begun for that. */
  readonly requestedMs?: number | undefined
  /** The number of requests so far. It tells a caller whose reply was lost that there has been one. */
  readonly requestCount?: number
  /** When a run succeeded last, before that of the record. */
  readonly doneMs?: number | undefined
  /** The records before the present one, the newest first. */
  readonly history: readonly StoredRun[]
}

/** The details, with the version that the next writer must give; `undefined` if it must create the child. */
export interface DetailsReading {
  readonly details: JobDetails
  readonly version: number | undefined
}

/** Each run writes the history, and each member reads it. */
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

/** Returns the details for the beginning of a run that replaces the record `last`. */
export function detailsAfter(details: JobDetails, last: StoredRun, size: number): JobDetails {
  let leftBytes = maxHistoryBytes
  const history = allRuns(details, last)
    .slice(0, size)
    .filter((run) => (leftBytes -= Buffer.byteLength(JSON.stringify(run))) >= 0)
  return { ...details, requestedMs: undefined, doneMs: lastDoneMs(details, last), history }
}

/** Returns the record and the runs before it, the newest first. */
export function allRuns({ history }: JobDetails, last: StoredRun): readonly StoredRun[] {
  // A member that has begun a run and left it has put the record back. And a reader can have an outdated record.
  const isKept = last.state === 'idle' || history.some(({ run }) => run === last.run)
  return isKept ? history : [last, ...history]
}

/** Returns when a run succeeded last; `undefined` if none is known. */
export function lastDoneMs({ doneMs }: JobDetails, last: StoredRun): number | undefined {
  return last.state === 'done' ? (last.endedMs ?? doneMs) : doneMs
}

/** Returns when the run was requested that has not begun yet; `undefined` if there is none. */
export function openRequestMs(details: JobDetails, last: StoredRun): number | undefined {
  return last.returnedMs ?? details.requestedMs
}
