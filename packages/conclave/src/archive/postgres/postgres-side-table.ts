/**
 * Where a table is that Conclave creates later than the objects, so that a dump can lack it.
 *
 * `pg_restore --clean` drops the schemas of its dump, and fails at one that has a further table. So such a table is *apart*: it is
 * created together with a schema of its own, and a dump has both or neither. It is *beside* the objects only if its creator may not
 * create a schema, or is of 0.13.0. A table beside the objects takes precedence, and is never moved, which would lock it.
 */
import type { PostgresTable } from '../url/postgres-options.ts'
import { sqlName, sqlNameOf } from './postgres-statements.ts'

export type TableRight = 'SELECT' | 'INSERT' | 'UPDATE' | 'DELETE'

export class SideTable {
  readonly beside: PostgresTable
  readonly apart: PostgresTable
  readonly #objects: PostgresTable
  readonly #rights: readonly TableRight[]
  readonly #companions: readonly string[]

  /** A role needs `rights` to use the table. `companions` end the names of further tables that are created and granted with it. */
  constructor(
    objects: PostgresTable,
    table: string,
    rights: readonly TableRight[],
    companions: readonly string[] = [],
  ) {
    this.#companions = companions
    this.#objects = objects
    this.#rights = rights
    this.beside = { ...objects, table }
    // PostgreSQL cuts a name off after 63 characters.
    this.apart = { ...this.beside, schema: `${objects.schema}_${table}`.slice(0, 63) }
  }

  /**
   * A query of the catalog, which needs no right, and returns one row:
   * - `found`: `beside` or `apart`, or NULL if the table is missing.
   * - `is_allowed`, `is_owner`: whether the role may use that table, and whether it may alter and vacuum it.
   * - `creatable`: where the role can create the table, or NULL.
   * - `has_objects`: whether the table of objects exists.
   */
  get survey(): string {
    const { beside, apart } = this
    const may = this.#rights.map((right) => `has_table_privilege(found.oid, '${right}')`)
    const mayCreateIn = ({ schema }: PostgresTable): string =>
      `has_schema_privilege(to_regnamespace('${sqlName(schema)}'), 'CREATE')`
    return `SELECT CASE nspname WHEN '${beside.schema}' THEN 'beside' WHEN '${apart.schema}' THEN 'apart' END AS found,
        has_schema_privilege(relnamespace, 'USAGE') AND ${may.join(' AND ')} AS is_allowed,
        pg_has_role(relowner, 'USAGE') AS is_owner,
        CASE WHEN coalesce(${mayCreateIn(apart)}, has_database_privilege(current_database(), 'CREATE')) THEN 'apart'
          WHEN ${mayCreateIn(beside)} THEN 'beside' END AS creatable,
        EXISTS (${lookUp(this.#objects)}) AS has_objects
      FROM (SELECT) AS one LEFT JOIN (${lookUp(beside)} UNION ALL ${lookUp(apart)}) AS found ON true
      ORDER BY nspname <> '${beside.schema}' LIMIT 1`
  }

  /**
   * Returns the statement that runs `definition`, which creates the table at `place`. It succeeds if another process has been quicker.
   *
   * The creator may be an operator's command, so the roles that write the objects get their rights at once. Those that only read
   * them get SELECT, without which their `pg_dump` would fail.
   */
  creation(place: PostgresTable, definition: string): string {
    const schema = sqlName(place.schema)
    const usage = `EXECUTE 'GRANT USAGE ON SCHEMA ${schema} TO ' || grantee_name;`
    return `DO $$ DECLARE grantee_name text; rights text; BEGIN
      IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF;
      ${definition};
      FOR grantee_name, rights IN SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
          CASE privilege_type WHEN 'INSERT' THEN '${this.#rights.join(', ')}' ELSE 'SELECT' END
        FROM (${lookUp(this.#objects)}) AS objects, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        WHERE privilege_type IN ('SELECT', 'INSERT')
      LOOP
        ${place === this.apart ? usage : ''}
        EXECUTE 'GRANT ' || rights || ' ON ${this.#namesAt(place)} TO ' || grantee_name;
      END LOOP;
    EXCEPTION WHEN duplicate_schema OR duplicate_table OR duplicate_object OR unique_violation THEN NULL;
    END $$`
  }

  /** Returns the statements that let the URL's role use the table at `place`. */
  grant(place: PostgresTable): string {
    const role = sqlName(place.login.user)
    return `GRANT USAGE ON SCHEMA ${sqlName(place.schema)} TO ${role}; GRANT ${this.#rights.join(', ')} ON ${this.#namesAt(place)} TO ${role}`
  }

  #namesAt(place: PostgresTable): string {
    const ends = ['', ...this.#companions]
    return ends.map((end) => sqlNameOf({ ...place, table: place.table + end })).join(', ')
  }
}

/** Unlike `to_regclass`, this does not fail without the right to use the schema. The names are checked with the URL. */
function lookUp({ schema, table }: PostgresTable): string {
  return `SELECT c.oid, nspname, relnamespace, relowner, relacl FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname = '${schema}' AND relname = '${table}'`
}
