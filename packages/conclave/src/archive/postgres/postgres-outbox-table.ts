/** Where the outbox table is, and how it is defined. */
import type { PostgresTable } from '../url/postgres-options.ts'
import { commitOrderOf } from './postgres-commit-order.ts'
import type { Creation } from './postgres-creation.ts'
import { sqlName, sqlNameOf, withoutTruncation } from './postgres-statements.ts'

/** The rows of one service's app. */
export interface OutboxPlace extends PostgresTable {
  readonly appPath: string
}

/** Returns the outbox table that belongs to a table of objects. */
export function outboxTableOf(objects: PostgresTable): PostgresTable {
  // PostgreSQL cuts a name off after 63 characters.
  const table = objects.table === 'objects' ? 'outbox' : `${objects.table.slice(0, 56)}_outbox`
  return { ...objects, table }
}

/** The table of a new service comes with its trigger, so that no dump lacks either. */
export function outboxCreationOf(place: PostgresTable, isServiceNew = false): Creation {
  const [name, schema] = [sqlNameOf(place), sqlName(place.schema)]
  // Names are bytes, because the database's encoding may lack their characters. A role that may read all tables needs the sequence for `pg_dump`.
  const statement = `DO $$ BEGIN
    IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF;
    CREATE TABLE ${name} (token text COLLATE "C" PRIMARY KEY, seq bigint GENERATED ALWAYS AS IDENTITY,
      prefix text COLLATE "C" NOT NULL, app bytea NOT NULL, queue bytea NOT NULL, id bytea NOT NULL,
      options bytea NOT NULL, data bytea NOT NULL) WITH ${withoutTruncation};
    CREATE INDEX ON ${name} (prefix, app, queue, seq);
    CREATE INDEX ON ${name} (id);
    EXECUTE 'GRANT SELECT ON SEQUENCE ' || pg_get_serial_sequence('${name}', 'seq') || ' TO PUBLIC'; ${isServiceNew ? commitOrderOf(place).beside : ''}
  END $$`
  return { place, statement }
}
