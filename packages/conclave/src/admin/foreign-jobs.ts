/** Lists and deletes the jobs in an outbox table that its service cannot open, for `conclave outbox`. */
import { CoordinationError, type Session } from '@conclave/core'
import { findForeignRows, type ForeignRow } from '@conclave/recipes'
import { outboxDatabaseOf } from '../archive/postgres/outbox/outbox-database.ts'
import { locationOf } from './backup/using-archive.ts'

/** The foreign jobs of one app. */
export interface ForeignJobs extends Disposable {
  /** Returns the oldest of them, up to `limit`. */
  list(limit: number, signal: AbortSignal): Promise<ForeignRow[]>
  delete(jobs: readonly ForeignRow[], signal: AbortSignal): Promise<void>
}

/** `session` must be one of the service at `url`. Rejects with `BAD_ARGUMENT` if that is no database. */
export async function openForeignJobs(
  session: Session,
  url: string,
  appPath: string,
): Promise<ForeignJobs> {
  const { place, label } = locationOf(url)
  if (place.type !== 'postgres') {
    const message = `${label} has no outbox, which only a service on PostgreSQL has`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const table = await outboxDatabaseOf(place, appPath).open()
  return {
    list: (limit, signal) => findForeignRows(session, table, { appPath, limit }, signal),
    delete: (jobs, signal) =>
      table.delete(
        jobs.map(({ token }) => token),
        signal,
      ),
    [Symbol.dispose]: () => table.close(),
  }
}
