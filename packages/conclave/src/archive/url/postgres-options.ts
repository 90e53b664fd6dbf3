/**
 * Checks a `postgres://` URL: how to connect, as libpq and Prisma understand it, and where the objects are. Settings of other
 * drivers are ignored. postgres-tls.ts reads those of TLS. No message shows the password.
 */
import { resolve } from 'node:path'
import { env } from 'node:process'
import type { AskPassword } from './database-password.ts'
import { lookupIn, tlsOf, type PostgresTls } from './postgres-tls.ts'
import type { PostgresUrl } from './postgres-url.ts'

export interface PostgresServer {
  /** A name, an address, or the folder of a socket file. */
  readonly host: string
  readonly port: number
}

export interface PostgresLogin {
  /** The first that is a primary is used. */
  readonly servers: readonly PostgresServer[]
  /** True if even a reader looks for a host that accepts writes. */
  readonly prefersWritable: boolean
  readonly database: string
  readonly user: string
  readonly password: string | undefined
  /** An absolute path. The file replaces `password`. */
  readonly passwordFile: string | undefined
  /** The option `databasePassword`, which replaces both. */
  readonly askPassword?: AskPassword
  /** The server's command-line options. Some platforms route by them. */
  readonly options: string | undefined
  readonly tls: PostgresTls | null
}

export interface PostgresTable {
  readonly type: 'postgres'
  readonly login: PostgresLogin
  readonly schema: string
  readonly table: string
  /** Separates the services in one table. */
  readonly prefix: string
  readonly isMoveTarget: boolean
  /** Replaces the platform as the site of this process. It is no part of the place. */
  readonly site?: string
}

/** The table that is an ensemble, with the secrets of this process. */
export interface EnsembleTable extends PostgresTable {
  /** One for each secret. It does not give the secret away. */
  readonly fingerprints: readonly string[]
}

type Refuse = (advice: string) => never

/** The settings of the place, which follow `conclave.`. */
export const tableSettings = ['prefix', 'table', 'movedTo', 'passwordFile', 'site']

/** Migration tools own the schema `public`, and Supabase publishes it. */
const defaultTable = 'conclave.objects'

export function postgresTableOf(url: PostgresUrl, refuse: Refuse): PostgresTable {
  const own = new Map(url.ownSettings)
  const login = loginOf(url, refuse)
  const [, schema, table] =
    /^([a-z_][a-z\d_]{0,62})\.([a-z_][a-z\d_]{0,62})$/.exec(own.get('table') ?? defaultTable) ?? []
  if (schema === undefined || table === undefined)
    return refuse(`conclave.table must be a schema and a table in lower case: '${defaultTable}'`)
  const prefix = own.get('prefix') ?? ''
  if (own.has('prefix') && !/^[\w./-]{1,200}$/.test(prefix))
    refuse("conclave.prefix must have 1 to 200 letters, digits or _ . / -, such as 'shop'")
  const movedTo = own.get('movedTo') ?? ''
  const isMoveTarget = movedTo !== '' && isNamedBy(movedTo, login, refuse)
  const site = own.get('site')
  if (site !== undefined && !/^[\w.-]{1,64}$/.test(site))
    refuse("conclave.site must have 1 to 64 letters, digits or _ . -, such as 'production'")
  return { type: 'postgres', login, schema, table, prefix, isMoveTarget, ...(site && { site }) }
}

/** Returns a URL that names the place, without the user, the password and the settings of the connection. */
export function labelOfTable({ login, schema, table, prefix }: PostgresTable): string {
  const hosts = login.servers.map(
    ({ host, port }) => `${isSocket(host) ? encodeURIComponent(host) : bracketed(host)}:${port}`,
  )
  const query = [
    ...(`${schema}.${table}` === defaultTable ? [] : [`conclave.table=${schema}.${table}`]),
    ...(prefix === '' ? [] : [`conclave.prefix=${prefix}`]),
  ].join('&')
  return `postgres://${hosts.join()}/${encodeURIComponent(login.database)}${query && `?${query}`}`
}

/** Returns the schema in which the URL lets an application create its tables, as Prisma, JDBC or libpq would read it. */
export function applicationSchemaIn({ settings }: PostgresUrl): string {
  const options = settings.get('options') ?? env['PGOPTIONS'] ?? ''
  const path =
    ['schema', 'currentSchema', 'search_path'].map((key) => settings.get(key)).find(Boolean) ??
    /search[_-]path=(\S+)/i.exec(options)?.[1]
  const names = (path ?? '').split(',').map((one) => one.replace(/[\s"'\\]/g, '').slice(0, 63))
  return names.find((one) => one !== '' && one !== '$user') ?? 'public'
}

export function isSocket(host: string): boolean {
  return host.startsWith('/')
}

/** Returns true if a server in the middle could pass for the database, although the URL has not turned TLS off. */
export function skipsVerification({ servers, tls }: PostgresLogin): boolean {
  if (tls?.verifies !== 'nothing' || tls.needsChannelBinding) return false
  // Without TLS, such a server can relay the proof of SCRAM.
  const needsProof = tls.isRequired && ['authority', 'host'].includes(tls.passwordNeeds)
  return !needsProof && servers.some(({ host }) => !isSocket(host))
}

function loginOf(url: PostgresUrl, refuse: Refuse): PostgresLogin {
  const lookUp = lookupIn(url.settings)
  const user = lookUp('user') ?? (url.user || env['PGUSER'] || env['USER'] || 'postgres')
  const file = new Map(url.ownSettings).get('passwordFile')
  if (file === '' || file?.includes('\0'))
    refuse("conclave.passwordFile must be the path of a file, such as '/run/secrets/db-password'")
  return {
    servers: serversOf(url, refuse),
    prefersWritable: lookUp('target_session_attrs', 'PGTARGETSESSIONATTRS') === 'read-write',
    database: lookUp('dbname') ?? (url.database || env['PGDATABASE'] || user),
    user,
    password: lookUp('password') ?? (url.password || undefined),
    passwordFile: file && resolve(file),
    options: lookUp('options'),
    tls: tlsOf(url.settings, refuse),
  }
}

function serversOf({ hosts, settings }: PostgresUrl, refuse: Refuse): readonly PostgresServer[] {
  const listOf = (key: 'host' | 'port', variable: string): readonly string[] =>
    (settings.get(key) ?? (hosts.map((one) => one[key]).join() || env[variable] || '')).split(',')
  const ports = listOf('port', 'PGPORT')
  return listOf('host', 'PGHOST').map((host, at) => {
    const port = Number(ports[ports.length === 1 ? 0 : at] || 5_432)
    if (!(Number.isInteger(port) && port >= 1 && port <= 65_535))
      refuse('the port must be a number from 1 to 65,535')
    return { host: host || 'localhost', port }
  })
}

/** Returns true if `HOST/DATABASE` or `HOST:PORT/DATABASE` names this database. */
function isNamedBy(movedTo: string, { servers, database }: PostgresLogin, refuse: Refuse): boolean {
  const [, hosts, name] = /^(?!\w+:\/\/)(.+)\/([^/]+)$/.exec(movedTo) ?? []
  if (hosts === undefined)
    return refuse("conclave.movedTo must be the new host and database: 'db.internal/shop'")
  const own = servers
    .flatMap(({ host, port }) => [bracketed(host), `${bracketed(host)}:${port}`])
    .map((one) => one.toLowerCase())
  return name === database && hosts.split(',').every((one) => own.includes(one.toLowerCase()))
}

function bracketed(host: string): string {
  return host.includes(':') && !isSocket(host) ? `[${host}]` : host
}
