/** The outbox of an app's queues, in a table beside that of the objects. It has a connection of its own, while it is in use. */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import {
  orAborted,
  type ForeignRow,
  type Labels,
  type OutboxRow,
  type OutboxTable,
  type Survey,
} from '@conclave/recipes'
import { machineClock } from '@conclave/runtime'
import { loadSdk } from '../../sdk/load-sdk.ts'
import { createTable, queryOrCreate, refusePublished } from '../postgres-creation.ts'
import { codeOf, postgresFailure } from '../postgres-errors.ts'
import { PostgresHosts } from '../postgres-hosts.ts'
import { PostgresLane } from '../postgres-lane.ts'
import { PostgresPasswords } from '../postgres-passwords.ts'
import type { Driver, Row } from '../postgres-session.ts'
import { sqlName, sqlNameOf } from '../postgres-statements.ts'
import { outboxCreationOf, type OutboxPlace } from '../postgres-outbox-table.ts'
import { LowWaterMarks, type Reading, type SurveyPlan } from './low-water-marks.ts'
import { outboxStatementsFor, type OutboxStatements } from './outbox-statements.ts'
import { upgradeTable } from './outbox-upgrade.ts'

/** UTF-8 never has this byte. */
const afterAllNames = Buffer.of(0xff)

export class PostgresOutbox implements OutboxTable {
  readonly #place: OutboxPlace
  readonly #statements: OutboxStatements
  readonly #passwords: PostgresPasswords
  readonly #lane: PostgresLane
  readonly #marks = new LowWaterMarks()

  constructor(place: OutboxPlace) {
    const driver = loadSdk('pg', 'the option tx') as Driver
    // A mover deletes, so a read-only host is of no use.
    const login = { ...place.login, prefersWritable: true }
    this.#place = place
    this.#statements = outboxStatementsFor(place)
    this.#passwords = new PostgresPasswords(login)
    const hosts = new PostgresHosts(login.servers)
    this.#lane = new PostgresLane({ driver, login, hosts, passwords: this.#passwords })
  }

