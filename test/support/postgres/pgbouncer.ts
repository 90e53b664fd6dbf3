/** Starts Debian's PgBouncer in transaction mode, on a free port of 127.0.0.1, in front of all databases of a server. */
import { existsSync } from 'node:fs'
import { freePorts } from '../processes/free-ports.ts'
import { answers, type PostgresServer } from './postgres-server.ts'
import { ServerProcess } from './server-process.ts'

const program = '/usr/sbin/pgbouncer'

export type Pooler = Pick<PostgresServer, 'address' | 'port' | 'close'>

/** Resolves once it answers. It trusts `postgres` and the `users`, and logs in to the server as each of them, without a password. */
export async function startPgBouncer(
  server: Pick<PostgresServer, 'port'>,
  users: readonly string[] = [],
): Promise<Pooler> {
  if (!existsSync(program)) throw new Error('there is no PgBouncer: apt-get install pgbouncer')
  const [port = 0] = await freePorts(1)
  const child = new ServerProcess()
  const logins = ['postgres', ...users].map((user) => `"${user}" ""\n`).join('')
  const settings = `[databases]
* = host=127.0.0.1 port=${server.port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = trust
auth_file = ${child.write('users.txt', logins)}
pool_mode = transaction
server_round_robin = 1
server_login_retry = 1
`
  const address = `postgres://postgres@127.0.0.1:${port}/postgres`
  try {
    await child.start(program, [child.write('pgbouncer.ini', settings)], () => answers(address))
  } catch (error) {
    await child.close()
    throw error
  }
  return { address, port, close: () => child.close() }
}
