/** Runs a statement in the application's transaction, whichever library that belongs to, and reads the answer. */
import { CoordinationError } from '@conclave/core'
import { isThenable, type SqlTransaction } from '@conclave/recipes'
import { badSecretOption } from '@conclave/runtime'

/** Begins the one value that a statement returns, so that it can be found in a result of any shape. */
export const answerPrefix = 'conclave@'
/** Results nest no deeper than `{ rows: [{ answer }] }`, and errors no deeper than an ORM's, its adapter's and the driver's. */
const maxDepth = 3
const answerPattern = new RegExp(`^${answerPrefix}([\\w-]+)$`)

/** Hands a statement to the driver before it returns, and resolves with the answer. Rejects with `BAD_OPTION` if there is none. */
export type Ask = (sql: string) => Promise<string>

type RunSql = (sql: string) => unknown

/** What the libraries have. Each is recognized by a method that those after it lack. */
interface Libraries {
  /** Prisma 7 */
  $queryRawUnsafe?: RunSql
  /** Kysely */
  executeQuery?: (query: object) => unknown
  /** Prisma 8, and as a function Knex */
  raw?: RunSql & { sql?: (strings: readonly string[]) => PrismaStatement }
  /** Postgres.js */
  unsafe?: RunSql
  /** pg, TypeORM and Prisma 8 */
  query?: (query: unknown) => unknown
  /** MikroORM, and Drizzle, whose `query` is no function */
  execute?: RunSql
}

interface PrismaStatement {
  returnsRow(columns: Readonly<Record<string, string>>): { build(): unknown }
}

/** Throws `BAD_OPTION` if `tx` cannot run SQL. Only the database can tell whether it is a transaction. */
export function askerOf(tx: SqlTransaction): Ask {
  const run = runnerOf(tx)
  return async (sql) => {
    const returned = run(sql)
    // Several libraries begin a query in `then`, which `await` would call only later.
    const result: unknown = await (isThenable(returned)
      ? new Promise((resolve, reject) => void returned.then(resolve, reject))
      : returned)
    const answer = answerIn(result)
    if (answer !== undefined) return answer
    const message =
      "option tx has returned no answer of the database, so nothing shows that the job would be stored: roll back, and pass a function that runs the statement and returns the driver's result with its rows, such as (sql) => client.query(sql)"
    throw new CoordinationError('BAD_OPTION', message)
  }
}

function runnerOf(tx: SqlTransaction): RunSql {
  const given = Object(tx) as Required<Libraries>
  const has = (method: keyof Libraries): boolean => typeof given[method] === 'function'
  if (typeof tx === 'function') {
    if (has('unsafe')) return (sql) => given.unsafe(sql)
    return has('raw') ? (sql) => given.raw(sql) : (sql) => tx(sql)
  }
  if (has('$queryRawUnsafe')) return (sql) => given.$queryRawUnsafe(sql)
  if (has('executeQuery')) return (sql) => given.executeQuery(kyselyQueryOf(sql))
  const tag = (given as Libraries).raw?.sql
  if (has('query') && typeof tag === 'function')
    return (sql) => given.query(tag([sql]).returnsRow({ answer: 'pg/text@1' }).build())
  if (has('query')) return (sql) => given.query(sql)
  if (has('execute')) return (sql) => given.execute(sql)
  const advice =
    'expected a transaction of pg, Kysely, Drizzle, Prisma, TypeORM, MikroORM, Knex or Postgres.js, or a function that runs SQL in one, such as (sql) => client.query(sql)'
  throw badSecretOption('tx', tx, advice)
}

/** Returns the answer of a statement from a result of any shape; `undefined` if the result lacks the rows. */
function answerIn(result: unknown, depth = 0): string | undefined {
  if (typeof result === 'string') return answerPattern.exec(result)?.[1]
  if (typeof result !== 'object' || result === null || depth === maxDepth) return undefined
  if (ArrayBuffer.isView(result)) return undefined
  return Iterator.from(Object.values(result))
    .map((part) => answerIn(part, depth + 1))
    .find((answer) => answer !== undefined)
}

/** Returns true if the error of a library has this SQLSTATE, as a code or in a message. */
export function hasSqlState(error: unknown, state: string): boolean {
  return new RegExp(`(^|[\\s\`])${state}($|[\\s\`])`).test(textOf(error))
}

function textOf(error: unknown, depth = 0): string {
  if (typeof error !== 'object' || error === null || depth > maxDepth) return ''
  const { code, sqlState, message, cause } = error as Readonly<Record<string, unknown>>
  const texts = [code, sqlState, message].filter((one) => typeof one === 'string')
  return [...texts, textOf(cause, depth + 1)].join(' ')
}

/** What `CompiledQuery.raw(sql)` of Kysely returns. */
function kyselyQueryOf(sql: string): object {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
  return { sql, query, parameters: [], queryId: { queryId: 'conclave' } }
}
