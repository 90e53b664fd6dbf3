/**
 * The SQL of an object store in PostgreSQL. In every statement on rows, `$1` is the prefix, and `$2` a key or a folder.
 *
 * A row records its *origin*: the run of the server, the database, and the file of the table. A restart, a failover, a restore
 * and a copy each change one of them. A version is the row's random id and the *current* origin, so none outlasts such an event.
 *
 * VACUUM FULL and CLUSTER change the file too, but lose no row. They keep a row's `xmin`, which a restore cannot. So the id of a
 * swapped row ends with the transaction that has written it, and a row that still has that `xmin` is not inherited.
 */
import type { PostgresTable } from '../url/postgres-options.ts'
import { deltaFrom } from './postgres-deltas.ts'

export type Statements = Readonly<
  Record<
    | 'createTable'
    | 'stopTruncation'
    | 'publications'
    | 'blockers'
    | 'endBackend'
    | 'get'
    | 'getVersioned'
    | 'getAll'
    | 'put'
    | 'putAll'
    | 'insert'
    | 'replace'
    | 'supplant'
    | 'checkRights'
    | 'list'
    | 'listFrom'
    | 'count'
    | 'folders'
    | 'delete'
    | 'deleteBelow',
    string
  > & { putFenced: NamedStatement }
>

/** A statement that every write waits for. Planning it takes as long as running it, so a session keeps its plan if it can. */
export interface NamedStatement {
  readonly name: string
  readonly text: string
}

export type Statement = string | NamedStatement

export const applicationName = 'conclave'

/** The run of the server, and the database. A copy from a template can take over the name of its database, but not the oid. */
export const databaseOrigin = `concat_ws('-',
    (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint,
    (SELECT oid FROM pg_database WHERE datname = current_database()))`

/**
 * The options of each of Conclave's tables. Vacuum would otherwise take an exclusive lock to cut empty pages off. A standby
 * replays that lock: beside a dump, it applies nothing for 30 s, and then cancels the dump.
 */
export const withoutTruncation = '(vacuum_truncate = false, toast.vacuum_truncate = false)'

const columns =
  'prefix text COLLATE "C", key text COLLATE "C", id text NOT NULL, origin text NOT NULL, bytes bytea NOT NULL, PRIMARY KEY (prefix, key)'
const atKey = 'prefix = $1 AND key = $2'
/** Keys are ASCII. Unlike LIKE, a range uses the index for any parameter. */
const beforeEnd = 'key < $2 || chr(127)'
const inFolder = `prefix = $1 AND key >= $2 AND ${beforeEnd}`
/** Makes this commit wait for the disk, even if the role or the database has turned that off. */
export const flush = `CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END`
/** Only a warning tells that the wait for a standby was cancelled. */
export const showWarnings = `set_config('client_min_messages', 'warning', true) AS level`

/** The lock makes a swap of the head wait for this commit. A repeated run has the same bytes. */
function putFencedIn(table: string, version: string): NamedStatement {
  const text = `INSERT INTO ${table} (prefix, key, id, origin, bytes)
    SELECT prefix, $2, $3, origin, $4 FROM ${table} WHERE prefix = $1 AND key = 'head' AND ${version} = $5 FOR SHARE
    ON CONFLICT (prefix, key) DO UPDATE SET id = $3 RETURNING ${flush}, ${showWarnings}`
  return { name: 'conclave_append', text }
}

