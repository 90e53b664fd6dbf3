/**
 * The SQL that keeps the rows of the outbox in the order of their commits. A deferred trigger numbers each row again, while its
 * transaction commits and still holds its locks. So a transaction that has waited for another gets the higher numbers.
 *
 * A new service gets the trigger's function beside the table. A later one has a schema of its own, if the role may create that: beside
 * the table, it would keep `pg_restore --clean` of every earlier dump from dropping the schema.
 */
import type { PostgresTable } from '../url/postgres-options.ts'
import { sqlName, sqlNameOf } from './postgres-statements.ts'

const trigger = 'commit_order'

export interface CommitOrderStatements {
  /** A condition: the trigger works. */
  readonly check: string
  readonly install: string
  /** The same in PL/pgSQL, for the statement that creates the table. */
  readonly beside: string
}

export function commitOrderOf(place: PostgresTable): CommitOrderStatements {
  const name = sqlNameOf(place)
  const ownSchema = sqlName(`${place.schema}_${place.table}`.slice(0, 63))
  const mayNumber = (...given: string[]): string =>
    ['SELECT', 'UPDATE']
      .map((right) => `has_table_privilege(${given.join(', ')}, '${right}')`)
      .join(' AND ')
  // It must never fail the application's commit. Finding the row by anything but its ctid would fail serializable transactions.
  const definition = `() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    AS $body$ BEGIN IF ${mayNumber('TG_RELID')} THEN UPDATE ${name} SET seq = DEFAULT WHERE ctid = NEW.ctid; END IF; RETURN NULL; END $body$`
  const routine = sqlName(`number_${place.table}`.slice(0, 63))
  const besideName = `${sqlName(place.schema)}.${routine}`
  const installAs = (
    fullName: string,
  ): string => `EXECUTE 'CREATE OR REPLACE FUNCTION ' || ${fullName} || $definition$${definition} $definition$;
    EXECUTE 'ALTER FUNCTION ' || ${fullName} || ' OWNER TO CURRENT_USER; REVOKE ALL ON FUNCTION ' || ${fullName} || ' FROM PUBLIC';
    IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = '${name}'::regclass AND tgname = '${trigger}') THEN
      EXECUTE 'CREATE CONSTRAINT TRIGGER ${trigger} AFTER INSERT ON ${name} INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION ' || ${fullName} || '()';
    END IF;`
  return {
    check: `EXISTS (SELECT FROM pg_trigger JOIN pg_proc f ON f.oid = tgfoid WHERE tgrelid = '${name}'::regclass
      AND tgname = '${trigger}' AND tgenabled IN ('O', 'A') AND ${mayNumber('proowner', 'tgrelid')})`,
    install: `DO $$ DECLARE routine text := '${besideName}'; BEGIN
      ${lockAgainstAdds(place)}
      IF to_regproc(routine) IS NULL THEN
        IF to_regnamespace('${ownSchema}') IS NULL AND has_database_privilege(current_database(), 'CREATE') THEN CREATE SCHEMA ${ownSchema}; END IF;
        IF has_schema_privilege(to_regnamespace('${ownSchema}'), 'CREATE') THEN routine := '${ownSchema}.${routine}'; END IF;
      END IF;
      ${installAs('routine')}
      ALTER TABLE ${name} ENABLE TRIGGER ${trigger};
    END $$`,
    beside: installAs(`'${besideName}'`),
  }
}

/** Returns PL/pgSQL that waits briefly for the transactions that have added jobs. New adds wait for it, but no reader does. */
export function lockAgainstAdds(place: PostgresTable): string {
  return `PERFORM set_config('lock_timeout', '250ms', true); LOCK TABLE ${sqlNameOf(place)} IN SHARE ROW EXCLUSIVE MODE;`
}
