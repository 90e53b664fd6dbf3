/** Lists and deletes the jobs in an outbox table that its service cannot open, for `conclave outbox`. */
import { CoordinationError, type Session } from '@conclave/core'
import { findForeignRows, type ForeignRow } from '@conclave/recipes'
import { outboxDatabaseOf } from '../archive/postgres/outbox/outbox-database.ts'
import { loadService, type ServiceOptions } from '../client/client-options.ts'

/** The foreign jobs of one app. */
export interface ForeignJobs extends Disposable {
  /** Returns the oldest of them, up to `limit`. */
  list(limit: number, signal: AbortSignal): Promise<ForeignRow[]>
  delete(jobs: readonly ForeignRow[], signal: AbortSignal): Promise<void>
}

/** `session` must be one of that service. Rejects with `BAD_ARGUMENT` unless its ensemble is in PostgreSQL. */
export async function openForeignJobs(
  session: Session,
  service: ServiceOptions,
  appPath: string,
): Promise<ForeignJobs> {
  const { database } = await loadService(service)
  if (database === undefined) {
    const message = 'only a service on PostgreSQL has an outbox: give the URL of its database'
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const [table, { fingerprints }] = [await outboxDatabaseOf(database, appPath).open(), database]
  return {
    list: (limit, signal) =>
      findForeignRows(session, table, { appPath, fingerprints, limit }, signal),
    delete: (jobs, signal) =>
      table.delete(
        jobs.map(({ token }) => token),
        signal,
      ),
    [Symbol.dispose]: () => table.close(),
  }
}
