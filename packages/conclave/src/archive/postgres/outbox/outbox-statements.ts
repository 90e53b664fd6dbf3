/**
 * The statements that Conclave sends on its own connection to the outbox table. In those on the rows of an app, `$1` is the prefix,
 * `$2` the app's path, `$3` the patterns of its labels, and `$4` a queue's name.
 */
import type { PostgresTable } from '../../url/postgres-options.ts'
import { databaseOrigin, sqlNameOf } from '../postgres-statements.ts'

/** One move takes at most this many rows, and beyond the first row this much data. */
const moveLimits = { rowCount: 256, bytes: 256 * 1024 }

export type OutboxStatements = Readonly<
  Record<'survey' | 'take' | 'find' | 'clear' | 'listForeign' | 'delete' | 'policies', string>
>

export function outboxStatementsFor(place: PostgresTable): OutboxStatements {
  const name = sqlNameOf(place)
  const isOwn = `(options NOT LIKE '@%' OR options LIKE ANY ($3::bytea[]))`
  const ofApp = `prefix = $1 AND app = $2 AND ${isOwn}`
  const isSecured = `row_security_active('${name}'::regclass) AS is_secured`
  return {
    // Reads one row of each queue, so the backlog of a full queue costs nothing.
    survey: `WITH RECURSIVE found (queue) AS (
        (SELECT queue FROM ${name} WHERE ${ofApp} ORDER BY queue LIMIT 1)
        UNION ALL
        SELECT (SELECT queue FROM ${name} WHERE ${ofApp} AND queue > found.queue ORDER BY queue LIMIT 1)
        FROM found WHERE queue IS NOT NULL)
      SELECT ${databaseOrigin} AS origin, coalesce(string_agg(encode(queue, 'hex'), ' '), '') AS queues, ${isSecured} FROM found`,
    // The query does not see the deletion beside it.
    take: `WITH deleted AS (DELETE FROM ${name} WHERE token = ANY ($5)),
      oldest AS (SELECT token, seq, id, options, data FROM ${name}
        WHERE ${ofApp} AND queue = $4 AND token <> ALL ($5) ORDER BY seq LIMIT ${moveLimits.rowCount})
      SELECT token, encode(id, 'hex') AS id, encode(options, 'base64') AS options, encode(data, 'base64') AS data, ${isSecured}
      FROM (SELECT *, sum(octet_length(data)) OVER (ORDER BY seq) - octet_length(data) AS earlier_bytes FROM oldest) sized
      WHERE earlier_bytes < ${moveLimits.bytes} ORDER BY seq`,
    find: `SELECT coalesce(string_agg(DISTINCT encode(id, 'hex'), ' '), '') AS ids, ${isSecured}
      FROM ${name} WHERE ${ofApp} AND queue = $4 AND id = ANY ($5::bytea[])`,
    clear: `WITH deleted AS (DELETE FROM ${name} WHERE ${ofApp} AND queue = $4) SELECT ${isSecured}`,
    listForeign: `SELECT token, encode(queue, 'hex') AS queue, encode(id, 'hex') AS id FROM ${name}
      WHERE prefix = $1 AND app = $2 AND NOT ${isOwn} ORDER BY seq LIMIT $4`,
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
