/** What an app needs of PostgreSQL for jobs in transactions. */
import type { OutboxDatabase } from '@conclave/recipes'
import type { EnsembleTable } from '../../url/postgres-options.ts'
import { markTransaction } from './outbox-insertion.ts'
import { outboxTableOf } from '../postgres-outbox-table.ts'

export function outboxDatabaseOf(objects: EnsembleTable, appPath: string): OutboxDatabase {
  const place = { ...outboxTableOf(objects), appPath }
  return {
    fingerprints: objects.fingerprints,
    mark: (tx, token) => markTransaction(place, tx, token),
    // A service without `tx` loads no driver in the application's thread.
    async open() {
      const { PostgresOutbox } = await import('./postgres-outbox.ts')
      return new PostgresOutbox(place)
    },
  }
}
