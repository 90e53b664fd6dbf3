/**
 * The SQL of the outbox. In Conclave's own statements, `$1` is the prefix, `$2` the app's path, and `$3` a queue's name.
 *
 * The statements for the application's transaction have no parameters, because drivers write those differently. Every
 * value in them is hex or base64, so no text of the application becomes SQL.
 */
import type { OutboxRow } from '@conclave/recipes'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { databaseOrigin, sqlName } from '../postgres-statements.ts'

/** One move takes at most this many rows, and beyond the first row this much data. */
const moveLimits = { rowCount: 256, bytes: 256 * 1024 }

/** Begins the text by which a statement tells where it has run. */
export const answerMark = 'conclave@'
/** Stands in for the origin if a statement has begun its own transaction. */
export const autocommit = 'autocommit'
const whereItRuns = `CASE WHEN transaction_timestamp() = statement_timestamp() THEN '${autocommit}' ELSE ${databaseOrigin} END`

/** The rows of one service's app. */
export interface OutboxPlace extends PostgresTable {
  readonly appPath: string
}

/** Returns the place of the outbox that belongs to a table of objects. */
export function outboxPlaceOf(objects: PostgresTable, appPath: string): OutboxPlace {
  // PostgreSQL cuts a name off after 63 characters.
  const table = objects.table === 'objects' ? 'outbox' : `${objects.table.slice(0, 56)}_outbox`
  return { ...objects, table, appPath }
}

export function sqlNameOf({ schema, table }: PostgresTable): string {
  return `${sqlName(schema)}.${sqlName(table)}`
}

export type OutboxStatements = Readonly<
  Record<'createTable' | 'origin' | 'survey' | 'take' | 'has' | 'clear', string>
>

export function outboxStatementsFor(place: PostgresTable): OutboxStatements {
  const [name, schema] = [sqlNameOf(place), sqlName(place.schema)]
  const ofApp = 'prefix = $1 AND app = $2'
  return {
    // Names are bytes, because the database's encoding may lack their characters.
    createTable: `DO $$ BEGIN
      IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF;
      CREATE TABLE ${name} (token text COLLATE "C" PRIMARY KEY, seq bigint GENERATED ALWAYS AS IDENTITY,
        prefix text COLLATE "C" NOT NULL, app bytea NOT NULL, queue bytea NOT NULL, id bytea NOT NULL,
        options bytea NOT NULL, data bytea NOT NULL);
      CREATE INDEX ON ${name} (prefix, app, queue, seq);
    END $$`,
    origin: `SELECT ${databaseOrigin} AS origin`,
    // Reads one row of each queue, so the backlog of a full queue costs nothing.
    survey: `WITH RECURSIVE found (queue) AS (
        (SELECT queue FROM ${name} WHERE ${ofApp} ORDER BY queue LIMIT 1)
        UNION ALL
        SELECT (SELECT queue FROM ${name} WHERE ${ofApp} AND queue > found.queue ORDER BY queue LIMIT 1)
        FROM found WHERE queue IS NOT NULL)
      SELECT ${databaseOrigin} AS origin, coalesce(string_agg(encode(queue, 'hex'), ' '), '') AS queues FROM found`,
    // The query does not see the deletion beside it.
    take: `WITH deleted AS (DELETE FROM ${name} WHERE token = ANY ($4)),
      oldest AS (SELECT token, seq, id, options, data FROM ${name}
        WHERE ${ofApp} AND queue = $3 AND token <> ALL ($4) ORDER BY seq LIMIT ${moveLimits.rowCount})
      SELECT token, encode(id, 'hex') AS id, encode(options, 'base64') AS options, encode(data, 'base64') AS data
      FROM (SELECT *, sum(octet_length(data)) OVER (ORDER BY seq) - octet_length(data) AS earlier_bytes FROM oldest) sized
      WHERE earlier_bytes < ${moveLimits.bytes} ORDER BY seq`,
    has: `SELECT token FROM ${name} WHERE ${ofApp} AND queue = $3 AND id = $4 LIMIT 1`,
    clear: `DELETE FROM ${name} WHERE ${ofApp} AND queue = $3`,
  }
}

/** Returns a statement that tells where it runs, and inserts the rows only in a transaction at `origin`. */
export function insertionOf(
  place: OutboxPlace,
  queue: string,
  rows: readonly OutboxRow[],
  origin: string,
): string {
  const values = rows.map(
    ({ token, id, options, data }, at) =>
      `(${at}, ${textLiteral(token)}, ${bytesLiteral(id)}, ${bytesLiteral(options)}, ${bytesLiteral(data)})`,
  )
  return `WITH here AS (SELECT ${whereItRuns} AS origin),
    added AS (INSERT INTO ${sqlNameOf(place)} (token, prefix, app, queue, id, options, data)
      SELECT token, ${textLiteral(place.prefix)}, ${bytesLiteral(place.appPath)}, ${bytesLiteral(queue)}, id, options, data
      FROM here, (VALUES ${values.join(', ')}) AS given (n, token, id, options, data)
      WHERE origin = ${textLiteral(origin)} ORDER BY n)
    SELECT '${answerMark}' || origin AS answer FROM here`
}

/** Returns a statement that fails unless it runs in a transaction at `origin`. Its error tells where it has run. */
export function assertionOf(origin: string): string {
  return `SELECT CAST(CASE WHEN origin = ${textLiteral(origin)} THEN '0' ELSE '${answerMark}' || origin END AS integer) AS answer
    FROM (SELECT ${whereItRuns} AS origin) AS here`
}

function bytesLiteral(value: string | Uint8Array): string {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value
  return `decode('${bytes.toBase64()}', 'base64')`
}

/** Only for ASCII. */
function textLiteral(text: string): string {
  return `encode(${bytesLiteral(text)}, 'escape')`
}
