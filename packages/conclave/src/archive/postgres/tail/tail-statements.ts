/**
 * The SQL of the queues' tails. In every statement, `$1` is the *scope*: 16 hex digits that stand for one tail of one service.
 *
 *     tail         a row for each job batch
 *     tail_marks   the hashes of the ids and the keys in each row
 *     tail_heads   the last change that each tail's rows have
 *
 * A backlog grows faster than the planner's statistics. So each index begins with a column of its own, which begins with the scope,
 * and no statement has a choice between two indexes.
 */
import type { PostgresTable } from '../../url/postgres-options.ts'
import { flush, showWarnings, sqlNameOf, withoutTruncation } from '../postgres-statements.ts'

/** The names of the other two tables end with these. */
export const companions = ['_heads', '_marks'] as const
/** One change adds fewer rows than this. */
const rowsPerChange = 65_536
/** One statement puts at most so many rows into their lines. */
const maxLinedUp = 2_000

/** All characters of names, lines and groups sort before `~`. */
function inScope(column: string, prefix = '$1'): string {
  return `${column} >= ${prefix} AND ${column} < ${prefix} || '~'`
}

/** Returns the number of a row's jobs that are delayed at a time. */
function delayedAt(nowMs: string): string {
  return `CASE cardinality(dues) WHEN 0 THEN 0 ELSE (SELECT count(*) FROM unnest(dues) AS ms WHERE ms > ${nowMs}) END`
}

const nameColumn = 'substr(key, 17) AS name'
const summary = `${nameColumn}, seq, substr(line, 17) AS line, job_count, bytes, array_to_string(key_marks, ' ') AS key_marks`
const givenRow = `name text, line text, group_hex text, created_ms bigint, due_ms bigint, dues bigint[], job_count int,
  bytes int, group_bytes int, id_marks bigint[], key_marks bigint[], jobs_at int, jobs_length int`

export class TailStatements {
  readonly place: PostgresTable
  readonly #rows: string
  readonly #heads: string
  readonly #marks: string

  constructor(place: PostgresTable) {
    const [heads = '', marks = ''] = companions.map((end) =>
      sqlNameOf({ ...place, table: place.table + end }),
    )
    this.place = place
    this.#rows = sqlNameOf(place)
    this.#heads = heads
    this.#marks = marks
  }

  /** `delayed_in` is the scope while a row stands in no line. Sealed values do not compress. */
  get definition(): string {
    const rows = this.#rows
    return `CREATE TABLE ${rows} (key text COLLATE "C" PRIMARY KEY, seq bigint NOT NULL, line text COLLATE "C" NOT NULL,
        group_key text COLLATE "C", delayed_in text COLLATE "C", created_ms bigint NOT NULL, due_ms bigint NOT NULL,
        dues bigint[] NOT NULL, job_count int NOT NULL, bytes int NOT NULL, group_bytes int NOT NULL,
        id_marks bigint[] NOT NULL, key_marks bigint[] NOT NULL, jobs bytea NOT NULL, data bytea NOT NULL) WITH ${withoutTruncation};
      ALTER TABLE ${rows} ALTER jobs SET STORAGE EXTERNAL, ALTER data SET STORAGE EXTERNAL;
      CREATE INDEX ON ${rows} (line, due_ms, seq) WHERE delayed_in IS NULL;
      CREATE INDEX ON ${rows} (delayed_in, due_ms) WHERE delayed_in IS NOT NULL;
      CREATE INDEX ON ${rows} (group_key) WHERE group_key IS NOT NULL;
      CREATE TABLE ${this.#marks} (mark bigint, seq bigint, key text COLLATE "C", PRIMARY KEY (mark, seq, key)) WITH ${withoutTruncation};
      CREATE TABLE ${this.#heads} (scope text COLLATE "C" PRIMARY KEY, prefix text COLLATE "C" NOT NULL, path bytea NOT NULL,
        number bigint NOT NULL, token text NOT NULL) WITH ${withoutTruncation}`
  }

  /** Row-level security raises no error, and would make rows look lost. */
  get head(): string {
    const secured = [this.#rows, this.#heads, this.#marks].map(
      (name) => `row_security_active('${name}'::regclass)`,
    )
    return `SELECT number, token, ${secured.join(' OR ')} AS is_secured FROM (SELECT) AS one LEFT JOIN ${this.#heads} ON scope = $1`
  }

