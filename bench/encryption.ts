/**
 * `npm run bench -- encryption [--rounds 3] [--turns 7]`: what the TLS of the secret costs a write and a direct message. Two
 * services take turns, each a pair of replicas on PostgreSQL. One has no secret, which loopback allows, and so no TLS.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startPostgres } from '../test/support/postgres/postgres-server.ts'
import { freePorts } from '../test/support/processes/free-ports.ts'
import { bundled } from '../test/support/processes/one-file.ts'
import { ServiceProcess } from '../test/support/processes/service-process.ts'
import { until } from '../test/support/processes/waiting.ts'
import { byTurns } from './by-turns.ts'
import type { Request, Settings } from './direct-process.ts'
import { benchDirectory, environment, median } from './harness.ts'

type Replica = ServiceProcess<Request>
type Pair = readonly [leader: Replica, follower: Replica]

interface Line {
  readonly title: string
  readonly unit: 'µs' | 'a second'
  /** Takes a turn, and returns its samples. */
  readonly turn: (pair: Pair) => Promise<number[]>
}

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, turns: { type: 'string', default: '7' } },
})
const ms = 400
const inUs = (timesMs: readonly number[]): number[] => timesMs.map((one) => 1_000 * one)

const lines: readonly Line[] = [
  ...(['leader', 'follower'] as const).map((role, at): Line => ({
    title: `time of a write at the ${role}`,
    unit: 'µs',
    turn: async (pair) => inUs(await pair[at === 0 ? 0 : 1].ask<number[]>(['writeTimes', ms])),
  })),
  {
    title: 'rate of writes, with 48 callers at each replica',
    unit: 'a second',
    async turn(pair) {
      const rates = pair.map((one) => one.ask<number>(['writeRate', { ms, callerCount: 48 }]))
      return [(await Promise.all(rates)).reduce((a, b) => a + b)]
    },
  },
  {
    title: 'time of a direct message, at 100 a second',
    unit: 'µs',
    async turn([sender, receiver]) {
      const turns = ms / 10
      await sender.ask(['pace', { way: 'direct', turns, perTurn: 1 }])
      return inUs(await receiver.ask<number[]>(['latencies', turns]))
    },
  },
  {
    title: 'rate of direct messages, with 500 in flight',
    unit: 'a second',
    turn: async ([sender]) => [
      await sender.ask<number>(['flood', { way: 'direct', ms, receiverCount: 1 }]),
    ],
  },
]

const program = await bundled('bench/direct-process.ts')
const postgres = await startPostgres()
const running: Replica[] = []

async function startPair(name: string, ports: readonly number[], secret?: string): Promise<Pair> {
  const replicas: Replica[] = []
  const ensemble = new URL(postgres.address)
  ensemble.searchParams.set('conclave.prefix', name)
  for (const [at, port] of ports.entries()) {
    const own = {
      dir: join(benchDirectory(), `${name}-${at}`),
      listen: { host: '127.0.0.1', port },
    }
    const options = { ...own, ensemble: ensemble.href, secret }
    const settings: Settings = { role: at === 0 ? 'sender' : 'receiver', options }
    const command = [process.execPath, '--no-warnings', program, JSON.stringify(settings)]
    const replica = new ServiceProcess<Request>({ command })
    running.push(replica)
    replicas.push(replica)
    await replica.nextNotice()
  }
  const pair = replicas as [Replica, Replica]
  await until('both replicas vote', async () => (await pair[0].ask<number>(['voterCount'])) === 2)
  return pair
}

/** Returns the figures of each line with new processes, the plain one first. */
async function measure(round: number): Promise<number[][]> {
  const ports = await freePorts(4)
  const pairs = await Promise.all([
    startPair(`plain-${round}`, ports.slice(0, 2)),
    startPair(`encrypted-${round}`, ports.slice(2), 'the secret of this bench'),
  ])
  const figures = new Map<Line, number[]>()
  // Each rate comes before its time, and warms the code up.
  for (const line of lines.toReversed()) {
    const columns = pairs.map((pair) => () => line.turn(pair))
    figures.set(line, await byTurns(Number(values.turns), columns))
  }
  for (const replica of running.splice(0)) await replica.kill()
  return lines.map((line) => figures.get(line) ?? [])
}

try {
  console.log(Object.values(environment()).join('; '))
  const rounds: number[][][] = []
  while (rounds.length < Number(values.rounds)) rounds.push(await measure(rounds.length))
  console.log('\n| two replicas on PostgreSQL | plain | encrypted | change | in each round |')
  console.log('|---|--:|--:|--:|---|')
  for (const [at, { title, unit }] of lines.entries()) {
    const pairs = rounds.map((round) => round[at] ?? [])
    const changes = pairs.map(([plain = NaN, encrypted = NaN]) => 100 * (encrypted / plain - 1))
    const cells = [0, 1].map((column) => median(pairs.map((pair) => pair[column] ?? NaN)))
    const figures = cells.map((one) => `${one.toFixed(0)} ${unit}`).join(' | ')
    const each = changes.map((one) => one.toFixed(1)).join(', ')
    console.log(`| ${title} | ${figures} | ${median(changes).toFixed(1)} % | ${each} |`)
  }
} finally {
  for (const replica of running) await replica.kill()
  await postgres.close()
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
