/**
 * What happens to a database and not to a bucket, under replicas that write durable invoices and a plain counter. While one
 * replica keeps its data, nothing may be lost. Otherwise only what the database has lost may be, and the last plain writes.
 */
import assert from 'node:assert/strict'
import { startPostgres, type PostgresServer } from '../../../support/postgres/postgres-server.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { role } from '../bucket/database.ts'
import { bucketName } from '../bucket/vendor.ts'
import { working } from './crashes.ts'
import type { Fleet } from './fleet.ts'
import { seconds } from './history.ts'
import type { StepsOf } from './program.ts'

interface Prepared {
  /** The database keeps the commits from before this time. */
  readonly keepsUpToMs: number
  /** Resolves when the database works again. */
  happen(): Promise<unknown>
}

type DatabaseEvent = (postgres: PostgresServer, fleet: Fleet) => Prepared | Promise<Prepared>

/** Outlasts the lease of a leader that misses a member. */
const exhaustedMs = 25_000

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
    await postgres.query(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${role}'`,
    )
    await sleep(exhaustedMs)
    await postgres.query(`ALTER ROLE ${role} CONNECTION LIMIT -1`)
  },
})

export const databaseEvents = { restart, promotion, dump, drop, limit }

/** With `killsLeader`, the leader is killed as the event begins, and an empty replica starts when the database is back. */
export function underEvent(
  event: DatabaseEvent,
  replicaCount: number,
  killsLeader: boolean,
): StepsOf<unknown> {
  return async (fleet, say) => {
    const { history } = fleet
    fleet.invoices = 'durable'
    await fleet.start(replicaCount)
    await working(fleet)
    const prepared = await event(fleet.server.postgres, fleet)
    await working(fleet)
    const [leader = 0] = await fleet.settled()
    const [leadership, begunMs] = [history.of('leadership').at(-1), nowMs()]
    await Promise.all([fleet.kill(killsLeader ? [leader] : []), prepared.happen()])
    const tookMs = nowMs() - begunMs
    if (killsLeader) await fleet.start()
    await fleet.written()
    await working(fleet)
    await fleet.settled()

    const endedMs = nowMs()
    await until('a replica leads', () => history.of('leadership', endedMs).length > 0, 120_000)
    const { id, token } = history.of('leadership').at(-1)!
    const hasStayed = id === leadership?.id && token === leadership.token
    say(
      `the event takes ${seconds(tookMs)}. Plain writes pause for ${seconds(history.longestPauseMs(begunMs))}, and durable ones for ${seconds(history.longestPauseMs(begunMs, 'result'))}`,
    )
    say(
      `${history.of('failure', begunMs).length} calls fail; the application's leader ${hasStayed ? 'stays' : 'changes'}`,
    )
    if (killsLeader && replicaCount === 1) say(judgeLoss(fleet, leader, prepared.keepsUpToMs))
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
  const lostCount = counts.filter(({ count }) => count >= nextCount.count).length
  const lost = invoices.filter(({ key }) => key >= nextInvoice.key)
  const doTokensRise = locks.every(({ token }) => token < nextLock.token)
  const kept = lost.filter(({ atMs }) => atMs < keepsUpToMs)
  assert.deepEqual(kept, [], 'invoices are lost that the database has kept')
  assert(doTokensRise || keepsUpToMs === 0, 'the tokens have fallen')
  history.forget(killed)
  return `lost with the only replica: ${lostCount} of ${counts.length} plain writes, and ${lost.length} of ${invoices.length} durable ones; the tokens ${doTokensRise ? 'rise' : 'fall or repeat'}`
}
