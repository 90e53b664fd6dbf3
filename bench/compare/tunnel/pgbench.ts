/** What the application's own transactions lose: `pgbench` alone, and beside a pair on its database. Only one pair runs at a time. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { PostgresServer } from '../../../test/support/postgres/postgres-server.ts'
import type { CompareOptions } from '../options.ts'
import type { Row } from '../report/rows.ts'
import { routes, startDurablePostgres } from '../systems/pair.ts'
import { rateOfCalls, startCallers, withEndings } from './callers.ts'

const clientCount = '4'
/** A pair behind a pooler polls faster for this long after a write. So the idle rounds wait, and come first. */
const calmMs = 10_000
/** The writes of a map in each replica. */
const loads = {
  'beside an idle pair': null,
  'beside 200 writes a second': { perSecond: 100 },
  'beside writes at the full rate': {},
}

async function pgbench(database: PostgresServer, seconds: number): Promise<number> {
  const flags = ['--no-vacuum', '--client', clientCount, '--time', String(seconds)]
  return Number(/^tps = ([\d.]+)/m.exec(await database.run('pgbench', ...flags))?.[1])
}

/** Returns the row of `pgbench` alone first. That runs before and after each pair, so a drift of the machine cancels out. */
export async function pgbenchRows(options: CompareOptions): Promise<readonly Row[]> {
  const seconds = Math.ceil(options.seconds)
  const rates = new Map<string, Record<string, number[]>>()
  for (const route of routes) {
    await withEndings(async (endings) => {
      const database = await startDurablePostgres(endings)
      const measure = async (title: string): Promise<void> => {
        const rate = await pgbench(database, seconds)
        ;(rates.getOrInsert(title, {})[route] ??= []).push(rate)
      }
      const alone = async (): Promise<void> => {
        for (let round = 0; round < options.rounds / 2; round += 1) await measure('alone')
      }
      await database.run('pgbench', '--initialize', '--quiet', '--scale', clientCount)
      await pgbench(database, 1)
      await alone()
      await withEndings(async (ofPair) => {
        const pair = await startCallers({ database, route }, ofPair)
        if (route === 'PgBouncer') await sleep(calmMs)
        for (const [title, load] of Object.entries(loads))
          for (let round = 0; round < options.rounds; round += 1)
            await Promise.all([
              measure(title),
              load && rateOfCalls(pair, { operation: 'map-set', seconds, ...load }),
            ])
      })
      await alone()
    })
  }
  return Array.from(rates, ([title, rounds]) => ({
    title: `pgbench ${title}`,
    unit: '/s',
    kind: 'result',
    rounds,
  }))
}
