/**
 * The SQL of the tunnel's mailboxes. Each statement is a transaction of its own, so it passes a pooler.
 *
 * A row has the id of the transaction that has inserted it. A *cursor* is the snapshot of a read: its `xmax`, and the
 * transactions that were running. The next read selects the rows that this snapshot could not see. So a read changes nothing,
 * can be repeated, and skips the dead rows that a long transaction keeps.
 */
import type { PostgresTable } from '../../url/postgres-options.ts'
import { sqlName, type NamedStatement } from '../postgres-statements.ts'

/** Above this size, the table is rewritten without its dead rows. */
export const compactedBytes = 32 * 1024 * 1024
/** No connection waits this long for a letter. */
const isStale = `sent < now() - interval '1 minute'`
/** A letter need not outlast a crash, so its commit waits for no disk and no standby. */
const commitAtOnce = `set_config('synchronous_commit', 'off', true)`

/** Returns the place of the mailboxes that belong to a table of objects. PostgreSQL cuts a name off after 63 characters. */
export function mailPlaceOf(objects: PostgresTable): PostgresTable {
  return { ...objects, table: `${objects.table.slice(0, 58)}_mail` }
}

export class MailStatements {
  /** The quoted name of the table. */
  readonly name: string
  /** Returns whether the role has the rights on the table, or NULL if that is missing; whether it may create it; and whether the objects exist. */
  readonly check: string
  /** `$1` is the recipient, and `$2` and `$3` are the cursor. */
  readonly take: NamedStatement
  /** Deletes the letters between the cursors `$2`, `$3` and `$4`, `$5`, and measures the table. */
  readonly discard: string
  /** Deletes the letters that nobody has read. */
  readonly sweep: string
  /** Frees the space of dead rows, if it can. */
  readonly compact: string
  readonly #objects: string

  constructor(objects: PostgresTable) {
    const schema = sqlName(objects.schema)
    const name = `${schema}.${sqlName(mailPlaceOf(objects).table)}`
    const isUnread = 'recipient = $1 AND (tx >= $2 OR tx = ANY ($3))'
    const may = (right: string): string => `has_table_privilege(to_regclass('${name}'), '${right}')`
    const size = `pg_total_relation_size('${name}')`
    this.name = name
    this.#objects = `${schema}.${sqlName(objects.table)}`
    this.check = `SELECT ${['SELECT', 'INSERT', 'DELETE'].map(may).join(' AND ')} AS allowed,
      has_schema_privilege(to_regnamespace('${schema}'), 'CREATE') AS may_create,
      to_regclass('${this.#objects}') IS NOT NULL AS has_objects`
    // A restored dump can have rows with ids from the future.
    const text = `SELECT txid_current_snapshot() AS snapshot, string_agg(encode(bytes, 'base64'), ' ' ORDER BY tx) AS letters
      FROM ${name} WHERE ${isUnread} AND tx < txid_snapshot_xmax(txid_current_snapshot())`
    this.take = { name: 'conclave_take', text }
    this.discard = `WITH deleted AS (DELETE FROM ${name} WHERE ${isUnread} AND tx < $4 AND tx <> ALL ($5))
      SELECT ${size} AS size, ${commitAtOnce}`
    this.sweep = `WITH deleted AS (DELETE FROM ${name} WHERE ${isStale}) SELECT ${commitAtOnce}`
    // Unlike VACUUM, this waits for no old snapshot. It gives way to a transaction that has read the table.
    this.compact = `DO $$ DECLARE live ${name}[]; BEGIN
      PERFORM ${commitAtOnce}, set_config('lock_timeout', '50ms', true);
      LOCK TABLE ${name};
      IF ${size} > ${compactedBytes} THEN
        live := ARRAY(SELECT letter FROM ${name} letter WHERE NOT ${isStale});
        TRUNCATE ${name};
        INSERT INTO ${name} SELECT * FROM unnest(live);
      END IF;
    EXCEPTION WHEN lock_not_available OR insufficient_privilege OR deadlock_detected THEN NULL;
    END $$`
  }

  /** Returns the statement for this many letters. Its values are the recipient and the bytes of each. */
  send(count: number): NamedStatement {
    const rows = Array.from({ length: count }, (_, at) => `($${2 * at + 1}, $${2 * at + 2})`)
    const text = `INSERT INTO ${this.name} (recipient, bytes) VALUES ${rows.join(', ')}
      RETURNING pg_notify(recipient, ''), ${commitAtOnce}`
    return { name: `conclave_send_${count}`, text }
  }

  /**
   * The creator may be an operator's command, so the roles that write the objects get their rights at once. Those that only
   * read them get SELECT, without which their `pg_dump` would fail. It succeeds if another process has been quicker.
   */
  create(isLogged: boolean): string {
    return `DO $$ DECLARE grantee_name text; rights text; BEGIN
      CREATE ${isLogged ? '' : 'UNLOGGED '}TABLE ${this.name} (recipient text COLLATE "C", tx bigint DEFAULT txid_current(),
        sent timestamptz NOT NULL DEFAULT now(), bytes bytea NOT NULL, PRIMARY KEY (recipient, tx));
      ALTER TABLE ${this.name} ALTER bytes SET STORAGE EXTERNAL;
      FOR grantee_name, rights IN SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
          CASE privilege_type WHEN 'INSERT' THEN 'SELECT, INSERT, DELETE, TRUNCATE' ELSE 'SELECT' END
        FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        WHERE oid = to_regclass('${this.#objects}') AND privilege_type IN ('SELECT', 'INSERT')
      LOOP EXECUTE 'GRANT ' || rights || ' ON ${this.name} TO ' || grantee_name; END LOOP;
    EXCEPTION WHEN duplicate_table OR duplicate_object OR unique_violation THEN NULL;
    END $$`
  }
}
