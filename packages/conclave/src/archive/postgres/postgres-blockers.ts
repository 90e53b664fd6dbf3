/**
 * Finds out why a write of the head waits. A replica that is cut off in the middle of a statement leaves its backend with a lock on
 * the head's row, until TCP gives up hours later. Ending that backend is safe: nobody has been told that its write is saved.
 */
import { paceOf } from '@conclave/core/internal'
import { machineClock } from '@conclave/runtime'
import type { PostgresLane } from './postgres-lane.ts'
import type { Row } from './postgres-session.ts'
import { applicationName, type Statements } from './postgres-statements.ts'

/** Below the time limit of the write. */
const lookAfterMs = 3_000
/** By then the backend's replica has lost its lease. */
const frozenMs = paceOf({ isDatabase: true }).holdMs

/** Runs `write`. If that waits for a lock, ends Conclave's frozen backends through `lane`, and rejects with the names of any others. */
export function unblocked<T>(
  lane: PostgresLane,
  statements: Statements,
  signal: AbortSignal | undefined,
  write: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const limit = new AbortController()
  const passOn = (): void => limit.abort(signal?.reason)
  if (signal?.aborted === true) passOn()
  signal?.addEventListener('abort', passOn)
  return new Promise<T>((resolve, reject) => {
    const giveUp = (blockers: readonly Row[]): void => {
      if (blockers.length === 0) return
      reject(lockedError(blockers))
      limit.abort()
    }
    // If the look fails, the time limit of the write still applies.
    const cancelLook = machineClock.after(lookAfterMs, () => {
      endFrozen(lane, statements, limit.signal).then(giveUp, () => undefined)
    })
    void write(limit.signal).then(resolve, reject).finally(cancelLook)
  }).finally(() => signal?.removeEventListener('abort', passOn))
}

/** Returns the blockers that remain. */
async function endFrozen(
  lane: PostgresLane,
  { blockers, endBackend }: Statements,
  signal: AbortSignal,
): Promise<Row[]> {
  const remaining: Row[] = []
  for (const row of await lane.query(blockers, [], signal)) {
    const isFrozen =
      row['application_name'] === applicationName && Number(row['age_ms']) >= frozenMs
    const end = (): Promise<Row[]> => lane.query(endBackend, [row['pid'], row['began']], signal)
    // The user may lack the right to end the backend of another one.
    if (!isFrozen || (await end().catch(() => null)) === null) remaining.push(row)
  }
  return remaining
}

function lockedError(blockers: readonly Row[]): Error {
  const names = blockers.map(
    ({ pid, usename, application_name: application }) =>
      `${String(pid)} (user ${JSON.stringify(usename)}, application ${JSON.stringify(application)})`,
  )
  return new Error(
    `Conclave's table is locked by the backend ${names.join(' and ')}: end its transaction, or run \`SELECT pg_terminate_backend(${String(blockers[0]?.['pid'])})\``,
  )
}
