/**
 * `npm run bench -- writes [--turns 7]`: writes and locks of two replicas on PostgreSQL, with every disk synced. The last release,
 * which answers before the database has a write, and one UPSERT for each write take turns with them.
 */
import { rmSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { startPostgres } from '../test/support/postgres/postgres-server.ts'
import type { Member } from '../test/support/processes/ensemble.ts'
import { startShop } from '../test/system/acceptance/stores/flows/shop.ts'
import { programOf } from '../test/system/acceptance/stores/flows/trial.ts'
import { byTurns } from './by-turns.ts'
import type { CallsRequest, Work } from './calls-replica.ts'
import { benchDirectory, environment } from './harness.ts'

type Replica = Member<CallsRequest>

const { values } = parseArgs({ options: { turns: { type: 'string', default: '7' } } })
const database = await startPostgres({ isDurable: true })
const shops: Awaited<ReturnType<typeof startShop<CallsRequest>>>[] = []

/** Measures the last release, this checkout and, for `set`, the UPSERT. */
async function compare(title: string, at: number, request: CallsRequest & Work): Promise<void> {
  const [released, current] = shops.map(({ replicas }) => replicas[at]) as [Replica, Replica]
  const columns = [released, current].map((one) => () => one.ask<number[]>(request))
  const upserting: typeof request = { ...request, databaseUrl: database.address }
  if (request.call === 'set') columns.push(() => current.ask(upserting))
  const [before = NaN, now = NaN, upsert] = await byTurns(Number(values.turns), columns)
  const text = (one: number): string =>
    request.type === 'timed' ? `${one.toFixed(3)} ms` : `${one.toFixed(0)}/s`
  const rival =
    upsert === undefined ? '' : `, ${(now / upsert).toFixed(2)} × UPSERT ${text(upsert)}`
  console.log(
    `${title}: ${text(now)}, ${(now / before).toFixed(2)} × released ${text(before)}${rival}`,
  )
}

try {
  console.log(Object.values(environment()).join('; '))
  await database.query(`CREATE TABLE session (sid varchar PRIMARY KEY, sess json NOT NULL, expire timestamp(6) NOT NULL);
    CREATE INDEX ON session (expire)`)
  for (const version of ['released', 'current'] as const) {
    const program = await programOf('bench/calls-replica.ts', version)
    const url = `${database.address}?conclave.prefix=${version}`
    shops.push(await startShop<CallsRequest>([program, program], 0, [], url))
  }
  for (const [at, role] of ['leader', 'follower'].entries()) {
    const many = { type: 'rate', callerCount: 96, forMs: 1_000 } as const
    const one = { type: 'timed', count: 500, pauseMs: 0 } as const
    await compare(`set with 96 callers on the ${role}`, at, {
      ...many,
      call: 'set',
      keyCount: 1_000,
    })
    await compare(`one set on the ${role}`, at, { ...one, call: 'set', keyCount: 1_000 })
    await compare(`locks with 96 callers on the ${role}`, at, {
      ...many,
      call: 'lock',
      keyCount: 0,
    })
  }
} finally {
  for (const shop of shops) await shop[Symbol.asyncDispose]()
  await database.close()
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
