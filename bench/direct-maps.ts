/**
 * `npm run bench -- direct-maps [--turns 7]`: a direct map with default options on two replicas and PostgreSQL. Its reads take turns
 * with those of one Redis. Needs PostgreSQL and `redis-server`.
 */
import { rmSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { startPostgres } from '../test/support/postgres/postgres-server.ts'
import type { Member } from '../test/support/processes/ensemble.ts'
import { startShop } from '../test/system/acceptance/stores/flows/shop.ts'
import { programOf } from '../test/system/acceptance/stores/flows/trial.ts'
import { byTurns } from './by-turns.ts'
import { startDurableRedis } from './compare/systems/redis.ts'
import type { Calls, DirectMapRequest } from './direct-map-replica.ts'
import { benchDirectory, environment } from './harness.ts'

type Replica = Member<DirectMapRequest>

const { values } = parseArgs({ options: { turns: { type: 'string', default: '7' } } })
/** The default of a direct map. */
const maxBytes = 2 ** 26
const count = 200
const paces = {
  'at 100 a second': { count: 40, pauseMs: 10 },
  'back to back': { count: 100, pauseMs: 0 },
}
// A checkpoint would add full pages at a moment that depends on the speed of the machine.
const database = await startPostgres({ settings: { checkpoint_timeout: '1d' } })
const endings: (() => Promise<unknown>)[] = [() => database.close()]

async function walBytes(): Promise<number> {
  const [row = {}] = await database.query("SELECT pg_current_wal_insert_lsn() - '0/0'")
  return Number(Object.values(row)[0])
}

/** With one caller, so that no two writes share a commit. */
async function wal(writer: Replica): Promise<void> {
  const calls = { type: 'set', count, valueBytes: 50_000 } as const
  await writer.ask({ ...calls, prefix: 'first', valueBytes: 1_000 })
  const before = await walBytes()
  await writer.ask({ ...calls, prefix: 'wal' })
  console.log(`WAL for a value of 50 KB: ${Math.round(((await walBytes()) - before) / count)} B`)
}

async function compare(
  title: string,
  redisPort: number,
  measure: (redisPort?: number) => Promise<number[]>,
): Promise<void> {
  const columns = [() => measure(), () => measure(redisPort)]
  const [own = NaN, redis = NaN] = await byTurns(Number(values.turns), columns)
  console.log(
    `${title}: ${own.toFixed(3)} ms, ${(own / redis).toFixed(2)} × Redis ${redis.toFixed(3)} ms`,
  )
}

async function reads(writer: Replica, reader: Replica, redisPort: number): Promise<void> {
  for (const [pace, timing] of Object.entries(paces)) {
    for (const valueBytes of [1_000, 50_000]) {
      const callsOf = (port?: number): Calls => ({
        ...timing,
        prefix: 'page',
        valueBytes,
        redisPort: port,
      })
      const read = (port?: number): Promise<number[]> =>
        reader.ask({ type: 'get', ...callsOf(port) })
      const what = `${valueBytes / 1_000} KB, ${pace}`
      await compare(`the first read on the other replica, ${what}`, redisPort, async (port) => {
        await writer.ask({ type: 'set', ...callsOf(port), pauseMs: 0 })
        return read(port)
      })
      await compare(`a hit, ${what}`, redisPort, read)
    }
  }
}

/** Needs a replica that has no large values yet. */
async function memory(replica: Replica): Promise<void> {
  await replica.ask({ type: 'set', prefix: 'warm', count, valueBytes: 100 })
  const request = { type: 'flood', totalBytes: 10 * maxBytes, valueBytes: 50_000 } as const
  const [idle = NaN, peak = NaN, end = NaN] = await replica.ask<number[]>(request, 120_000)
  const growth = (bytes: number): string => `${((bytes - idle) / maxBytes).toFixed(2)} × maxBytes`
  console.log(
    `memory with ten times maxBytes written, above an idle ${(idle / 2 ** 20).toFixed(0)} MiB: at most ${growth(peak)}, at the end ${growth(end)}`,
  )
}

try {
  console.log(Object.values(environment()).join('; '))
  const program = await programOf('bench/direct-map-replica.ts', 'current')
  const shop = await startShop<DirectMapRequest>([program, program], 0, [], database.address)
  endings.unshift(async () => shop[Symbol.asyncDispose]())
  const [leader, follower] = shop.replicas as [Replica, Replica]
  await wal(leader)
  await memory(follower)
  await reads(leader, follower, (await startDurableRedis(endings)).port)
} finally {
  for (const end of endings) await end()
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
