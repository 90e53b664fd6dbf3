/** What a pair costs its database: the statements of an idle one, and the size of the table of mailboxes under a flood. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import type { PostgresServer } from '../../../test/support/postgres/postgres-server.ts'
import { benchLaunch } from '../../processes.ts'
import type { Row, Unit } from '../report/rows.ts'
import { routes, startDurablePostgres, startPairOn, type Place } from '../systems/pair.ts'
import { rateOfCalls, startCallers, withEndings, type Endings } from './callers.ts'

const seconds = 20
/** A new pair probes and polls more often at first. */
const calmMs = 15_000

type Figure = readonly [title: string, unit: Unit, value: number]
type Measure = (place: Place, endings: Endings) => Promise<Figure[]>

/** These are counts and sizes, so the pairs may run side by side. */
async function onEachRoute(measure: Measure): Promise<readonly Row[]> {
  const columns = await Promise.all(
    routes.map((route) =>
      withEndings(async (endings) =>
        measure({ database: await startDurablePostgres(endings), route }, endings),
      ),
    ),
  )
  return (columns[0] ?? []).map(([title, unit], row) => {
    const rounds = routes.map((route, at) => [route, [columns[at]?.[row]?.[2] ?? NaN]] as const)
    return { title, unit, kind: 'result', rounds: Object.fromEntries(rounds) }
  })
}

/** Each statement of a replica is a transaction. */
const counters = `SELECT xact_commit + xact_rollback AS statements, txid_snapshot_xmax(txid_current_snapshot()) AS ids,
  pg_current_wal_lsn() - '0/0' AS wal FROM pg_stat_database WHERE datname = current_database()`

export function idleRows(): Promise<readonly Row[]> {
  return onEachRoute(async (place, endings) => {
    const { database } = place
    // The callers of the other lines are not idle: their store of local sessions reads every 5 s.
    const launch = await benchLaunch('compare/queue/conclave-process.ts')
    await startPairOn(place, launch, (options) => ({ type: 'connect', options }), endings)
    await sleep(calmMs)
    const [before] = await database.query(counters)
    await sleep(seconds * 1_000)
    const [after] = await database.query(counters)
    const rateOf = (name: string): number =>
      (Number(after?.[name]) - Number(before?.[name])) / seconds
    return [
      ['idle: statements', '/s', rateOf('statements')],
      ['idle: transaction ids', '/s', rateOf('ids')],
      ['idle: WAL', 'B/s', rateOf('wal')],
    ]
  })
}

const situations = {
  'flood: the table': 'SELECT',
  'flood: the table beside a long transaction': 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT',
}

export function floodRows(): Promise<readonly Row[]> {
  return onEachRoute(async (place, endings) => {
    const { database } = place
    const pair = await startCallers(place, endings)
    const client = new Client({ connectionString: database.address })
    await client.connect()
    endings.push(() => client.end())
    const figures: Figure[] = []
    for (const [title, statement] of Object.entries(situations)) {
      await client.query(statement)
      const peak = await peakMibDuring(database, rateOfCalls(pair, { operation: 'flood', seconds }))
      figures.push([title, 'MiB', peak])
    }
    return figures
  })
}

async function peakMibDuring(database: PostgresServer, work: Promise<unknown>): Promise<number> {
  const size = "SELECT pg_total_relation_size('conclave_objects_mail.objects_mail') AS bytes"
  const ended = work.then(() => true)
  let peakBytes = 0
  do peakBytes = Math.max(peakBytes, Number((await database.query(size))[0]?.['bytes']))
  while (!(await Promise.race([ended, sleep(100, false)])))
  return peakBytes / 2 ** 20
}
