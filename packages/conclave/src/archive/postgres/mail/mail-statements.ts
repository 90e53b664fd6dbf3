/**
 * The SQL of the tunnel's mailboxes. Each statement is a transaction of its own, so it passes a pooler.
 *
 * A row has the id of the transaction that has inserted it. A *cursor* is the snapshot of a read: its `xmax`, and the
 * transactions that were running. The next read selects the rows that this snapshot could not see. So a read changes nothing,
 * and can be repeated.
 *
 * A long transaction, such as that of a dump, can keep gigabytes of dead rows. No statement but `vacuum` reads all of those.
 */
import type { PostgresTable } from '../../url/postgres-options.ts'
import { sqlNameOf, withoutTruncation, type NamedStatement } from '../postgres-statements.ts'

/** The `xmax` of a snapshot, and the transactions that were running, as an array of SQL. */
export type Cursor = readonly [xmax: string, running: string]

/** A letter need not outlast a crash, so its commit waits for no disk and no standby. */
const commitAtOnce = `set_config('synchronous_commit', 'off', true)`

export class MailStatements {
  readonly place: PostgresTable
  /** `$1` is the recipient, and `$2` and `$3` are the cursor. `snapshot` is null once the table `preferred` has appeared. */
  readonly take: NamedStatement
  /** Deletes the letters between the cursors `$2`, `$3` and `$4`, `$5`, and measures the table. */
  readonly discard: string
  /** Deletes the letters that nobody has read, from the row `$1` up to the row `$2`. No connection waits a minute for a letter. */
  readonly sweep: string
  readonly #name: string
  /** Ends the names of prepared statements, because one connection can meet both tables. */
  readonly #suffix: string

  constructor(place: PostgresTable, preferred: PostgresTable) {
    const name = sqlNameOf(place)
    const isPreferred = place === preferred
    this.place = place
    this.#name = name
    this.#suffix = isPreferred ? '' : '_apart'
    const isCurrent = isPreferred ? 'true' : `to_regclass('${sqlNameOf(preferred)}') IS NULL`
    const text = `SELECT CASE WHEN ${isCurrent} THEN txid_current_snapshot() END AS snapshot,
        string_agg(encode(bytes, 'base64'), ' ' ORDER BY tx) AS letters
      FROM ${unreadIn(name, 'txid_snapshot_xmax(txid_current_snapshot())')}`
    this.take = { name: `conclave_take${this.#suffix}`, text }
    this.discard = `WITH deleted AS (DELETE FROM ${name}
        WHERE ctid = ANY (ARRAY(SELECT ctid FROM ${unreadIn(name, '$4')} WHERE tx <> ALL ($5))))
      SELECT pg_total_relation_size('${name}') AS size,
      pg_relation_size('${name}') / current_setting('block_size')::int AS page_count, ${commitAtOnce}`
    this.sweep = `WITH deleted AS (DELETE FROM ${name} WHERE ctid >= $1 AND ctid < $2 AND sent < now() - interval '1 minute')
      SELECT ${commitAtOnce}`
  }

  /** Returns the statement for this many letters. Its values are the recipient and the bytes of each. */
  send(count: number): NamedStatement {
    const rows = Array.from({ length: count }, (_, at) => `($${2 * at + 1}, $${2 * at + 2})`)
    const text = `INSERT INTO ${this.#name} (recipient, bytes) VALUES ${rows.join(', ')}
      RETURNING pg_notify(recipient, ''), ${commitAtOnce}`
    return { name: `conclave_send_${count}${this.#suffix}`, text }
  }

  /** Returns the statement that lets new rows use the space of dead ones. Only one that `shrinks` the files takes an exclusive lock. */
  vacuum(shrinks: boolean): string {
    return `VACUUM (SKIP_LOCKED, TRUNCATE ${shrinks}) ${this.#name}`
  }

  /** Returns the statements that create the table. */
  definition(isLogged: boolean): string {
    return `CREATE ${isLogged ? '' : 'UNLOGGED '}TABLE ${this.#name} (recipient text COLLATE "C", tx bigint DEFAULT txid_current(),
        sent timestamptz NOT NULL DEFAULT now(), bytes bytea NOT NULL, PRIMARY KEY (recipient, tx)) WITH ${withoutTruncation};
      ALTER TABLE ${this.#name} ALTER bytes SET STORAGE EXTERNAL`
  }
}

/**
 * Returns a FROM clause with the rows of the recipient `$1` after the cursor `$2`, `$3`, and before the id `end`. A restored dump can
 * have ids from the future. Each range of ids is looked up on its own: with OR or ANY, the planner would read all rows of the
 * recipient, because it counts only the few live ones.
 */
function unreadIn(name: string, end: string): string {
  return `(SELECT $2::bigint, ${end}::bigint UNION ALL SELECT id, id + 1 FROM unnest($3::bigint[]) AS id) AS ids (low, high),
    LATERAL (SELECT ctid, tx, bytes FROM ${name} WHERE recipient = $1 AND tx >= low AND tx < high OFFSET 0) AS unread`
}