  get withoutSecurity(): string {
    return [this.#rows, this.#heads, this.#marks]
      .map((name) => `ALTER TABLE ${name} DISABLE ROW LEVEL SECURITY`)
      .join('; ')
  }

  get create(): string {
    return `INSERT INTO ${this.#heads} (scope, prefix, path, number, token) VALUES ($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING`
  }

  /**
   * `$2` and `$3` are the head before, `$4` and `$5` the head after, and `$6` to `$8` the added, the changed and the deleted rows.
   * `$9` has all their sealed values, which would take several copies as text.
   * The lock of the head orders concurrent attempts, of which only the first finds it unchanged.
   */
  get apply(): string {
    const [rows, marks] = [this.#rows, this.#marks]
    const mayApply = 'EXISTS (SELECT FROM head)'
    return `WITH head AS (UPDATE ${this.#heads} SET number = $4, token = $5 WHERE scope = $1 AND number = $2 AND token = $3
        RETURNING ${flush}, ${showWarnings}),
      added AS (INSERT INTO ${rows}
        SELECT $1 || name, $4::bigint * ${rowsPerChange} + n, $1 || line, $1 || group_hex || '-' || name,
          CASE WHEN due_ms > created_ms THEN $1 END, created_ms, due_ms, dues, job_count, bytes, group_bytes, id_marks, key_marks,
          substr($9::bytea, jobs_at, jobs_length), substr($9::bytea, jobs_at + jobs_length, data_length)
        FROM json_to_recordset($6) AS given (${givenRow}, n int, data_length int) WHERE ${mayApply}
        ON CONFLICT DO NOTHING RETURNING key, seq, id_marks || key_marks AS marks),
      marked AS (INSERT INTO ${marks} SELECT mark, seq, key FROM added, unnest(marks) AS mark ON CONFLICT DO NOTHING),
      changes AS (SELECT given.*, old.* FROM json_to_recordset($7) AS given (${givenRow}),
        LATERAL (SELECT key, seq, id_marks || key_marks AS marks FROM ${rows} WHERE key = $1 || name OFFSET 0) AS old WHERE ${mayApply}),
      changed AS (UPDATE ${rows} AS old SET due_ms = changes.due_ms, dues = changes.dues, job_count = changes.job_count,
          bytes = changes.bytes, group_bytes = changes.group_bytes, id_marks = changes.id_marks, key_marks = changes.key_marks,
          jobs = substr($9::bytea, jobs_at, jobs_length)
        FROM changes WHERE old.key = changes.key AND old.key = ANY (ARRAY(SELECT key FROM changes))),
      deleted AS (DELETE FROM ${rows} WHERE key = ANY ($8) AND ${mayApply} RETURNING key, seq, id_marks || key_marks AS marks),
      unmarked AS (SELECT mark, seq, key FROM deleted, unnest(marks) AS mark
        UNION ALL SELECT mark, seq, key FROM changes, unnest(marks) AS mark WHERE mark <> ALL (id_marks || key_marks))
      ${this.#deleteUnmarked}`
  }

  get drop(): string {
    return `WITH head AS (DELETE FROM ${this.#heads} WHERE scope = $1),
      deleted AS (DELETE FROM ${this.#rows} WHERE ${inScope('key')} RETURNING key, seq, id_marks || key_marks AS marks),
      unmarked AS (SELECT mark, seq, key FROM deleted, unnest(marks) AS mark)
      ${this.#deleteUnmarked}`
  }

  /** A join could scan the whole table. */
  get #deleteUnmarked(): string {
    const marks = this.#marks
    return `DELETE FROM ${marks} WHERE ctid = ANY (ARRAY(SELECT (SELECT ctid FROM ${marks}
      WHERE mark = unmarked.mark AND seq = unmarked.seq AND key = unmarked.key) FROM unmarked))`
  }

  /** `$2` has keys, `$3` marks of ids, and `$4` asks for the data. It returns at least one row, which has the head. */
  get find(): string {
    return `SELECT number, token, ${nameColumn}, encode(jobs, 'base64') AS jobs, CASE WHEN $4 THEN encode(data, 'base64') END AS data
      FROM ${this.#heads} LEFT JOIN (SELECT found.* FROM (
          SELECT unnest($2::text[]) COLLATE "C" AS key
          UNION SELECT marked.key FROM unnest($3::bigint[]) AS wanted,
            LATERAL (SELECT key FROM ${this.#marks} WHERE mark = wanted AND starts_with(key, $1) OFFSET 0) AS marked) AS keys,
        LATERAL (SELECT key, jobs, data FROM ${this.#rows} WHERE key = keys.key OFFSET 0) AS found) AS found ON true
      WHERE scope = $1`
  }

  /** `$1` begins the keys of the scope or the group, `$2` and `$3` are bounds of the rest, `$4` is a state, and `$5` the time. */
  page(isOfGroup: boolean, order: 'oldest' | 'newest'): string {
    const column = isOfGroup ? 'group_key' : 'key'
    const delayed = delayedAt('$5::bigint')
    return `SELECT ${nameColumn}, encode(jobs, 'base64') AS jobs FROM ${this.#rows}
      WHERE ${column} >= $1::text || $2::text AND ${column} < $1::text || $3::text
        AND CASE $4::text WHEN 'waiting' THEN ${delayed} < job_count WHEN 'delayed' THEN ${delayed} > 0 ELSE true END
      ORDER BY ${column} ${order === 'newest' ? 'DESC' : ''} LIMIT $6`
  }

  /** `$2` begins the keys of the scope or the group, `$3` is the time, and `$4` has keys that do not count. The total comes first. */
  count(isOfGroup: boolean): string {
    const sums = `sum(waiting) AS waiting, sum(delayed) AS delayed, min(oldest_ms) AS oldest_ms, sum(bytes) AS bytes, sum(group_bytes) AS group_bytes`
    return `WITH groups AS (SELECT group_hex, ${sums} FROM (
        SELECT substr(split_part(group_key, '-', 1), 17) AS group_hex, job_count - delayed AS waiting, delayed, bytes, group_bytes,
          CASE WHEN job_count > cardinality(dues) THEN created_ms WHEN due_ms <= $3 THEN due_ms END AS oldest_ms
        FROM (SELECT group_key, job_count, bytes, group_bytes, dues, created_ms, due_ms, ${delayedAt('$3::bigint')} AS delayed
          FROM ${this.#rows} WHERE ${inScope(isOfGroup ? 'group_key' : 'key', '$2::text')} AND key <> ALL ($4) OFFSET 0) AS found
        ) AS counted GROUP BY group_hex)
      SELECT * FROM (SELECT NULL AS group_hex, ${sums}, count(group_hex) FILTER (WHERE waiting > 0) AS waiting_groups FROM groups) AS total
        LEFT JOIN (SELECT number, token FROM ${this.#heads} WHERE scope = $1) AS head ON true
      UNION ALL (SELECT *, NULL, NULL, NULL FROM groups WHERE group_hex IS NOT NULL ORDER BY waiting DESC, delayed DESC LIMIT $5)`
  }

  /** `$1` has the beginnings of the groups' keys. */
  get measure(): string {
    return `SELECT (SELECT sum(group_bytes) FROM (SELECT group_bytes FROM ${this.#rows}
        WHERE ${inScope('group_key', 'prefix')} ORDER BY group_key LIMIT $2) AS first) AS bytes
      FROM unnest($1::text[]) WITH ORDINALITY AS given (prefix, n) ORDER BY n`
  }

  /** It skips locked rows, so that it cannot deadlock with `apply`. */
  get lineUp(): string {
    const rows = this.#rows
    return `WITH lined AS (UPDATE ${rows} SET delayed_in = NULL WHERE key = ANY (ARRAY(
        SELECT key FROM ${rows} WHERE delayed_in = $1 AND due_ms <= $2 ORDER BY due_ms LIMIT ${maxLinedUp} FOR UPDATE SKIP LOCKED)))
      SELECT (SELECT due_ms FROM ${rows} WHERE delayed_in = $1 ORDER BY due_ms LIMIT 1) AS due_ms`
  }

  /** Reads one row of each line. */
  get lines(): string {
    const next = (after: string): string =>
      `(SELECT line FROM ${this.#rows} WHERE line > ${after} AND line < $1 || '~' AND delayed_in IS NULL ORDER BY line LIMIT 1)`
    return `WITH RECURSIVE found (line) AS (
        SELECT ${next('$1::text || $2::text')} UNION ALL SELECT ${next('found.line')} FROM found WHERE line IS NOT NULL)
      SELECT substr(line, 17) AS line FROM found WHERE line IS NOT NULL LIMIT $3`
  }

  get firstRows(): string {
    return `SELECT first.* FROM unnest($2::text[]) WITH ORDINALITY AS given (wanted, n),
        LATERAL (SELECT ${summary}, due_ms FROM ${this.#rows} WHERE line = $1 || wanted AND delayed_in IS NULL ORDER BY due_ms, seq LIMIT $3) AS first
      ORDER BY n, due_ms, seq`
  }

  get firstOfKeys(): string {
    return `SELECT wanted AS mark, found.* FROM unnest($2::bigint[]) AS wanted,
      LATERAL (SELECT key FROM ${this.#marks} WHERE mark = wanted AND starts_with(key, $1) AND key <> ALL ($3) ORDER BY seq LIMIT 1) AS first,
      LATERAL (SELECT ${summary} FROM ${this.#rows} WHERE key = first.key OFFSET 0) AS found`
  }
}