export function statementsFor(place: PostgresTable): Statements {
  const [name, { schema }] = [sqlNameOf(place), place]
  const origin = `concat_ws('-', ${databaseOrigin}, pg_relation_filenode('${name}'))`
  const version = `id || '@' || ${origin}`
  const isRewritten = `starts_with(origin, ${databaseOrigin} || '-') AND split_part(id, '.', 2) = xmin::text`
  const inherited = `origin <> ${origin} AND NOT (${isRewritten}) AS inherited`
  const swappedId = `$3::text || '.' || txid_current() % 4294967296`
  const insert = (id: string): string =>
    `INSERT INTO ${name} (prefix, key, id, origin, bytes) VALUES ($1, $2, ${id}, ${origin}, $4)
    ON CONFLICT (prefix, key) DO`
  // A write names `origin` only once: each use is planned anew.
  const written = `RETURNING id || '@' || origin AS version, ${flush}, ${showWarnings}`
  const replace = `UPDATE ${name} SET id = ${swappedId}, origin = split_part($5, '@', 2), bytes = $4
      WHERE ${atKey} AND ${version} = $5 ${written}`
  const mayCreate = `current_setting('transaction_read_only') = 'off' AND coalesce(
    has_schema_privilege(to_regnamespace('"${schema}"'), 'CREATE'), has_database_privilege(current_database(), 'CREATE'))`
  return {
    // IF NOT EXISTS would need the right to create schemas. Large objects are compressed already.
    createTable: `DO $$ BEGIN
      IF to_regnamespace('${sqlName(schema)}') IS NULL THEN CREATE SCHEMA ${sqlName(schema)}; END IF;
      CREATE TABLE ${name} (${columns}) WITH ${withoutTruncation};
      ALTER TABLE ${name} ALTER bytes SET STORAGE EXTERNAL;
    END $$`,
    stopTruncation: stopTruncation(place),
    // Those that would include the table, if this session can create it. From version 15, one can also have all tables of a schema.
    publications: `SELECT pubname FROM pg_publication p WHERE ${mayCreate} AND (puballtables OR EXISTS (
      SELECT FROM pg_depend d JOIN pg_depend n USING (classid, objid)
      WHERE classid = to_regclass('pg_catalog.pg_publication_namespace')
        AND d.refclassid = 'pg_publication'::regclass AND d.refobjid = p.oid
        AND n.refclassid = 'pg_namespace'::regclass AND n.refobjid = to_regnamespace('"${schema}"')))
      ORDER BY pubname`,
    ...onBackends(name),
    get: `SELECT encode(bytes, 'base64') AS bytes FROM ${name} WHERE ${atKey}`,
    getVersioned: `SELECT ${deltaFrom('$3::bytea')} AS delta, ${version} AS version, ${inherited} FROM ${name} WHERE ${atKey}`,
    getAll: `SELECT key, encode(bytes, 'base64') AS bytes FROM ${name} WHERE prefix = $1 AND key = ANY ($2)`,
    put: `${insert('$3')} UPDATE SET id = $3, origin = excluded.origin, bytes = $4 ${written}`,
    putAll: `INSERT INTO ${name} (prefix, key, id, origin, bytes)
      SELECT $1::text, key, $3::text, ${origin}, bytes FROM unnest($2::text[], $4::bytea[]) AS given (key, bytes)
      ON CONFLICT (prefix, key) DO UPDATE SET id = $3, origin = excluded.origin, bytes = excluded.bytes ${written}`,
    putFenced: putFencedIn(name, version),
    insert: `${insert(swappedId)} NOTHING ${written}`,
    replace,
    // Every part sees the rows from before the statement. A new prefix does not copy a large value.
    supplant: `WITH replaced AS (${replace}),
      kept AS (INSERT INTO ${name} (prefix, key, id, origin, bytes)
        SELECT $6::text, key, id, origin, bytes FROM ${name} WHERE ${atKey} AND EXISTS (SELECT FROM replaced)),
      moved AS (UPDATE ${name} SET prefix = $6
        WHERE prefix = $1 AND key <> $2 AND origin <> ${origin} AND EXISTS (SELECT FROM replaced))
      SELECT * FROM replaced`,
    // Needs the rights of `put`, but has no row, and so writes no WAL.
    checkRights: `INSERT INTO ${name} (prefix, key, id, origin, bytes) SELECT $1::text, '', '', '', '' WHERE false
      ON CONFLICT (prefix, key) DO UPDATE SET id = '', origin = '', bytes = ''`,
    list: `SELECT key, octet_length(bytes) AS size, ${inherited} FROM ${name} WHERE ${inFolder} ORDER BY key LIMIT $3`,
    listFrom: `SELECT key, octet_length(bytes) AS size FROM ${name} WHERE prefix = $1 AND key >= $3 AND ${beforeEnd}`,
    count: `SELECT count(*) FROM ${name} WHERE prefix = $1 AND key >= $2 AND key < $3`,
    // Reads one key of each folder, and skips the rest: '0' is the character after '/'.
    folders: `WITH RECURSIVE found (rest) AS (
        SELECT substr(min(key), length($2) + 1) FROM ${name} WHERE ${inFolder}
        UNION ALL
        SELECT (SELECT substr(min(key), length($2) + 1) FROM ${name} WHERE prefix = $1 AND ${beforeEnd}
          AND key >= $2 || CASE WHEN rest LIKE '%/%' THEN split_part(rest, '/', 1) || '0' ELSE rest || chr(1) END)
        FROM found WHERE rest IS NOT NULL)
      SELECT split_part(rest, '/', 1) AS name FROM found WHERE rest LIKE '%/%'`,
    delete: `DELETE FROM ${name} WHERE ${atKey}`,
    deleteBelow: `DELETE FROM ${name} WHERE ${inFolder}`,
  }
}

function onBackends(name: string): Pick<Statements, 'blockers' | 'endBackend'> {
  return {
    // The backends for which statements of Conclave wait. One that waits itself, for a lock or a standby, is not the cause.
    blockers: `SELECT pid, usename, application_name, extract(epoch FROM xact_start) AS began,
        extract(epoch FROM now() - xact_start) * 1000 AS age_ms
      FROM pg_stat_activity
      WHERE pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity JOIN pg_locks USING (pid)
          WHERE application_name = '${applicationName}' AND datname = current_database() AND relation = to_regclass('${name}'))
        AND cardinality(pg_blocking_pids(pid)) = 0 AND wait_event IS DISTINCT FROM 'SyncRep'
      ORDER BY pid`,
    // A pooler may have given the backend to another client since.
    endBackend: `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE pid = $1 AND extract(epoch FROM xact_start)::text = $2`,
  }
}

/**
 * Returns a statement that gives the options `withoutTruncation` to a table of an earlier release, or of its dump. The lock for that
 * delays no reader and no writer. It does nothing if the role does not own the table, or while a vacuum runs.
 */
export function stopTruncation(place: PostgresTable): string {
  const name = sqlNameOf(place)
  return `DO $$ BEGIN
    IF EXISTS (SELECT FROM pg_class WHERE oid = to_regclass('${name}') AND pg_has_role(relowner, 'USAGE')
      AND NOT coalesce(reloptions, '{}') @> '{vacuum_truncate=false}') THEN
      PERFORM set_config('lock_timeout', '50ms', true);
      ALTER TABLE ${name} SET ${withoutTruncation};
    END IF;
  EXCEPTION WHEN OTHERS THEN NULL;
  END $$`
}

export function sqlNameOf({ schema, table }: PostgresTable): string {
  return `${sqlName(schema)}.${sqlName(table)}`
}

/** Quotes the name of a role, a database, a schema or a table, for a statement that we run or suggest. */
export function sqlName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
