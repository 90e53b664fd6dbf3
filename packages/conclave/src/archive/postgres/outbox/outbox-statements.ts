/**
 * The statements that Conclave sends on its own connection to the outbox table. In those on the rows of an app, `$1` is the prefix,
 * `$2` the app's path, `$3` the patterns of its labels, and `$4` mostly a queue's name.
 */
import type { PostgresTable } from '../../url/postgres-options.ts'
import { databaseOrigin, sqlNameOf } from '../postgres-statements.ts'

/** One move takes at most this many rows, and beyond the first row this much data. */
const moveLimits = { rowCount: 256, bytes: 256 * 1024 }

export type OutboxStatements = Readonly<
  Record<
    'survey' | 'writers' | 'take' | 'find' | 'clear' | 'listForeign' | 'delete' | 'policies',
    string
  >
>

export function outboxStatementsFor(place: PostgresTable): OutboxStatements {
  const name = sqlNameOf(place)
  const isOwn = `(options NOT LIKE '@%' OR options LIKE ANY ($3::bytea[]))`
  const ofApp = `prefix = $1 AND app = $2 AND ${isOwn}`
  const isSecured = `row_security_active('${name}'::regclass) AS is_secured`
  const file = `pg_relation_filenode('${name}')`
  const sequence = `pg_get_serial_sequence('${name}', 'seq')`
  const drawn = `coalesce(CASE WHEN has_sequence_privilege(${sequence}, 'SELECT') AND has_table_privilege('pg_locks', 'SELECT')
    AND has_function_privilege('pg_lock_status()', 'EXECUTE') THEN pg_sequence_last_value(${sequence}) END, 0)`
  const firstRow = (from: string): string =>
    `LATERAL (SELECT queue, seq FROM ${name} WHERE prefix = $1 AND app = $2 AND ${from} AND queue < before ORDER BY queue, seq LIMIT 1) AS first`
  /** The mark holds only for the table with that identity. */
  const fromMark = (identity: string, mark: string): string =>
    `seq >= (SELECT CASE WHEN ${databaseOrigin} || '/' || ${file} = ${identity} THEN ${mark}::bigint ELSE 0 END)`
  return {
    // Reads the first row of each queue, so the backlog of a full queue costs nothing. low-water-marks.ts explains the ranges.
    // The subqueries hide their number from the planner, which would compile the statement each time for many.
    survey: `WITH RECURSIVE found (queue, seq, before) AS (
        SELECT first.*, before FROM unnest((SELECT $4::bytea[]), (SELECT $5::bigint[]), (SELECT $6::bytea[])) AS range (name, mark, before),
          ${firstRow('(queue, seq) >= (name, mark) AND seq >= mark')}
        UNION ALL
        SELECT first.*, before FROM found, ${firstRow('queue > found.queue AND seq >= $7')})
      SELECT ${databaseOrigin} AS origin, ${file} AS file, ${drawn} AS drawn, ${isSecured},
        coalesce(string_agg(concat_ws(':', encode(queue, 'hex'), seq, (SELECT 'own' FROM ${name}
          WHERE ${ofApp} AND queue = found.queue AND seq >= found.seq ORDER BY seq LIMIT 1)), ' '), '') AS queues
      FROM found`,
    // A transaction gets another name when it is prepared.
    writers: `SELECT virtualtransaction AS name, pid IS NULL AS is_prepared FROM pg_locks
      WHERE relation = '${name}'::regclass AND mode = 'RowExclusiveLock'`,
    // The query does not see the deletion beside it.
    take: `WITH deleted AS (DELETE FROM ${name} WHERE token = ANY ($5)),
      oldest AS (SELECT token, seq, id, options, data FROM ${name}
        WHERE ${ofApp} AND queue = $4 AND ${fromMark('$6', '$7')} AND token <> ALL ($5) ORDER BY seq LIMIT ${moveLimits.rowCount})
      SELECT token, encode(id, 'hex') AS id, encode(options, 'base64') AS options, encode(data, 'base64') AS data, ${isSecured}
      FROM (SELECT *, sum(octet_length(data)) OVER (ORDER BY seq) - octet_length(data) AS earlier_bytes FROM oldest) sized
      WHERE earlier_bytes < ${moveLimits.bytes} ORDER BY seq`,
    // Without OFFSET, the planner prefers the index of the queues while its statistics are those of an empty table.
    find: `SELECT coalesce(string_agg(DISTINCT encode(id, 'hex'), ' '), '') AS ids, ${isSecured}
      FROM (SELECT * FROM ${name} WHERE id = ANY ((SELECT $5::bytea[])::bytea[]) OFFSET 0) AS named WHERE ${ofApp} AND queue = $4`,
    clear: `WITH deleted AS (DELETE FROM ${name} WHERE ${ofApp} AND queue = $4) SELECT ${isSecured}`,
    listForeign: `SELECT token, encode(queue, 'hex') AS queue, encode(id, 'hex') AS id FROM ${name}
      WHERE prefix = $1 AND app = $2 AND ${fromMark('$5', '$6')} AND NOT ${isOwn} ORDER BY seq LIMIT $4`,
    delete: `WITH deleted AS (DELETE FROM ${name} WHERE token = ANY ($1)) SELECT ${isSecured}`,
    // The role sees and deletes every row only if, for both commands, one policy admits all rows, and none restricts that.
    policies: `SELECT bool_and(admits_all) AND count(*) = 2 AS admits_all FROM (
      SELECT bool_or(polpermissive AND is_true) AND bool_and(polpermissive OR is_true) AS admits_all
      FROM unnest(ARRAY['r', 'd']) AS command, pg_policy, coalesce(pg_get_expr(polqual, polrelid) = 'true', false) AS is_true
      WHERE polrelid = '${name}'::regclass AND polcmd::text IN (command, '*')
        AND EXISTS (SELECT FROM unnest(polroles) AS role WHERE CASE role WHEN 0 THEN true ELSE pg_has_role(role, 'USAGE') END)
      GROUP BY command) AS commands`,
  }
}
