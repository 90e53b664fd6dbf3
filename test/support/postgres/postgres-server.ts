/** Starts PostgreSQL, as Debian installs it, on a free port of 127.0.0.1 and in a temporary folder. */
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Client } from 'pg'
import { freePorts } from '../processes/free-ports.ts'
import { ServerProcess } from './server-process.ts'

const installations = '/usr/lib/postgresql'

export interface PostgresOptions {
  /** Whether it calls fsync. */
  readonly isDurable?: boolean
  /** Offers TLS, with the certificate `server.pem` of test/support/certificates. */
  readonly hasTls?: boolean
  /** Lines of pg_hba.conf. Default: everybody is trusted. The user `postgres` always is. */
  readonly access?: readonly string[]
  /** Settings of postgresql.conf. */
  readonly settings?: Readonly<Record<string, string | number>>
  /** Starts as a streaming standby of this server. `SELECT pg_promote()` promotes it. */
  readonly standbyOf?: PostgresServer
}

export interface PostgresServer {
  /** The URL of the database `postgres`, for the superuser. */
  readonly address: string
  readonly port: number
  /** Has the socket file, and is the working directory of `run`. */
  readonly folder: string
  /** Runs SQL as the superuser, on a connection of its own, and returns the rows of the last statement. */
  query<Row = Record<string, unknown>>(text: string, database?: string): Promise<Row[]>
  /** Runs one of PostgreSQL's programs, such as `pg_dump`, against this server, and returns its output. */
  run(program: string, ...args: readonly string[]): Promise<string>
  /** Ends the server and keeps its data. SIGINT is an orderly stop, and SIGQUIT a crash. */
  stop(signal?: 'SIGINT' | 'SIGQUIT'): Promise<void>
  /** Starts a stopped server again, on the same port. */
  start(): Promise<void>
  /** Ends the server and deletes its data. */
  close(): Promise<void>
}

/** Resolves once the server answers. */
export async function startPostgres(options: PostgresOptions = {}): Promise<PostgresServer> {
  const programs = newestPrograms()
  const [port = 0] = await freePorts(1)
  const child = new ServerProcess()
  const { folder, context } = child
  const env = { PGHOST: '127.0.0.1', PGPORT: String(port), PGUSER: 'postgres' }
  const urlOf = (database: string): string => `postgres://postgres@127.0.0.1:${port}/${database}`
  const args = ['-D', 'data', '-h', '127.0.0.1', '-p', String(port), '-k', folder]
  for (const [key, value] of Object.entries(settingsOf(options, child)))
    args.push('-c', `${key}=${value}`)
  const server: PostgresServer = {
    address: urlOf('postgres'),
    port,
    folder,
    query: (text, database = 'postgres') => queryAt(urlOf(database), text),
    run: async (program, ...rest) =>
      (await promisify(execFile)(join(programs, program), rest, { ...context, env })).stdout,
    stop: (signal = 'SIGINT') => child.stop(signal),
    start: () => child.start(join(programs, 'postgres'), args, () => answers(server.address)),
    close: () => child.close(),
  }
  try {
    const primary = options.standbyOf?.address
    await (primary === undefined
      ? server.run('initdb', '-D', 'data', '-U', 'postgres', '-A', 'trust', '--no-locale', '-N')
      : server.run('pg_basebackup', '-D', 'data', '-d', primary, '-R', '-N', '-c', 'fast'))
    await server.start()
  } catch (error) {
    await server.close()
    throw error
  }
  return server
}

/** Opens a connection, which the caller must end. */
export async function connectTo(connectionString: string): Promise<Client> {
  const client = new Client({ connectionString })
  await client.connect()
  return client
}

/** Runs SQL on a connection of its own, and returns the rows of the last statement. */
export async function queryAt<Row>(connectionString: string, text: string): Promise<Row[]> {
  const client = new Client({ connectionString }).on('error', () => undefined)
  try {
    await client.connect()
    return [await client.query(text)].flat().at(-1)?.rows as Row[]
  } finally {
    await client.end()
  }
}

export function answers(address: string): Promise<boolean> {
  return queryAt(address, 'SELECT 1').then(
    () => true,
    () => false,
  )
}

function settingsOf(
  { isDurable = false, hasTls = false, access, settings }: PostgresOptions,
  child: ServerProcess,
): Record<string, string | number> {
  const copy = (name: string): string =>
    child.write(name, readFileSync(new URL(`../certificates/${name}`, import.meta.url)))
  const rules = [
    'host all,replication postgres 127.0.0.1/32 trust',
    ...(access ?? ['local all all trust', 'host all all 127.0.0.1/32 trust']),
  ]
  return {
    fsync: isDurable ? 'on' : 'off',
    hba_file: child.write('pg_hba.conf', `${rules.join('\n')}\n`),
    ...(hasTls && {
      ssl: 'on',
      ssl_cert_file: copy('server.pem'),
      ssl_key_file: copy('server-key.pem'),
    }),
    ...settings,
  }
}

function newestPrograms(): string {
  try {
    const versions = readdirSync(installations).sort((a, b) => Number(b) - Number(a))
    return join(installations, versions[0] ?? '', 'bin')
  } catch (error) {
    throw new Error('there is no PostgreSQL: apt-get install postgresql', { cause: error })
  }
}
