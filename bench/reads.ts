/**
 * `npm run bench -- reads [flags] [parts]`: linearizable reads on the follower of two replicas, beside the last release and
 * one Redis, and what their leases cost the writes. README.md lists the parts.
 */
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { Status } from 'conclave'
import type { Member } from '../test/support/processes/ensemble.ts'
import { until } from '../test/support/processes/waiting.ts'
import { startShop } from '../test/system/acceptance/stores/flows/shop.ts'
import { programOf, type Version } from '../test/system/acceptance/stores/flows/trial.ts'
import { byTurns } from './by-turns.ts'
import { startDurableRedis } from './compare/systems/redis.ts'
import { benchDirectory, chosenParts, environment } from './harness.ts'
import type { CallsRequest, Work } from './calls-replica.ts'

type Replica = Member<CallsRequest>

/** Two replicas, and where their calls go. */
interface Column {
  readonly leader: Replica
  readonly follower: Replica
  readonly redisPort?: number
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { turns: { type: 'string', default: '7' }, trials: { type: 'string', default: '5' } },
})
const endings: (() => Promise<unknown>)[] = []
const endAll = (): Promise<unknown> => Promise.all(endings.splice(0).map((end) => end()))
const manyKeys = 100_000

async function replicasOf(version: Version, count: number): Promise<readonly Replica[]> {
  const program = await programOf('bench/calls-replica.ts', version)
  const shop = await startShop<CallsRequest>(Array<string>(count).fill(program))
  endings.push(() => Promise.resolve(shop[Symbol.asyncDispose]()))
  return shop.replicas
}

/** The last release, this checkout and Redis, each with `keyCount` keys. */
async function columnsOf(keyCount: number): Promise<Column[]> {
  const columns: Column[] = []
  for (const version of ['released', 'current'] as const) {
    const [leader, follower] = (await replicasOf(version, 2)) as [Replica, Replica]
    columns.push({ leader, follower })
  }
  columns.push({ ...(columns[1] as Column), redisPort: (await startDurableRedis(endings)).port })
  for (const { leader, redisPort } of columns)
    await leader.ask({ type: 'fill', keyCount, redisPort })
  return columns
}

async function compare(
  title: string,
  unit: 'ms' | '/s',
  columns: readonly Column[],
  measure: (column: Column) => Promise<number[]>,
): Promise<void> {
  const figures = await byTurns(
    Number(values.turns),
    columns.map((one) => () => measure(one)),
  )
  const [released = NaN, current = NaN, redis] = figures
  const text = (one: number): string =>
    unit === 'ms' ? `${one.toFixed(3)} ms` : `${one.toFixed(0)}/s`
  const cell = (one: number): string => `${text(one)} (${(one / (redis ?? released)).toFixed(2)})`
  const rival = redis === undefined ? '' : `; Redis ${text(redis)}`
  console.log(`${title}: released ${cell(released)}; current ${cell(current)}${rival}`)
}

const paced = ({ follower, redisPort }: Column, keyCount: number): Promise<number[]> =>
  follower.ask({ type: 'timed', call: 'get', keyCount, redisPort, count: 100, pauseMs: 10 })
const rate = ({ follower, redisPort }: Column, work: Work): Promise<number[]> =>
  follower.ask({ type: 'rate', ...work, redisPort, callerCount: 96, forMs: 1_000 })

/** Runs `measure` while the replica makes 100 calls a second. Returns its result, and the times of those calls. */
async function beside<T>(
  replica: Replica,
  work: Work,
  measure: () => Promise<T>,
): Promise<[T, number[]]> {
  await replica.ask({ type: 'begin', ...work })
  return [await measure(), await replica.ask<number[]>({ type: 'end' })]
}

async function few(): Promise<void> {
  const columns = await columnsOf(96)
  await compare('get at 100 a second', 'ms', columns, (one) => paced(one, 1))
  await compare('get with 96 callers', '/s', columns, (one) =>
    rate(one, { call: 'get', keyCount: 96 }),
  )
}

