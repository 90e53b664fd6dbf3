/**
 * What happens to a database and not to a bucket, under replicas that write invoices and a counter. While one replica keeps its
 * data, nothing may be lost. Otherwise only what the database has lost may be.
 */
import assert from 'node:assert/strict'
import { startPostgres, type PostgresServer } from '../../../support/postgres/postgres-server.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { endConnections, role } from '../bucket/database.ts'
import { bucketName } from '../bucket/vendor.ts'
import { working } from './crashes.ts'
import { patienceMs, type Fleet } from './fleet.ts'
import { seconds } from './history.ts'
import type { StepsOf } from './program.ts'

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
      await standby.query('SELECT pg_promote()')
      fleet.relay.serverPort = standby.port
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
      await standby.query('SELECT pg_promote()')
      fleet.relay.serverPort = standby.port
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

/**
 * With `killsLeader`, the leader is killed as the event begins, and an empty replica starts when the database is back. Without it,
 * several replicas keep their lock and their leadership.
 */
export function underEvent(
  event: DatabaseEvent,
  replicaCount: number,
  killsLeader: boolean,
): StepsOf<unknown> {
  return async (fleet, say) => {
    const { history } = fleet
    fleet.invoices = 'plain'
    fleet.pauseMs = 100
    await fleet.start(replicaCount)
    await working(fleet)
    const prepared = await event(fleet.server.postgres, fleet)
    const [leader = 0] = await fleet.settled()
    for (const id of fleet.ids) await fleet.ask(id, 'hold', 20_000)
    await working(fleet)
    const begunMs = nowMs()
    await Promise.all([fleet.kill(killsLeader ? [leader] : []), prepared.happen()])
    const tookMs = nowMs() - begunMs
    if (killsLeader) await fleet.start()
    await fleet.written()
    await working(fleet)
    await fleet.settled()

    const endedMs = nowMs()
    await until('a replica leads', () => history.of('leadership', endedMs).length > 0, patienceMs)
    say(
      `the event takes ${seconds(tookMs)}. Writes pause for ${seconds(history.longestPauseMs(begunMs, 'result'))}, and ${history.of('failure', begunMs).length} calls fail`,
    )
    history.assertOneOwner('long-lock')
    if (!killsLeader && replicaCount > 1) {
      await until('the lock is held', () => history.of('long-lock', endedMs).length > 0)
      for (const type of ['long-lock', 'leadership'] as const) history.assertKept(type, begunMs)
      say('the lock and the leadership stay')
    }
    if (killsLeader && replicaCount === 1 && prepared.keepsUpToMs < Infinity)
      say(judgeLoss(fleet, leader, prepared.keepsUpToMs))
    else say(`nothing is lost: ${await fleet.audit()}`)
  }
}

/** Compares what the only replica has confirmed with what its successor has found. The history then continues without the former. */
function judgeLoss({ history }: Fleet, killed: number, keepsUpToMs: number): string {
  const split = <T extends { readonly id: number }>(all: readonly T[]): [T[], T] => [
    all.filter(({ id }) => id === killed),
    all.find(({ id }) => id !== killed)!,
  ]
  const [counts, nextCount] = split(history.of('count'))
  const [invoices, nextInvoice] = split(
    history.of('result').filter(({ kind }) => kind === 'invoice'),
  )
  const [locks, nextLock] = split(history.of('lock'))
  const lost = [
    ...counts.filter(({ count }) => count >= nextCount.count),
    ...invoices.filter(({ key }) => key >= nextInvoice.key),
  ]
  const doTokensRise = locks.every(({ token }) => token < nextLock.token)
  const kept = lost.filter(({ atMs }) => atMs < keepsUpToMs)
  assert.deepEqual(kept, [], 'writes are lost that the database has kept')
  assert(doTokensRise || keepsUpToMs === 0, 'the tokens have fallen')
  history.forget(killed)
  return `lost with the only replica: ${lost.length} of ${counts.length + invoices.length} writes; the tokens ${doTokensRise ? 'rise' : 'fall or repeat'}`
}
