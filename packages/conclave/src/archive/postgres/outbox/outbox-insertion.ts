/**
 * Inserts rows through the application's transaction, and makes sure that this is one, on the ensemble's database. Elsewhere,
 * even in a copy that has the table, nobody would move the rows.
 *
 * The statement inserts only at the expected origin, and answers with the actual one. A restart of the server changes that too. So
 * after another answer, Conclave's own connection tells the current origin, and the statement is sent again. The transaction survives.
 */
import { CoordinationError } from '@conclave/core'
import type { Insertion, OutboxRow } from '@conclave/recipes'
import { sqlName } from '../postgres-statements.ts'
import {
  assertionOf,
  autocommit,
  insertionOf,
  sqlNameOf,
  type OutboxPlace,
} from './outbox-statements.ts'
import { answerIn, answerInError, hasSqlState, runnerOf, type RunSql } from './sql-transaction.ts'

/** A statement has at most this much of rows beyond its first. */
const statementBytes = 1024 * 1024
/** How long an add without an answer waits for the current origin. Its own transaction may hold the last connection of a pooler. */
const optionalReadMs = 500

/** Reads the origin on Conclave's own connection. */
export type ReadOrigin = (signal: AbortSignal) => Promise<string>

/** Implements `OutboxTable.insert`. */
export async function insertRows(
  place: OutboxPlace,
  { tx, queue, rows, origin: known }: Insertion,
  readOrigin: ReadOrigin,
  signal: AbortSignal,
): Promise<string> {
  const run = runnerOf(tx)
  const ask = (sql: string): Promise<string | undefined> => answerTo(sql, run, place, signal)
  let origin = known
  for (const part of partsOf(rows)) {
    let answer = await ask(insertionOf(place, queue, part, origin))
    if (answer === origin) continue
    if (answer === autocommit) throw refusalOf(answer)
    const current = await (answer === undefined
      ? readOrigin(AbortSignal.timeout(optionalReadMs)).catch(() => origin)
      : readOrigin(signal))
    if (current !== origin) {
      origin = current
      answer = await ask(insertionOf(place, queue, part, origin))
    }
    // A function may drop its result. Then only an error can answer.
    answer ??= (await ask(assertionOf(origin))) ?? origin
    if (answer !== origin) throw refusalOf(answer)
  }
  return origin
}

async function answerTo(
  sql: string,
  run: RunSql,
  place: OutboxPlace,
  signal: AbortSignal,
): Promise<string | undefined> {
  // By now, the connection may serve another transaction.
  signal.throwIfAborted()
  try {
    return answerIn(await run(sql))
  } catch (cause) {
    const answer = answerInError(cause)
    if (answer !== undefined) throw refusalOf(answer)
    const advice = adviceOn(cause, place)
    if (advice === undefined) throw cause
    throw new CoordinationError('BAD_OPTION', `option tx ${advice}`, { cause })
  }
}

function refusalOf(answer: string): CoordinationError {
  const message =
    answer === autocommit
      ? 'option tx is not in a transaction, so the job would not commit with your changes: pass the transaction and not its pool, and await the call between BEGIN and COMMIT. To add a job at once, leave tx out'
      : 'option tx is a transaction on another database than ENSEMBLE, where nobody would find the job: use the same database for both'
  return new CoordinationError('BAD_OPTION', message)
}

function adviceOn(error: unknown, place: OutboxPlace): string | undefined {
  const name = `${place.schema}.${place.table}`
  if (hasSqlState(error, '42P01') || hasSqlState(error, '3F000'))
    return `is on a database without the table ${name}: use the database of ENSEMBLE. If the table was just dropped there, repeat the transaction`
  if (hasSqlState(error, '42501'))
    return `has a role that may not insert into ${name}: let the table's owner run \`GRANT USAGE ON SCHEMA ${sqlName(place.schema)} TO role; GRANT INSERT ON ${sqlNameOf(place)} TO role\``
  return undefined
}

function* partsOf(rows: readonly OutboxRow[]): Generator<readonly OutboxRow[]> {
  let [from, bytes] = [0, 0]
  for (const [at, { options, data }] of rows.entries()) {
    bytes += options.length + data.length
    if (bytes < statementBytes && at < rows.length - 1) continue
    yield rows.slice(from, at + 1)
    ;[from, bytes] = [at + 1, 0]
  }
}
