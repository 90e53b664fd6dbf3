/** Gives the outbox table of an earlier release, or of its dump, what a new one has. No step takes an exclusive lock. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { commitOrderOf, lockAgainstAdds } from '../postgres-commit-order.ts'
import type { Row } from '../postgres-session.ts'
import { sqlName, sqlNameOf, stopTruncation } from '../postgres-statements.ts'

/** Adds wait while an index is built. For a larger table, that is left to its owner, who can do it concurrently. */
const maxIndexedMiB = 32

export interface UpgradeQueries {
  /** Creates the table if it is missing. */
  readonly read: (statement: string) => Promise<Row[]>
  /** Rejects with the errors of `pg`. */
  readonly alter: (statement: string) => Promise<unknown>
}

/** Implements `OutboxTable.upgrade`. */
export async function upgradeTable(
  place: PostgresTable,
  { read, alter }: UpgradeQueries,
): Promise<void> {
  const [name, order] = [sqlNameOf(place), commitOrderOf(place)]
  const [table] =
    await read(`SELECT pg_has_role(relowner, 'USAGE') AS is_owner, ${order.check} AS is_ordered,
    ${isIndexed(place)} AS is_indexed FROM pg_class c WHERE oid = '${name}'::regclass`)
  const isOwner = table?.['is_owner'] === 't'
  if (isOwner) await read(stopTruncation(place))

  const add = async (part: string, statement: string, effect: string, advice = statement) => {
    const cause = isOwner
      ? await alter(statement).then(() => undefined, messageOf)
      : `the role ${sqlName(place.login.user)} does not own the table`
    if (cause === undefined) return
    const message = `${effect}, because ${place.schema}.${place.table} lacks ${part}, and Conclave could not add it (${cause}): let the table's owner run \`${advice.replaceAll(/\s+/g, ' ')}\``
    throw new CoordinationError('STORAGE_FAILED', message)
  }
  if (table?.['is_ordered'] !== 't') {
    const effect = 'the jobs of concurrent transactions can start out of order'
    await add('a working trigger', order.install, effect)
  }
  if (table?.['is_indexed'] !== 't') {
    const effect = "each call with a job's id reads all rows of its queue"
    await add('an index', indexingOf(place), effect, `CREATE INDEX CONCURRENTLY ON ${name} (id)`)
  }
}

function isIndexed(place: PostgresTable): string {
  return `EXISTS (SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
    WHERE indrelid = '${sqlNameOf(place)}'::regclass AND attname = 'id' AND indisvalid)`
}

function indexingOf(place: PostgresTable): string {
  const name = sqlNameOf(place)
  return `DO $$ BEGIN
    IF pg_relation_size('${name}') > ${maxIndexedMiB} * 2 ^ 20 THEN RAISE 'the table has over ${maxIndexedMiB} MiB'; END IF;
    ${lockAgainstAdds(place)}
    IF NOT ${isIndexed(place)} THEN CREATE INDEX ON ${name} (id); END IF;
  END $$`
}
