/** The tails of a service's queues in PostgreSQL. It has two connections while they are in use, so that no long count delays an add. */
import { hash } from 'node:crypto'
import type {
  AtHead,
  CountQuery,
  JobCounts,
  PageQuery,
  RowChanges,
  RowCounts,
  RowQuery,
  RowSummary,
  StoredRow,
  TailHead,
  TailRow,
  TailTable,
} from '@conclave/recipes'
import { decodeHead, headKey } from '@conclave/storage'
import { loadSdk } from '../../sdk/load-sdk.ts'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { codeOf, isMissingTable, postgresFailure } from '../postgres-errors.ts'
import { PostgresHosts } from '../postgres-hosts.ts'
import { PostgresLane } from '../postgres-lane.ts'
import { PostgresPasswords } from '../postgres-passwords.ts'
import type { Driver, Row } from '../postgres-session.ts'
import { statementsFor } from '../postgres-statements.ts'
import { TailPlace, TailRefused } from './tail-place.ts'
import type { TailStatements } from './tail-statements.ts'

const noData = new Uint8Array()

export class PostgresTail implements TailTable {
  readonly #objects: PostgresTable
  readonly #place: TailPlace
  readonly #passwords: PostgresPasswords
  readonly #lane: PostgresLane
  readonly #scans: PostgresLane

