/**
 * `npm run bench -- tail [bulk] [groups] [single] [--jobs 1000000] [--bytes 200]`: a backlog that outgrows the memory of two replicas,
 * beside a short queue and pg-boss. Needs Linux and PostgreSQL.
 */
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { queryAt } from '../test/support/postgres/postgres-server.ts'
import { startPgBoss } from './compare/groups/compare-groups.ts'
import { cpuMicrosOf } from './compare/lines/resources.ts'
import { startConclave } from './compare/queue/compare-queues.ts'
import { askBoth, rateOf, type QueueSystem } from './compare/queue/queue-lines.ts'
import type { JobShape } from './compare/queue/queue-process.ts'
import { chosenParts } from './harness.ts'
import { anonymousMibOf } from './processes.ts'

type Endings = (() => Promise<unknown>)[]
type Service = QueueSystem & { readonly database: string }

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: 'string', default: '1000000' },
    bytes: { type: 'string', default: '200' },
  },
})
const [jobCount, jobBytes] = [Number(values.jobs), Number(values.bytes)]
/** A queue with this many jobs stays in memory, whatever their shape. */
const shortCount = 2 * Math.floor(Math.min(jobCount / 10, 2 ** 24 / (jobBytes + 1_000)) / 2)
const inGroups = { hasIds: true, groupCount: 1_000 }
const shapes = chosenParts<JobShape & { readonly title: string }>(
  {
    bulk: { title: 'in bulk' },
    groups: { title: 'in bulk, with ids and 1,000 groups', ...inGroups },
    single: { title: 'singly, with ids and 1,000 groups', ...inGroups, isSingly: true },
  },
  positionals,
)

/** Returns the CPU time of both replicas, and of all processes that their database has had. */
async function cpuMicrosIn({ holderPids, database }: Service): Promise<number> {
  const [row] = await queryAt<{ pid: string }>(
    database,
    "SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1) AS pid",
  )
  const server = Number(row?.pid)
  const children = readFileSync(`/proc/${server}/task/${server}/children`, 'utf8').match(/\d+/g)
  const pids = [...holderPids, ...(children ?? []).map(Number)]
  return pids.reduce((sum, pid) => sum + cpuMicrosIfRunning(pid), cpuMicrosOf(server, 'with ended'))
}

function cpuMicrosIfRunning(pid: number): number {
  try {
    return cpuMicrosOf(pid)
  } catch {
    return 0
  }
}

async function open(system: QueueSystem, name: string): Promise<void> {
  await askBoth(system, { type: 'open', name, jobBytes, hasDefaultSize: true })
}

/** Fills and drains a new queue. The adds are timed in the second half. */
async function measure(service: Service, name: string, count: number, shape: JobShape) {
  const fill = () => askBoth(service, { type: 'fill', count: Math.ceil(count / 4), ...shape })
  await open(service, name)
  await fill()
  const halfMicros = await cpuMicrosIn(service)
  await fill()
  const fullMicros = await cpuMicrosIn(service)
  const leaderMib = anonymousMibOf(service.holderPids[0] ?? 0)
  const [size] = await queryAt<{ mib: string }>(
    service.database,
    'SELECT pg_database_size(current_database()) >> 20 AS mib',
  )
  const [rate = NaN] = await rateOf(service, { type: 'work' })
  const drainMicros = ((await cpuMicrosIn(service)) - fullMicros) / count
  await askBoth(service, { type: 'close' })
  const addMicros = (fullMicros - halfMicros) / (count / 2)
  return { leaderMib, databaseMib: Number(size?.mib), addMicros, drainMicros, rate }
}

async function rateOfPgBoss(database: string, shape: JobShape, endings: Endings): Promise<number> {
  const { system, prepare } = await startPgBoss(database, endings)
  await open(system, 'long')
  await askBoth(system, { type: 'fill', count: jobCount / 2, ...shape, isSingly: false })
  await prepare?.()
  const [rate = NaN] = await rateOf(system, { type: 'work' })
  return rate
}

async function columnOf(shape: JobShape): Promise<Record<string, string>> {
  const endings: Endings = []
  try {
    const service = await startConclave(endings)
    await measure(service, 'warm-up', shortCount, shape)
    const short = await measure(service, 'short', shortCount, shape)
    const long = await measure(service, 'long', jobCount, shape)
    const rival = await rateOfPgBoss(service.database, shape, endings)
    const against = (own: number, other: number): string =>
      `${own.toFixed(0)} / ${other.toFixed(0)} = ${(own / other).toFixed(1)}`
    return {
      "the leader's memory, MiB": long.leaderMib.toFixed(0),
      "the database's size, MiB": String(long.databaseMib),
      'CPU µs of an add, against a short queue': against(long.addMicros, short.addMicros),
      'CPU µs of a drained job, likewise': against(long.drainMicros, short.drainMicros),
      'drained jobs a second, against pg-boss': against(long.rate, rival),
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

const columns: Record<string, string>[] = []
for (const shape of shapes) columns.push(await columnOf(shape))
const head = `${jobCount.toLocaleString('en')} jobs of ${jobBytes} B`
console.log(`| ${[head, ...shapes.map(({ title }) => title)].join(' | ')} |`)
console.log(`|---|${'--:|'.repeat(shapes.length)}`)
for (const title of Object.keys(columns[0] ?? {}))
  console.log(`| ${[title, ...columns.map((column) => column[title])].join(' | ')} |`)
