/** What operators ask of the tables of a service's tails as a whole. postgres-tail.ts serves the queues. */
import { loadSdk } from '../../sdk/load-sdk.ts'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { refusePublished } from '../postgres-creation.ts'
import { PostgresHosts } from '../postgres-hosts.ts'
import { PostgresLane } from '../postgres-lane.ts'
import { PostgresPasswords } from '../postgres-passwords.ts'
import type { Driver } from '../postgres-session.ts'
import { sqlName, sqlNameOf } from '../postgres-statements.ts'
import { scopeOf } from './postgres-tail.ts'
import { TailPlace, tailSideTableOf } from './tail-place.ts'
import { companions, TailStatements } from './tail-statements.ts'

/** A tail that has rows. */
export interface StoredTail {
  readonly scope: string
  /** The path of its queue. */
  readonly queue: string
  readonly jobCount: number
}

export class TailInventory implements Disposable {
  readonly #objects: PostgresTable
  readonly #place: TailPlace
  readonly #passwords: PostgresPasswords
  readonly #lane: PostgresLane
  readonly #signal: AbortSignal

  constructor(objects: PostgresTable, signal: AbortSignal) {
    const driver = loadSdk('pg', 'a long backlog') as Driver
    const login = { ...objects.login, prefersWritable: true }
    const hosts = new PostgresHosts(login.servers)
    this.#objects = objects
    this.#place = new TailPlace(objects)
    this.#passwords = new PostgresPasswords(login)
    this.#lane = new PostgresLane({ driver, login, hosts, passwords: this.#passwords })
    this.#signal = signal
  }

  scopeOf(id: string): string {
    return scopeOf(this.#objects, id)
  }

  /** Rejects with the remedy unless the role can use the tables, or create them. */
  async checkRights(): Promise<void> {
    const [lane, signal, { schema, login }] = [this.#lane, this.#signal, this.#objects]
    if ((await this.#place.find(lane, signal)) !== undefined) return
    const side = tailSideTableOf(this.#objects)
    const [row] = await lane.query(side.survey, [], signal)
    if (!row?.['creatable'])
      throw new Error(
        `the user may not create its tables: let the owner run \`GRANT CREATE ON SCHEMA ${sqlName(schema)} TO ${sqlName(login.user)}\``,
      )
    const place = row['creatable'] === 'beside' ? side.beside : side.apart
    const statement = side.creation(place, new TailStatements(place).definition)
    await refusePublished(lane, { place, statement }, signal)
  }

  /** Returns the token of the last change that a tail's rows have; `undefined` if the table lacks that tail. */
  async tokenOf(id: string): Promise<string | undefined> {
    const sql = await this.#place.find(this.#lane, this.#signal)
    const rows = sql && (await this.#lane.query(sql.head, [this.scopeOf(id)], this.#signal))
    return rows?.[0]?.['token'] ?? undefined
  }

  async list(): Promise<StoredTail[]> {
    const sql = await this.#place.find(this.#lane, this.#signal)
    if (sql === undefined) return []
    const heads = sqlNameOf({ ...sql.place, table: sql.place.table + companions[0] })
    const statement = `SELECT scope, encode(path, 'hex') AS path, job_count FROM ${heads},
      LATERAL (SELECT sum(job_count) AS job_count FROM ${sqlNameOf(sql.place)} WHERE key >= scope AND key < scope || '~') AS counted
      WHERE prefix = $1 AND job_count > 0 ORDER BY 2`
    const rows = await this.#lane.query(statement, [this.#objects.prefix], this.#signal)
    return rows.map(({ scope = '', path = '', job_count }) => ({
      scope,
      queue: Buffer.from(path, 'hex').toString(),
      jobCount: Number(job_count),
    }))
  }

  async drop({ scope }: StoredTail): Promise<void> {
    const sql = await this.#place.find(this.#lane, this.#signal)
    if (sql !== undefined) await this.#lane.query(sql.drop, [scope], this.#signal)
  }

  [Symbol.dispose](): void {
    this.#lane.close()
    this.#passwords.close()
  }
}
