/**
 * `npm run bench -- limits [--turns 7] [parts]`: a limiter with `exact: false` on two replicas and PostgreSQL, beside one
 * Redis. README.md lists the parts.
 */
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { startPostgres } from '../test/support/postgres/postgres-server.ts'
import type { Member } from '../test/support/processes/ensemble.ts'
import { startShop } from '../test/system/acceptance/stores/flows/shop.ts'
import { programOf, type Version } from '../test/system/acceptance/stores/flows/trial.ts'
import { byTurns } from './by-turns.ts'
import { startDurableRedis } from './compare/systems/redis.ts'
import { benchDirectory, chosenParts, environment } from './harness.ts'
import type { LimitsRequest } from './limits-replica.ts'

type Replica = Member<LimitsRequest>
type Pair = readonly [Replica, Replica]

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { turns: { type: 'string', default: '7' } },
})
const database = await startPostgres({ isDurable: true })
const endings: (() => Promise<unknown>)[] = []
const endAll = (): Promise<unknown> => Promise.all(endings.splice(0).map((end) => end()))
let serviceCount = 0

async function pairOf(...versions: Version[]): Promise<Pair> {
  const programs: string[] = []
  for (const version of versions) programs.push(await programOf('bench/limits-replica.ts', version))
  const url = `${database.address}?conclave.prefix=service-${(serviceCount += 1)}`
  const shop = await startShop<LimitsRequest>(programs, 0, [], url)
  endings.push(() => Promise.resolve(shop[Symbol.asyncDispose]()))
  return shop.replicas as Pair
}

async function sumOf(pair: Pair, request: LimitsRequest): Promise<number> {
  const [one, other] = await Promise.all(pair.map((replica) => replica.ask<number>(request)))
  return (one ?? NaN) + (other ?? NaN)
}

function rangeOf(counts: readonly number[]): string {
  const mean = counts.reduce((sum, count) => sum + count) / counts.length
  return `${Math.min(...counts)} to ${Math.max(...counts)}, ${mean.toFixed(2)} on average`
}

/** Prints how many attempts pass a limit of 5: of 20 at once, and of 20 that come 10 ms apart at the replicas by turns. */
async function attempts(title: string, pair: Pair, burstCount: number): Promise<void> {
  const [bursts, rows] = [[] as number[], [] as number[]]
  while (bursts.length < burstCount)
    bursts.push(
      await sumOf(pair, { type: 'burst', key: `burst-${bursts.length}`, count: 10, limit: 5 }),
    )
  while (rows.length < 20) {
    const request = { type: 'burst', key: `row-${rows.length}`, count: 1, limit: 5 } as const
    let count = 0
    for (let at = 0; at < 20; at += 1)
      count += await sleep(10).then(() => pair[at % 2 === 0 ? 0 : 1].ask<number>(request))
    rows.push(count)
  }
  console.log(
    `${title}: ${burstCount} bursts pass ${rangeOf(bursts)}; 20 rows pass ${rangeOf(rows)}`,
  )
}

async function rollout(): Promise<void> {
  await attempts('the last release', await pairOf('released', 'released'), 200)
  await attempts('one replica of each', await pairOf('released', 'current'), 200)
}

async function speed(): Promise<void> {
  const pair = await pairOf('current', 'current')
  const ports = [undefined, (await startDurableRedis(endings)).port]
  const compare = async (title: string, measure: (redisPort?: number) => Promise<number[]>) => {
    const columns = ports.map((port) => () => measure(port))
    const [own = NaN, redis = NaN] = await byTurns(Number(values.turns), columns)
    const ratio = (own / redis).toFixed(2)
    console.log(`${title}: ${own.toPrecision(3)}, ${ratio} × Redis ${redis.toPrecision(3)}`)
  }
  // Of a limit of 1, no process has a share of its own.
  for (const pauseMs of [0, 5]) {
    await compare(`a take near its limit, after a pause of ${pauseMs} ms, in ms`, (redisPort) =>
      pair[1].ask({
        type: 'timed',
        limit: 1,
        count: pauseMs === 0 ? 500 : 100,
        pauseMs,
        redisPort,
      }),
    )
  }
  await compare('10,000 keys below their limits, 2 × 32 callers, a second', async (redisPort) => [
    await sumOf(pair, { type: 'rate', limit: 1_000_000, forMs: 1_000, redisPort }),
  ])
}

/** Each request has a new key and a small limit, so all takes are logged. */
async function commits(): Promise<void> {
  const pair = await pairOf('current', 'current')
  const [fromZxid, fromMs] = [await pair[0].ask<number>({ type: 'zxid' }), performance.now()]
  const request = { type: 'timed', limit: 5, count: 6_000, pauseMs: 5 } as const
  await Promise.all(pair.map((replica) => replica.ask(request)))
  const seconds = (performance.now() - fromMs) / 1_000
  const count = (await pair[0].ask<number>({ type: 'zxid' })) - fromZxid
  const rates = [2 * request.count, count].map((one) => (one / seconds).toFixed(2))
  console.log(`${rates.join(' requests a second cause ')} commits a second`)
}

async function frozen(): Promise<void> {
  const [one, other] = await pairOf('current', 'current')
  const timing = one.ask<number[]>({ type: 'timed', limit: 1, count: 600, pauseMs: 5 })
  await sleep(500)
  other.process.signal('SIGSTOP')
  const timesMs = (await timing).sort((a, b) => b - a).slice(0, 3)
  other.process.signal('SIGCONT')
  console.log(
    `the longest takes beside a frozen replica, in ms: ${timesMs.map(Math.round).join(', ')}`,
  )
}

const parts: Record<string, () => Promise<void>> = {
  bursts: async () => attempts('this version', await pairOf('current', 'current'), 1_000),
  rollout,
  speed,
  commits,
  frozen,
}
try {
  console.log(Object.values(environment()).join('; '))
  for (const part of chosenParts(parts, positionals)) {
    await part()
    await endAll()
  }
} finally {
  await endAll()
  await database.close()
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
