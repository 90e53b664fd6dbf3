/**
 * Inserts rows through the application's transaction, in two statements.
 *
 * The first sets a *mark*: a setting that ends with the transaction, and that `ROLLBACK TO` undoes too. The second inserts only under
 * that mark. So it inserts nothing through a pool, or into a later transaction of the same connection, and nothing fails on the server.
 *
 * Neither has parameters, because drivers write those differently. Every value is hex or base64, so no text of the application becomes SQL.
 */
import { CoordinationError } from '@conclave/core'
import type { MarkedTransaction, OutboxRow, SqlTransaction } from '@conclave/recipes'
import { databaseOrigin, sqlName, sqlNameOf } from '../postgres-statements.ts'
import type { OutboxPlace } from '../postgres-outbox-table.ts'
import { answerPrefix, askerOf, hasSqlState, type Ask } from './sql-transaction.ts'

/** A statement has at most this much of rows beyond its first. */
const statementBytes = 1024 * 1024
/** Without it, Pgpool-II may send a SELECT to a standby. */
const onPrimary = '/*NO LOAD BALANCE*/'

/** Implements `OutboxDatabase.mark`. */
export async function markTransaction(
  place: OutboxPlace,
  tx: SqlTransaction,
  token: string,
): Promise<MarkedTransaction> {
  const [ask, mark] = [askerOf(tx), new Mark(token)]
  const origin = await ask(
    `${onPrimary} SELECT '${answerPrefix}' || ${databaseOrigin} AS answer WHERE ${mark.setting} IS NOT NULL`,
  )
  return {
    origin,
    async insert(queue, rows, signal) {
      const parts = partsOf(rows).toArray()
      for (const part of parts) {
        signal.throwIfAborted()
        const sql = insertionOf(place, queue, part, mark, part === parts.at(-1))
        await insertPart(ask, sql, part.length, place)
      }
    },
  }
}

/**
 * A connection keeps the name of each setting for good, so the marks share 256 of them. Each lists the tokens of the calls that are
 * between their statements.
 */
class Mark {
  readonly #token: string
  readonly #name: string

  constructor(token: string) {
    this.#token = `'${token} '`
    this.#name = `'conclave.marks_${token.slice(0, 2)}'`
  }

  get setting(): string {
    return `set_config(${this.#name}, concat(${this.#tokens}, ${this.#token}), true)`
  }

  get isSet(): string {
    return `strpos(${this.#tokens}, ${this.#token}) > 0`
  }

  get removal(): string {
    return `set_config(${this.#name}, replace(${this.#tokens}, ${this.#token}, ''), true)`
  }

  get #tokens(): string {
    return `current_setting(${this.#name}, true)`
  }
}

/** Returns a statement that answers with the number of rows that it has inserted, or with `unmarked`. */
function insertionOf(
  place: OutboxPlace,
  queue: string,
  rows: readonly OutboxRow[],
  mark: Mark,
  isLast: boolean,
): string {
  const values = rows.map(
    ({ token, id, options, data }, at) =>
      `(${at}, ${textLiteral(token)}, ${bytesLiteral(id)}, ${bytesLiteral(options)}, ${bytesLiteral(data)})`,
  )
  const found = isLast ? `${mark.removal} IS NOT NULL` : 'true'
  // A WITH query that is used twice runs only once. `RETURNING 1` needs no right to read the table.
  return `${onPrimary} WITH mark AS (SELECT CASE WHEN ${mark.isSet} THEN ${found} END AS found),
    added AS (INSERT INTO ${sqlNameOf(place)} (token, prefix, app, queue, id, options, data)
      SELECT token, ${textLiteral(place.prefix)}, ${bytesLiteral(place.appPath)}, ${bytesLiteral(queue)}, id, options, data
      FROM mark, (VALUES ${values.join(', ')}) AS given (n, token, id, options, data) WHERE found ORDER BY n RETURNING 1)
    SELECT '${answerPrefix}' || CASE WHEN found THEN (SELECT count(*) FROM added)::text ELSE 'unmarked' END AS answer FROM mark`
}

async function insertPart(ask: Ask, sql: string, count: number, place: OutboxPlace): Promise<void> {
  const refusal = (advice: string, details?: ErrorOptions): CoordinationError =>
    new CoordinationError('BAD_OPTION', `option tx ${advice}`, details)
  const answer = await ask(sql).catch((cause: unknown) => {
    const advice = adviceOn(cause, place)
    throw advice === undefined ? cause : refusal(advice, { cause })
  })
  if (answer === 'unmarked')
    throw refusal(
      'is not in a transaction, or that has ended during the call, so the job would not commit with your changes: pass the transaction and not its pool, and await the call between BEGIN and COMMIT. To add a job at once, leave tx out',
    )
  if (answer !== String(count))
    throw refusal(
      `has inserted ${answer} of ${count} rows: roll back, and remove the trigger of ${place.schema}.${place.table} that drops rows`,
    )
}

function adviceOn(error: unknown, place: OutboxPlace): string | undefined {
  const name = `${place.schema}.${place.table}`
  if (hasSqlState(error, '42P01') || hasSqlState(error, '3F000'))
    return `has found no table ${name}, which was just dropped: repeat the transaction, because Conclave creates it again`
  if (hasSqlState(error, '42501'))
    return `has a role that may not insert into ${name}: let the table's owner run \`GRANT USAGE ON SCHEMA ${sqlName(place.schema)} TO role; GRANT INSERT ON ${sqlNameOf(place)} TO role\`, and turn off row-level security on it`
  return undefined
}

function* partsOf(rows: readonly OutboxRow[]): Generator<readonly OutboxRow[], undefined> {
  let [from, bytes] = [0, 0]
  for (const [at, { options, data }] of rows.entries()) {
    bytes += options.length + data.length
    if (bytes < statementBytes && at < rows.length - 1) continue
    yield rows.slice(from, at + 1)
    ;[from, bytes] = [at + 1, 0]
  }
}

function bytesLiteral(value: string | Uint8Array): string {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value
  return `decode('${bytes.toBase64()}', 'base64')`
}

/** Only for ASCII. */
function textLiteral(text: string): string {
  return `encode(${bytesLiteral(text)}, 'escape')`
}
