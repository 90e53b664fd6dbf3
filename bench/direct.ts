/**
 * `npm run bench -- direct [flags] [parts]`: direct channels beside logged ones and Redis, by turns in the same processes.
 * README.md lists the parts and their flags. Needs `redis-server` and PostgreSQL.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Redis } from 'ioredis'
import { startPostgres } from '../test/support/postgres/postgres-server.ts'
import { freePorts } from '../test/support/processes/free-ports.ts'
import { bundled } from '../test/support/processes/one-file.ts'
import { ServiceProcess } from '../test/support/processes/service-process.ts'
import { sleep } from '../test/support/processes/waiting.ts'
import type { Request, Settings, Way } from './direct-process.ts'
import { chosenParts, median } from './harness.ts'

type Process = ServiceProcess<Request>

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '30' },
  },
})
const parts: Record<string, () => Promise<void>> = {
  two: () => compare(2),
  three: () => compare(3),
  wal,
}
const ways: readonly Way[] = ['direct', 'logged', 'redis', 'io-direct', 'io-logged', 'io-redis']
const pacedCount = 200
const program = await bundled('bench/direct-process.ts')
const folder = mkdtempSync(join(process.env['BENCH_DIR'] ?? tmpdir(), 'conclave-'))
const running: Pick<Process, 'kill'>[] = []

async function start(settings: Settings): Promise<Process> {
  const command = [process.execPath, '--no-warnings', program, JSON.stringify(settings)]
  const started = new ServiceProcess<Request>({ command })
  running.push(started)
  await started.nextNotice()
  return started
}

/** The first replica sends, and the others receive. */
async function startReplicas(count: number, ensemble: string, redisPort?: number) {
  const replicas: Process[] = []
  for (const port of await freePorts(count)) {
    const own = { dir: join(folder, String(port)), listen: { host: '127.0.0.1', port } }
    const options = { ...own, ensemble, secret: 'the secret of this bench' }
    const role = replicas.length === 0 ? 'sender' : 'receiver'
    replicas.push(await start({ role, options, ...(redisPort && { redisPort }) }))
  }
  return replicas as [Process, Process, ...Process[]]
}

async function compare(replicaCount: number): Promise<void> {
  const [port = 0] = await freePorts(1)
  const command = ['redis-server', '--port', String(port), '--bind', '127.0.0.1', '--save', '']
  running.push(new ServiceProcess({ command, channel: 'none' }))
  const redis = new Redis(port, '127.0.0.1').on('error', () => undefined)
  running.push({
    kill: () =>
      redis.quit().then(
        () => undefined,
        () => redis.disconnect(),
      ),
  })
  await redis.ping().catch((cause: unknown) => {
    throw new Error('Redis does not start: install redis-server', { cause })
  })
  const postgres = await startPostgres({ isDurable: true })
  running.push({ kill: () => postgres.close() })
  const replicas = await startReplicas(replicaCount, postgres.address, port)
  const [sender, ...receivers] = replicas
  const browser = await start({ role: 'browser' })
  for (const way of ways.filter((one) => one.startsWith('io-'))) {
    const urlAt = async (one: Process): Promise<string> =>
      `http://127.0.0.1:${(await one.ask<Record<Way, number>>(['ports']))[way]}`
    await browser.ask(['browse', [await urlAt(replicas[1]), await urlAt(sender)]])
  }
  const cpuMs = async (): Promise<number> => {
    const ofRedis = [...(await redis.info('cpu')).matchAll(/^used_cpu_(?:sys|user):(\S+)/gm)]
    const all = await Promise.all([...replicas, browser].map((one) => one.ask<number>(['cpuMs'])))
    return [...all, ...ofRedis.map((one) => 1_000 * Number(one[1]))].reduce((a, b) => a + b)
  }
  const endsOf = (way: Way): Process[] => (way.startsWith('io-') ? [browser] : receivers)
  const flood = (way: Way, ms: number): Promise<number> =>
    sender.ask(['flood', { way, ms, receiverCount: endsOf(way).length }])
  const seen = [] as Figure[]
  for (const way of ways) await flood(way, 1_500)
  for (let round = 0; round < Number(values.rounds); round += 1) {
    // Let the uploads and collections of the floods end.
    await sleep(1_000)
    for (const way of ways) {
      const beforeMs = await cpuMs()
      await sender.ask(['pace', { way, turns: pacedCount, perTurn: 1 }])
      const all = endsOf(way).map((one) => one.ask<number[]>(['latencies', pacedCount]))
      const latencyMs = median((await Promise.all(all)).flat())
      seen.push({ way, key: 'latencyMs', value: latencyMs })
      seen.push({ way, key: 'cpuMs', value: ((await cpuMs()) - beforeMs) / pacedCount })
    }
    for (const way of ways) seen.push({ way, key: 'rate', value: await flood(way, 1_000) })
  }
  printTable(replicaCount, seen)
}

interface Figure {
  readonly way: Way
  readonly key: 'latencyMs' | 'cpuMs' | 'rate'
  readonly value: number
}

function printTable(replicaCount: number, seen: readonly Figure[]): void {
  console.log(
    `\n| ${replicaCount} replicas | direct | logged | Redis | direct / Redis |\n|---|---|---|---|---|`,
  )
  const rows = [
    ['time until received, at 100/s', 'latencyMs'],
    ['CPU time of all processes for it', 'cpuMs'],
    ['rate, with 500 in flight', 'rate'],
  ] as const
  for (const [label, threeWays] of [
    ['', ways.slice(0, 3)],
    ['Socket.IO: ', ways.slice(3)],
  ] as const) {
    for (const [name, key] of rows) {
      const figures = threeWays.map((way) =>
        median(seen.filter((one) => one.way === way && one.key === key).map(({ value }) => value)),
      )
      const [ofDirect = NaN, , ofRedis = NaN] = figures
      const cells = figures.map((one) =>
        key === 'rate' ? `${Math.round(one)}/s` : `${one.toFixed(2)} ms`,
      )
      console.log(`| ${label}${name} | ${cells.join(' | ')} | ${(ofDirect / ofRedis).toFixed(2)} |`)
    }
  }
}

/** Logged channels come last, because their uploads continue afterwards. */
async function wal(): Promise<void> {
  const postgres = await startPostgres()
  running.push({ kill: () => postgres.close() })
  const [sender, receiver] = await startReplicas(2, postgres.address)
  const query = "SELECT pg_current_wal_lsn() - '0/0' AS wal"
  const walBytes = async (): Promise<number> =>
    Number((await postgres.query<{ wal: string }>(query))[0]?.wal)
  const seconds = Number(values.seconds)
  await sleep(15_000)
  console.log('\n| two replicas on PostgreSQL | WAL a day |\n|---|---|')
  for (const way of [undefined, 'direct', 'logged'] as const) {
    const beforeBytes = await walBytes()
    const perTurn = way === undefined ? 0 : 10
    await sender.ask(['pace', { way, turns: 100 * seconds, perTurn }], Infinity)
    await receiver.ask(['latencies', 100 * seconds * perTurn])
    const megabytes = (((await walBytes()) - beforeBytes) / 1e6 / seconds) * 86_400
    console.log(
      `| ${way === undefined ? 'idle' : `${way}, 1,000/s`} | ${megabytes.toFixed(0)} MB |`,
    )
  }
}

try {
  for (const part of chosenParts(parts, positionals)) {
    await part().finally(async () => {
      for (const one of running.splice(0).reverse()) await one.kill()
    })
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