  constructor(objects: PostgresTable) {
    const driver = loadSdk('pg', 'a long backlog') as Driver
    const login = { ...objects.login, prefersWritable: true }
    this.#objects = objects
    this.#place = new TailPlace(objects)
    this.#passwords = new PostgresPasswords(login)
    const hosts = new PostgresHosts(login.servers)
    this.#lane = new PostgresLane({ driver, login, hosts, passwords: this.#passwords })
    this.#scans = new PostgresLane({
      driver,
      login,
      hosts,
      passwords: this.#passwords,
      probes: true,
    })
  }

  head(id: string, signal: AbortSignal): Promise<TailHead | undefined> {
    return this.#explaining(async () => {
      const sql = await this.#place.find(this.#lane, signal)
      return sql && this.#readHead(sql, id, signal)
    })
  }

  create(id: string, path: string, head: TailHead, signal: AbortSignal): Promise<void> {
    return this.#explaining(async () => {
      await this.#refuseIfMoved(signal)
      const sql = await this.#place.findOrCreate(this.#lane, signal)
      await this.#readHead(sql, id, signal)
      const values = [this.#scopeOf(id), this.#objects.prefix, Buffer.from(path)]
      await this.#lane.query(sql.create, [...values, head.number, head.token], signal)
    })
  }

  async apply(
    id: string,
    { from, to }: { readonly from: TailHead; readonly to: TailHead },
    { added, changed, deleted }: RowChanges,
    signal: AbortSignal,
  ): Promise<void> {
    const scope = this.#scopeOf(id)
    const sealed: Uint8Array[] = []
    // SQL counts from 1.
    let at = 1
    const describe = (row: TailRow & { readonly data?: Uint8Array }, n: number): object => {
      const { jobs, data = noData } = row
      const lengths = { jobs_at: at, jobs_length: jobs.length, data_length: data.length }
      sealed.push(jobs, data)
      at += jobs.length + data.length
      return { ...columnsOf(row), ...lengths, n }
    }
    const rows = [added, changed].map((some) => JSON.stringify(some.map(describe)))
    const heads = [from.number, from.token, to.number, to.token]
    const values = [
      scope,
      ...heads,
      ...rows,
      deleted.map((name) => scope + name),
      Buffer.concat(sealed),
    ]
    await this.#run((sql) => sql.apply, values, signal)
  }

  async drop(id: string, signal: AbortSignal): Promise<void> {
    await this.#run((sql) => sql.drop, [this.#scopeOf(id)], signal)
  }

  async find(id: string, query: RowQuery, signal: AbortSignal): Promise<AtHead<StoredRow[]>> {
    const scope = this.#scopeOf(id)
    const values = [scope, query.names.map((name) => scope + name), query.idMarks, query.withData]
    const rows = await this.#run((sql) => sql.find, values, signal)
    return { head: headIn(rows[0]), found: rows.filter(({ name }) => name).map(storedRowOf) }
  }

  async page(id: string, query: PageQuery, signal: AbortSignal): Promise<StoredRow[]> {
    const { order, from, group, state, nowMs, limit } = query
    // The lower bound is included, and the upper one is not. Names have one length, so a longer text sorts right after a name.
    const isAfter = from?.isPassed === (order === 'oldest')
    const bound = from && from.name + (isAfter ? '~' : '')
    const bounds = order === 'oldest' ? [bound ?? '', '~'] : ['', bound ?? '~']
    const values = [this.#prefixOf(id, group), ...bounds, state, Math.floor(nowMs), limit]
    const statement = (sql: TailStatements): string => sql.page(group !== undefined, order)
    return (await this.#run(statement, values, signal, this.#scans)).map(storedRowOf)
  }

  async count(id: string, query: CountQuery, signal: AbortSignal): Promise<AtHead<RowCounts>> {
    const [scope, { group, nowMs, except, limit }] = [this.#scopeOf(id), query]
    const keys = except.map((name) => scope + name)
    const values = [scope, this.#prefixOf(id, group), Math.floor(nowMs), keys, limit]
    const statement = (sql: TailStatements): string => sql.count(group !== undefined)
    const rows = await this.#run(statement, values, signal, this.#scans)
    const total = rows.find((row) => !row['group_hex']) ?? {}
    const groups = rows
      .filter((row) => row !== total)
      .map((row) => [Buffer.from(row['group_hex'] ?? '', 'hex').toString(), countsIn(row)] as const)
    const waitingGroups = Number(total['waiting_groups'] ?? 0)
    const found = { total: countsIn(total), groups: new Map(groups), waitingGroups }
    return { head: headIn(total), found }
  }

  async measure(
    id: string,
    groups: readonly string[],
    limit: number,
    signal: AbortSignal,
  ): Promise<number[]> {
    const prefixes = groups.map((group) => this.#prefixOf(id, group))
    const rows = await this.#run((sql) => sql.measure, [prefixes, limit], signal)
    return rows.map(({ bytes }) => Number(bytes ?? 0))
  }

  async lineUp(id: string, nowMs: number, signal: AbortSignal): Promise<number> {
    const [row] = await this.#run((sql) => sql.lineUp, [this.#scopeOf(id), nowMs], signal)
    return Number(row?.['due_ms'] ?? Infinity)
  }

  async lines(id: string, after: string, limit: number, signal: AbortSignal): Promise<string[]> {
    const rows = await this.#run((sql) => sql.lines, [this.#scopeOf(id), after, limit], signal)
    return rows.map(({ line = '' }) => line)
  }

  async firstRows(
    id: string,
    lines: readonly string[],
    limit: number,
    signal: AbortSignal,
  ): Promise<RowSummary[]> {
    const values = [this.#scopeOf(id), lines, limit]
    return (await this.#run((sql) => sql.firstRows, values, signal)).map(summaryOf)
  }

  async firstOfKeys(
    id: string,
    keyMarks: readonly number[],
    except: readonly string[],
    signal: AbortSignal,
  ): Promise<Map<number, RowSummary>> {
    const scope = this.#scopeOf(id)
    const values = [scope, keyMarks, except.map((name) => scope + name)]
    const rows = await this.#run((sql) => sql.firstOfKeys, values, signal)
    return new Map(rows.map((row) => [Number(row['mark']), summaryOf(row)]))
  }

  close(): void {
    this.#lane.close()
    this.#scans.close()
    this.#passwords.close()
  }

  #scopeOf(id: string): string {
    return scopeOf(this.#objects, id)
  }

  /** Returns how the keys of a tail's rows begin, or the group keys of one group's rows. */
  #prefixOf(id: string, group: string | undefined): string {
    return this.#scopeOf(id) + (group === undefined ? '' : `${hexOf(group)}-`)
  }

  /** During a move, processes with the new URL would not find the rows here, and would take them for lost. */
  async #refuseIfMoved(signal: AbortSignal): Promise<void> {
    const [row] = await this.#lane
      .query(statementsFor(this.#objects).get, [this.#objects.prefix, headKey], signal)
      .catch((error: unknown) => {
        if (isMissingTable(error)) return []
        throw error
      })
    const head = row && decodeHead(Buffer.from(row['bytes'] ?? '', 'base64'), '')
    if (head?.movedTo !== undefined)
      throw new TailRefused(
        `the service is moving to ${head.movedTo.label}: finish the rollout of that URL`,
      )
  }

  async #readHead(sql: TailStatements, id: string, signal: AbortSignal) {
    const [row] = await this.#lane.query(sql.head, [this.#scopeOf(id)], signal)
    if (row?.['is_secured'] !== 't') return headIn(row)
    throw new TailRefused(
      `row-level security can hide its rows: let the table's owner run \`${sql.withoutSecurity}\``,
    )
  }

  /** Missing tables have no rows. The caller learns that from the missing head. */
  #run(
    statementOf: (sql: TailStatements) => string,
    values: readonly unknown[],
    signal: AbortSignal,
    lane = this.#lane,
  ): Promise<Row[]> {
    return this.#explaining(async () => {
      const sql = await this.#place.find(lane, signal)
      return sql === undefined ? [] : lane.query(statementOf(sql), values, signal)
    })
  }

  /** The caller repeats a request that has failed, which then finds out what has changed. */
  async #explaining<T>(request: () => Promise<T>): Promise<T> {
    try {
      return await request()
    } catch (error) {
      const { current } = this.#place
      this.#place.forget()
      if (error instanceof TailRefused) throw error
      throw codeOf(error) === '42501'
        ? this.#place.denial(current)
        : postgresFailure(error, current, false)
    }
  }
}

/** A service that has adopted a copy of another's data has the same ids, perhaps in the same database. */
export function scopeOf({ prefix }: PostgresTable, id: string): string {
  return hash('sha256', `${prefix} ${id}`).slice(0, 16)
}

/** Times are whole milliseconds in the table. Rounding up starts no job early. */
function columnsOf(row: TailRow): object {
  const { name, line, group, createdMs, jobCount } = row
  const dues = row.dues.map(Math.ceil)
  return {
    name,
    line,
    group_hex: group === '' ? undefined : hexOf(group),
    created_ms: createdMs,
    due_ms: dues.length < jobCount ? createdMs : Math.min(...dues),
    dues,
    job_count: jobCount,
    bytes: row.bytes,
    group_bytes: row.groupBytes,
    id_marks: row.idMarks,
    key_marks: row.keyMarks,
  }
}

function headIn({ number, token }: Row = {}): TailHead | undefined {
  return typeof token === 'string' ? { number: Number(number), token } : undefined
}

function storedRowOf({ name = '', jobs = '', data }: Row): StoredRow {
  return {
    name,
    jobs: Buffer.from(jobs, 'base64'),
    data: data ? Buffer.from(data, 'base64') : undefined,
  }
}

function summaryOf({ name = '', line = '', seq, job_count, bytes, key_marks }: Row): RowSummary {
  const keyMarks = key_marks ? key_marks.split(' ').map(Number) : []
  return {
    name,
    line,
    seq: Number(seq),
    jobCount: Number(job_count),
    bytes: Number(bytes),
    keyMarks,
  }
}

function countsIn({ waiting, delayed, oldest_ms, bytes, group_bytes }: Row): JobCounts {
  return {
    waiting: Number(waiting ?? 0),
    delayed: Number(delayed ?? 0),
    oldestMs: oldest_ms ? Number(oldest_ms) : undefined,
    bytes: Number(bytes ?? 0),
    groupBytes: Number(group_bytes ?? 0),
  }
}

function hexOf(text: string): string {
  return Buffer.from(text).toString('hex')
}
