/** The table of faults that hit a database, and not a bucket. Each is prepared first, and happens later. */
import { startPostgres, type PostgresServer } from '../../../support/postgres/postgres-server.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import type { Fleet } from './fleet.ts'
import { endConnections, role } from './storage/database.ts'
import { Relay } from './storage/relay.ts'
import { bucketName } from './storage/vendor.ts'

interface Prepared {
  /** The database keeps the commits from before this time. */
  readonly keepsUpToMs: number
  /** Resolves when the database works again. */
  happen(): Promise<unknown>
}

export type DatabaseEvent = (postgres: PostgresServer, fleet: Fleet) => Prepared | Promise<Prepared>

/** Both outlast the leader's lease, and the timeout of a session after that. */
const exhaustedMs = 25_000
const failoverMs = 30_000

/** The standby gets the port of the stopped primary, so a pooler finds it too. */
async function promote(standby: PostgresServer, primary: PostgresServer): Promise<void> {
  await standby.query('SELECT pg_promote()')
  await new Relay(standby.address).listen('127.0.0.1', primary.port)
}

const restart: DatabaseEvent = (postgres) => ({
  keepsUpToMs: Infinity,
  async happen() {
    await postgres.stop('SIGQUIT')
    await postgres.start()
  },
})

/** The standby stops receiving, and later gets the primary's address. */
const promotion: DatabaseEvent = async (postgres, fleet) => {
  const keepsUpToMs = nowMs()
  const standby = await startPostgres({ standbyOf: postgres })
  fleet.atEnd(() => standby.close())
  await standby.query("ALTER SYSTEM SET primary_conninfo = ''")
  await standby.query('SELECT pg_reload_conf()')
  return {
    keepsUpToMs,
    async happen() {
      await postgres.stop('SIGQUIT')
      await promote(standby, postgres)
    },
  }
}

/** The primary crashes, and its synchronous standby later gets its address. */
const failover: DatabaseEvent = async (postgres, fleet) => {
  const standby = await startPostgres({ standbyOf: postgres })
  fleet.atEnd(() => standby.close())
  await postgres.query("ALTER SYSTEM SET synchronous_standby_names = '*'")
  await postgres.query('SELECT pg_reload_conf()')
  const synchronous = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'"
  await until(
    'commits wait for the standby',
    async () => (await postgres.query(synchronous)).length > 0,
  )
  return {
    keepsUpToMs: Infinity,
    async happen() {
      await postgres.stop('SIGQUIT')
      await sleep(failoverMs)
      await promote(standby, postgres)
    },
  }
}

const dump: DatabaseEvent = async (postgres) => {
  const keepsUpToMs = nowMs()
  await postgres.run('pg_dump', '--format=custom', '--file=dump', bucketName)
  const flags = ['--clean', '--single-transaction', `--dbname=${bucketName}`]
  return { keepsUpToMs, happen: () => postgres.run('pg_restore', ...flags, 'dump') }
}

const drop: DatabaseEvent = (postgres) => ({
  keepsUpToMs: 0,
  happen: () => postgres.query('DROP SCHEMA conclave CASCADE', bucketName),
})

/** The limit does not end open connections, so the event does that too. */
const limit: DatabaseEvent = (postgres) => ({
  keepsUpToMs: Infinity,
  async happen() {
    await postgres.query(`ALTER ROLE ${role} CONNECTION LIMIT 0`)
    await endConnections(postgres)
    await sleep(exhaustedMs)
    await postgres.query(`ALTER ROLE ${role} CONNECTION LIMIT -1`)
  },
})

export const databaseEvents = { restart, failover, promotion, dump, drop, limit }
