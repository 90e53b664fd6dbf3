/** Runs a statement in the application's transaction, whichever library that belongs to, and reads the answer. */
import type { SqlTransaction } from '@conclave/recipes'
import { badSecretOption } from '@conclave/runtime'
import { answerMark } from './outbox-statements.ts'

/** Results nest no deeper than `{ rows: [{ answer }] }`, and errors no deeper than an ORM's, its adapter's and the driver's. */
const maxDepth = 3
const answerPattern = new RegExp(`${answerMark}([\\w-]+)`)

export type RunSql = (sql: string) => unknown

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
  /** Drizzle, whose `query` is no function */
  execute?: RunSql
}

interface PrismaStatement {
  returnsRow(columns: Readonly<Record<string, string>>): { build(): unknown }
}

/** Throws `BAD_OPTION` if `tx` cannot run SQL. Only the database can tell whether it is a transaction. */
export function runnerOf(tx: SqlTransaction): RunSql {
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
    'expected a transaction of pg, Kysely, Drizzle, Prisma or TypeORM, or a function that runs SQL in one, such as (sql) => client.query(sql)'
  throw badSecretOption('tx', tx, advice)
}

/** Returns the answer of a statement from a result of any shape; `undefined` if the result lacks the rows. */
export function answerIn(result: unknown, depth = 0): string | undefined {
  if (typeof result === 'string')
    return result.startsWith(answerMark) ? result.slice(answerMark.length) : undefined
  if (typeof result !== 'object' || result === null || depth === maxDepth) return undefined
  if (ArrayBuffer.isView(result)) return undefined
  return Iterator.from(Object.values(result))
    .map((part) => answerIn(part, depth + 1))
    .find((answer) => answer !== undefined)
}

/** Returns the answer that a failed statement has put into its error, if it has. */
export function answerInError(error: unknown): string | undefined {
  return answerPattern.exec(textOf(error))?.[1]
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
