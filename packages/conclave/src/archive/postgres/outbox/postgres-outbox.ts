/** The outbox of an app's queues, in a table beside that of the objects. It has a connection of its own, while it is in use. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import {
  orAborted,
  type Insertion,
  type OutboxRow,
  type OutboxTable,
  type Survey,
} from '@conclave/recipes'
import { loadSdk } from '../../sdk/load-sdk.ts'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { createTable, refusePublished } from '../postgres-creation.ts'
import {
  codeOf,
  isMissingTable,
  isSerializationFailure,
  postgresFailure,
} from '../postgres-errors.ts'
import { PostgresHosts } from '../postgres-hosts.ts'
import { PostgresLane } from '../postgres-lane.ts'
import { PostgresPasswords } from '../postgres-passwords.ts'
import type { Driver, Row } from '../postgres-session.ts'
import { sqlName } from '../postgres-statements.ts'
import { insertRows } from './outbox-insertion.ts'
import {
  outboxPlaceOf,
  outboxStatementsFor,
  sqlNameOf,
  type OutboxPlace,
  type OutboxStatements,
} from './outbox-statements.ts'

const maxAttempts = 4

export class PostgresOutbox implements OutboxTable {
  readonly #place: OutboxPlace
  readonly #statements: OutboxStatements
  readonly #passwords: PostgresPasswords
  readonly #lane: PostgresLane

  constructor(objects: PostgresTable, appPath: string) {
    const driver = loadSdk('pg', 'the option tx') as Driver
    // A mover deletes, so a read-only host is of no use.
    const login = { ...objects.login, prefersWritable: true }
    this.#place = outboxPlaceOf(objects, appPath)
    this.#statements = outboxStatementsFor(this.#place)
    this.#passwords = new PostgresPasswords(login)
    const hosts = new PostgresHosts(login.servers)
    this.#lane = new PostgresLane({ driver, login, hosts, passwords: this.#passwords })
  }

  async survey(signal: AbortSignal): Promise<Survey> {
    const [{ origin = '', queues = '' } = {}] = await this.#run('survey', this.#keyOf(), signal)
    return { origin, queues: queues === '' ? [] : queues.split(' ').map(textOfHex) }
  }

  insert(insertion: Insertion, signal: AbortSignal): Promise<string> {
    const readOrigin = async (limit: AbortSignal): Promise<string> =>
      (await this.#run('origin', [], limit))[0]?.['origin'] ?? ''
    return insertRows(this.#place, insertion, readOrigin, signal)
  }

  async take(queue: string, moved: readonly string[], signal: AbortSignal): Promise<OutboxRow[]> {
    const rows = await this.#run('take', [...this.#keyOf(queue), moved], signal)
    return rows.map(({ token = '', id = '', options = '', data = '' }) => ({
      token,
      id: textOfHex(id),
      options: Buffer.from(options, 'base64'),
      data: Buffer.from(data, 'base64'),
    }))
  }

  async has(queue: string, id: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#run('has', this.#keyOf(queue, id), signal)).length > 0
  }

  async clear(queue: string, signal: AbortSignal): Promise<void> {
    await this.#run('clear', this.#keyOf(queue), signal)
  }

  close(): void {
    this.#lane.close()
    this.#passwords.close()
  }

  #keyOf(...names: readonly string[]): unknown[] {
    const { prefix, appPath } = this.#place
    return [prefix, ...[appPath, ...names].map((name) => Buffer.from(name))]
  }

  /** Rejects with the signal's reason, or with `STORAGE_FAILED`. */
  #run(name: keyof OutboxStatements, values: unknown[], signal: AbortSignal): Promise<Row[]> {
    return orAborted(this.#attempt(this.#statements[name], values, signal), signal).catch(
      (cause: unknown) => {
        signal.throwIfAborted()
        const { schema, table } = this.#place
        const message = `the outbox table ${schema}.${table} cannot be used: ${messageOf(cause)}`
        throw new CoordinationError('STORAGE_FAILED', message, { cause })
      },
    )
  }

  async #attempt(statement: string, values: unknown[], signal: AbortSignal): Promise<Row[]> {
    const creation = { place: this.#place, statement: this.#statements.createTable }
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#lane.query(statement, values, signal)
      } catch (error) {
        const isMissing = isMissingTable(error)
        if (attempt === maxAttempts || !(isMissing || isSerializationFailure(error)))
          throw this.#failureOf(error)
        if (!isMissing) continue
        await refusePublished(this.#lane, creation, signal)
        await createTable(this.#lane, creation, signal)
      }
    }
  }

  #failureOf(error: unknown): Error {
    const { login, schema } = this.#place
    const { severity } = Object(error) as { readonly severity?: string }
    if (codeOf(error) !== '42501' || severity === 'FATAL')
      return postgresFailure(error, this.#place, false)
    const role = sqlName(login.user)
    return new Error(
      `access is denied: let the table's owner run \`GRANT USAGE ON SCHEMA ${sqlName(schema)} TO ${role}; GRANT SELECT, DELETE ON ${sqlNameOf(this.#place)} TO ${role}\``,
    )
  }
}

function textOfHex(hex: string): string {
  return Buffer.from(hex, 'hex').toString()
}
