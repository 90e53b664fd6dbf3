/** Starts Debian's PgBouncer in transaction mode, on a free port of 127.0.0.1, in front of all databases of a server. */
import { existsSync, readFileSync } from 'node:fs'
import { freePorts } from '../processes/free-ports.ts'
import { answers, type PostgresServer } from './postgres-server.ts'
import { ServerProcess } from './server-process.ts'

const program = '/usr/sbin/pgbouncer'

export type Pooler = Pick<PostgresServer, 'address' | 'port' | 'close'>

/** A login with this password, over TLS with the certificate `server.pem` of test/support/certificates. */
export interface PoolerLogin {
  readonly method: 'scram-sha-256' | 'md5' | 'plain'
  readonly password: string
}

/** Resolves once it answers. Without `login`, it trusts `postgres` and the `users`, and logs in to the server as each of them, without a password. */
export async function startPgBouncer(
  server: Pick<PostgresServer, 'port'>,
  users: readonly string[] = [],
  login?: PoolerLogin,
): Promise<Pooler> {
  if (!existsSync(program)) throw new Error('there is no PgBouncer: apt-get install pgbouncer')
  const [port = 0] = await freePorts(1)
  const child = new ServerProcess()
  const logins = ['postgres', ...users]
    .map((user) => `"${user}" "${login?.password ?? ''}"\n`)
    .join('')
  const copy = (name: string): string =>
    child.write(name, readFileSync(new URL(`../certificates/${name}`, import.meta.url)))
  const tls =
    login &&
    `client_tls_sslmode = allow
server_tls_sslmode = prefer
client_tls_cert_file = ${copy('server.pem')}
client_tls_key_file = ${copy('server-key.pem')}`
  const settings = `[databases]
* = host=127.0.0.1 port=${server.port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = ${login?.method ?? 'trust'}
${tls ?? ''}
auth_file = ${child.write('users.txt', logins)}
pool_mode = transaction
server_round_robin = 1
server_login_retry = 1
`
  const address = `postgres://postgres${login ? `:${login.password}` : ''}@127.0.0.1:${port}/postgres`
  try {
    await child.start(program, [child.write('pgbouncer.ini', settings)], () => answers(address))
  } catch (error) {
    await child.close()
    throw error
  }
  return { address, port, close: () => child.close() }
}
