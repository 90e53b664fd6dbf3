/** PostgreSQL in the place of an object store, reached directly or through PgBouncer. A database stands for a bucket. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { startPgBouncer, type Pooler } from '../../../../support/postgres/pgbouncer.ts'
import {
  startPostgres,
  type PostgresOptions,
  type PostgresServer,
} from '../../../../support/postgres/postgres-server.ts'
import { bucketName, secrets, type Running } from './vendor.ts'

/** It owns the database, and is no superuser. */
export const role = 'shop'

/** Ends the open connections of that role, which outlast a change of its login. */
export async function endConnections(postgres: PostgresServer): Promise<void> {
  await postgres.query(
    `SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = '${role}'`,
  )
}

export class Database implements Running {
  readonly postgres: PostgresServer
  readonly #pooler: Pooler | undefined
  #frozen: readonly number[] = []

  constructor(postgres: PostgresServer, pooler: Pooler | undefined) {
    this.postgres = postgres
    this.#pooler = pooler
  }

  /** Starts a server with one empty database. */
  static async start(isPooled: boolean): Promise<Database> {
    // The pooler logs in without a password.
    const options: PostgresOptions = isPooled
      ? {}
      : { access: ['host all all 127.0.0.1/32 scram-sha-256'] }
    const postgres = await startPostgres({ ...options, isDurable: true })
    await postgres.query(`CREATE ROLE ${role} LOGIN PASSWORD '${secrets.right}'`)
    await postgres.query(`CREATE DATABASE ${bucketName} OWNER ${role}`)
    return new Database(postgres, isPooled ? await startPgBouncer(postgres, [role]) : undefined)
  }

  get port(): number {
    return (this.#pooler ?? this.postgres).port
  }

  urlOf(path: string, endpoint: string): string {
    const [name, ...prefix] = path.split('/')
    return `postgres://${new URL(endpoint).host}/${name}?conclave.prefix=${prefix.join('/')}`
  }

  credentialsOf(secret: string): Record<string, string> {
    // The pooler checks only the name.
    const isStranger = this.#pooler !== undefined && secret !== secrets.right
    return { PGUSER: isStranger ? 'stranger' : role, PGPASSWORD: secret }
  }

  /** Each connection has its own process, which is a child of the server. */
  freeze(): void {
    const pid = Number.parseInt(
      readFileSync(join(this.postgres.folder, 'data/postmaster.pid'), 'utf8'),
    )
    process.kill(pid, 'SIGSTOP')
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
    this.#frozen = [...children.map(Number), pid]
    for (const one of this.#frozen) process.kill(one, 'SIGSTOP')
  }

  thaw(): void {
    for (const pid of this.#frozen) process.kill(pid, 'SIGCONT')
    this.#frozen = []
  }

  stop(): void {
    this.thaw()
    void Promise.all([this.#pooler?.close(), this.postgres.close()])
  }
}