async function many(): Promise<void> {
  const columns = await columnsOf(manyKeys)
  const whileWritten = async (one: Column, measure: () => Promise<number[]>): Promise<number[]> =>
    (
      await beside(one.leader, { call: 'set', keyCount: 1_000, redisPort: one.redisPort }, measure)
    )[0]
  await compare('get among 100,000 keys at 100 a second', 'ms', columns, (one) =>
    whileWritten(one, () => paced(one, manyKeys)),
  )
  await compare('get among 100,000 keys with 96 callers', '/s', columns, (one) =>
    whileWritten(one, () => rate(one, { call: 'get', keyCount: manyKeys })),
  )
  const memories = columns
    .slice(0, 2)
    .map(({ follower }) => follower.ask<number[]>({ type: 'memory' }))
  const [released, current] = (await Promise.all(memories)).map(([mebibytes = NaN]) =>
    mebibytes.toFixed(0),
  )
  console.log(`resident memory of the follower: released ${released} MiB; current ${current} MiB`)
}

async function routes(): Promise<void> {
  const columns = await columnsOf(0)
  for (const call of ['route-rolling', 'route-session'] as const)
    await compare(`${call} with 96 callers`, '/s', columns, (one) =>
      rate(one, { call, keyCount: 0 }),
    )
}

async function writes(): Promise<void> {
  const columns = (await columnsOf(1)).slice(0, 2)
  for (const role of ['leader', 'follower'] as const) {
    await compare(`set on the ${role}, while both read`, 'ms', columns, async (one) => {
      for (const replica of [one.leader, one.follower])
        await replica.ask({ type: 'timed', call: 'get', keyCount: 1, count: 1, pauseMs: 0 })
      return one[role].ask({ type: 'timed', call: 'set', keyCount: 100, count: 300, pauseMs: 0 })
    })
  }
}

const events: Record<string, (replica: Replica) => Promise<unknown>> = {
  'a follower stops': (replica) => replica.close(),
  'a follower is killed': (replica) => replica.kill(),
  'a follower freezes': async (replica) => {
    replica.process.signal('SIGSTOP')
    await sleep(2_000)
    await replica.kill()
  },
  'the leader stops': (replica) => replica.close(),
  'the leader is killed': (replica) => replica.kill(),
}

/** Three replicas that have just read. One writes, and another one meets the event. */
async function pauses(): Promise<void> {
  const replicas = await replicasOf('current', 3)
  await replicas[0]?.ask({ type: 'fill', keyCount: 1 })
  const statuses = (): Promise<Status[]> =>
    Promise.all(replicas.map((one) => one.ask<Status>({ type: 'status' })))
  for (const [title, happen] of Object.entries(events)) {
    const seen: string[] = []
    for (let trial = 0; trial < Number(values.trials); trial += 1) {
      await until('three voters', async () =>
        (await statuses()).every(
          ({ ready, members }) =>
            ready && members.filter(({ role }) => role === 'voter').length === 3,
        ),
      )
      for (const one of replicas)
        await one.ask({ type: 'timed', call: 'get', keyCount: 1, count: 30, pauseMs: 10 })
      const roles = (await statuses()).map(({ role }) => role)
      const victimAt = title.includes('leader')
        ? roles.indexOf('leader')
        : roles.lastIndexOf('follower')
      const [victim, writer] = [replicas[victimAt], replicas[roles.indexOf('follower')]] as [
        Replica,
        Replica,
      ]
      const [, timesMs] = await beside(writer, { call: 'set', keyCount: 100 }, () =>
        happen(victim).then(() => sleep(1_500)),
      )
      const [longestMs = NaN, nextMs = NaN] = timesMs.sort((a, b) => b - a)
      seen.push(`${longestMs.toFixed(0)} (${nextMs.toFixed(0)})`)
      await victim.start()
    }
    console.log(`${title}: the longest write (the next), in ms: ${seen.join(', ')}`)
  }
}

const parts: Record<string, () => Promise<void>> = { few, many, routes, writes, pauses }
try {
  console.log(Object.values(environment()).join('; '))
  for (const part of chosenParts(parts, positionals)) {
    await part()
    await endAll()
  }
} finally {
  await endAll()
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