  async survey(labels: Labels, signal: AbortSignal): Promise<Survey> {
    const marks = this.#marks
    for (;;) {
      const plan = marks.plan(machineClock.nowMs())
      const { reading, ...survey } = await this.#read(labels, plan, signal)
      if (!marks.note(plan, reading)) continue
      await marks.maybeSettle(reading, machineClock.nowMs(), () => this.#findWriters(signal))
      return survey
    }
  }

  async take(
    labels: Labels,
    queue: string,
    moved: readonly string[],
    signal: AbortSignal,
  ): Promise<OutboxRow[]> {
    const name = Buffer.from(queue)
    const mark = [this.#marks.identity, this.#marks.of(name.toHex())]
    const values = [...this.#keyOf(labels), name, moved, ...mark]
    const rows = await this.#run(this.#statements.take, values, signal)
    return rows.map(({ token = '', id = '', options = '', data = '' }) => ({
      token,
      id: textOfHex(id),
      options: Buffer.from(options, 'base64'),
      data: Buffer.from(data, 'base64'),
    }))
  }

  async find(
    labels: Labels,
    queue: string,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<string[]> {
    const values = [...this.#keyOf(labels), Buffer.from(queue), ids.map((id) => Buffer.from(id))]
    const [found] = await this.#run(this.#statements.find, values, signal)
    return wordsOf(found?.['ids']).map(textOfHex)
  }

  async clear(labels: Labels, queue: string, signal: AbortSignal): Promise<void> {
    await this.#run(this.#statements.clear, [...this.#keyOf(labels), Buffer.from(queue)], signal)
  }

  async listForeign(labels: Labels, limit: number, signal: AbortSignal): Promise<ForeignRow[]> {
    const values = [...this.#keyOf(labels), limit, this.#marks.identity, this.#marks.lowest]
    const rows = await this.#run(this.#statements.listForeign, values, signal)
    return rows.map(({ token = '', queue = '', id = '' }) => ({
      token,
      queue: textOfHex(queue),
      id: textOfHex(id),
    }))
  }

  async delete(tokens: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#run(this.#statements.delete, [tokens], signal)
  }

  upgrade(signal: AbortSignal): Promise<void> {
    return upgradeTable(this.#place, {
      read: (statement) => this.#run(statement, [], signal),
      alter: (statement) => this.#lane.query(statement, [], signal),
    })
  }

  close(): void {
    this.#lane.close()
    this.#passwords.close()
  }

  async #read(
    labels: Labels,
    { ranges, otherMark }: SurveyPlan,
    signal: AbortSignal,
  ): Promise<Survey & { readonly reading: Reading }> {
    const [names, marks] = [
      ranges.map(({ queue }) => Buffer.from(queue, 'hex')),
      ranges.map(({ mark }) => mark),
    ]
    const values = [
      ...this.#keyOf(labels),
      names,
      marks,
      [...names.slice(1), afterAllNames],
      otherMark,
    ]
    const [row] = await this.#run(this.#statements.survey, values, signal)
    const { origin = '', file = '', drawn = '', queues = '' } = row ?? {}
    const found = wordsOf(queues).map((word) => word.split(':'))
    const firsts = new Map(found.map(([queue = '', seq = '']) => [queue, BigInt(seq)]))
    return {
      origin,
      queues: found.flatMap(([queue = '', , own]) => (own ? textOfHex(queue) : [])),
      reading: { identity: `${origin}/${file}`, drawn: BigInt(drawn), firsts },
    }
  }

  async #findWriters(signal: AbortSignal): Promise<ReadonlySet<string> | undefined> {
    const writers = await this.#run(this.#statements.writers, [], signal)
    if (writers.some((writer) => writer['is_prepared'] === 't')) return undefined
    return new Set(writers.map(({ name = '' }) => name))
  }

  /** A label has no character that is special to LIKE. */
  #keyOf(labels: Labels): unknown[] {
    const { prefix, appPath } = this.#place
    return [prefix, Buffer.from(appPath), labels.map((label) => `${label}%`)]
  }

  /** Rejects with the signal's reason, or with `STORAGE_FAILED`. */
  async #run(statement: string, values: unknown[], signal: AbortSignal): Promise<Row[]> {
    try {
      const rows = await orAborted(this.#attempt(statement, values, signal), signal)
      if (rows[0]?.['is_secured'] === 't') await orAborted(this.#refuseHiddenRows(signal), signal)
      return rows
    } catch (cause) {
      signal.throwIfAborted()
      const { schema, table } = this.#place
      const message = `the outbox table ${schema}.${table} cannot be used: ${messageOf(cause)}`
      throw new CoordinationError('STORAGE_FAILED', message, { cause })
    }
  }

  #attempt(statement: string, values: unknown[], signal: AbortSignal): Promise<Row[]> {
    const query = (): Promise<Row[]> => this.#lane.query(statement, values, signal)
    const create = async (): Promise<void> => {
      const creation = outboxCreationOf(this.#place)
      await refusePublished(this.#lane, creation, signal)
      await createTable(this.#lane, creation, signal)
    }
    return queryOrCreate(query, create, (error) => this.#failureOf(error))
  }

  /** Row-level security raises no error. A row that it hides would never run, and one that it keeps from deletion would run again. */
  async #refuseHiddenRows(signal: AbortSignal): Promise<void> {
    const [policies] = await this.#attempt(this.#statements.policies, [], signal)
    if (policies?.['admits_all'] === 't') return
    const [name, role] = [sqlNameOf(this.#place), sqlName(this.#place.login.user)]
    throw new Error(
      `row-level security can hide its rows from ${role}: let the table's owner run \`ALTER TABLE ${name} DISABLE ROW LEVEL SECURITY\`, or give that role a policy with USING (true) for SELECT and DELETE`,
    )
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

function wordsOf(list = ''): string[] {
  return list === '' ? [] : list.split(' ')
}

function textOfHex(hex: string): string {
  return Buffer.from(hex, 'hex').toString()
}
