/** The lines `queue-…`: `app.queue` on two replicas with PostgreSQL, beside BullMQ on a Redis. Both sync every write. */
import { createRequire } from 'node:module'
import type { ReplicaOptions } from 'conclave'
import type { Member } from '../../../test/support/processes/ensemble.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import type { CompareOptions } from '../options.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { releasedLaunch, releasedName } from '../systems/last-release.ts'
import { startPair } from '../systems/pair.ts'
import { startDurableRedis } from '../systems/redis.ts'
import {
  adding,
  queueLines,
  type QueueLine,
  type QueueProcess,
  type QueueSystem,
} from './queue-lines.ts'
import { concurrency, type QueueRequest } from './queue-process.ts'

type Endings = (() => Promise<unknown>)[]
type Systems = ReadonlyMap<string, QueueSystem>

const { version } = createRequire(import.meta.url)('bullmq/package.json') as { version: string }
let queueCount = 0

/** Starts conclave-process.ts of the folder. `database` is the address of its PostgreSQL. */
export async function startConclave<Request = QueueRequest>(
  endings: Endings,
  folder = 'queue',
  launch: typeof releasedLaunch = benchLaunch,
): Promise<QueueSystem<Request> & { database: string }> {
  let database = ''
  const joining = (options: ReplicaOptions): Request | QueueRequest<ReplicaOptions> => {
    database = (options.ensemble as string).replace(/\?.*/, '')
    return { type: 'connect', options }
  }
  const pair = await startPair(
    await launch(`compare/${folder}/conclave-process.ts`),
    joining,
    endings,
  )
  return { ...queueSystemOf<Request>(pair), database }
}

/** Starts the same with the last release, on a PostgreSQL of its own. */
export async function startReleased(endings: Endings): Promise<QueueSystem> {
  const system = await startConclave(endings, 'queue', releasedLaunch)
  return { ...system, about: `Conclave ${releasedName} likewise` }
}

export function queueSystemOf<Request = QueueRequest>(
  pair: readonly Member<NoInfer<Request> | QueueRequest<ReplicaOptions>>[],
): QueueSystem<Request> {
  return {
    about: `Conclave on Node.js ${process.versions.node}, two replicas on PostgreSQL with fsync`,
    processes: [pair[0] as QueueProcess<Request>, pair[1] as QueueProcess<Request>],
    holderPids: pair.map((one) => one.process.pid),
  }
}

/** Starts bullmq-process.ts of the folder. */
export async function startBullMq<Request = QueueRequest>(
  endings: Endings,
  folder = 'queue',
): Promise<QueueSystem<Request>> {
  let redisPid = 0
  const options = await startDurableRedis(endings, (pid) => (redisPid = pid))
  const start = async (): Promise<QueueProcess<Request>> => {
    const one = await startScript<Request | QueueRequest<typeof options>>(
      `compare/${folder}/bullmq-process.ts`,
    )
    endings.push(() => one.kill())
    await one.ask({ type: 'connect', options })
    return one
  }
  return {
    about: `BullMQ ${version} on one Redis with appendfsync always`,
    processes: [await start(), await start()],
    holderPids: [redisPid],
  }
}

async function withSystems(
  { without, released }: CompareOptions,
  use: (systems: Systems) => Promise<void>,
): Promise<void> {
  const endings: Endings = []
  try {
    const systems = new Map<string, QueueSystem>([['Conclave', await startConclave(endings)]])
    if (released) systems.set(releasedName, await startReleased(endings))
    if (!without.includes('BullMQ, Redis')) systems.set('BullMQ, Redis', await startBullMq(endings))
    await use(systems)
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

export async function inNewQueue(
  system: QueueSystem,
  measure: QueueLine['measure'],
  seconds: number,
): Promise<readonly number[]> {
  const name = `q${(queueCount += 1)}`
  for (const one of system.processes) await one.ask({ type: 'open', name })
  const figures = await measure(system, 1_000 * seconds)
  for (const one of system.processes) await one.ask({ type: 'close' })
  return figures
}

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareQueues(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const { names, rounds, seconds, warmUpSeconds } = options
  const lines = queueLines.filter(({ name }) => names.includes(name))
  const rows: Row[] = []
  /** `inRound` provides the systems of one round. */
  const measureLine = async (
    line: QueueLine,
    inRound: (use: (systems: Systems) => Promise<void>) => Promise<void>,
  ): Promise<void> => {
    const byTitle = line.titles.map((title) => ({ title, rounds: {} as Record<string, number[]> }))
    let last: Systems = new Map()
    for (let round = 0; round < rounds; round += 1) {
      await inRound(async (systems) => {
        for (const [column, system] of (last = systems)) {
          const figures = await inNewQueue(system, line.measure, seconds)
          for (const [at, one] of byTitle.entries())
            (one.rounds[column] ??= []).push(figures[at] ?? NaN)
        }
      })
    }
    const systems = [...last.keys()]
    if (rows.length === 0) console.log(`\n${headOf(systems)}`)
    for (const one of byTitle) {
      const row: Row = { ...one, unit: line.unit, kind: 'result' }
      console.log(textOf(row, systems))
      rows.push(row)
    }
    onLine({ environment: describeMachine([...last.values()]), systems, rows })
  }

  const warm = lines.filter(({ leavesJobs }) => leavesJobs !== true)
  if (warm.length > 0) {
    await withSystems(options, async (systems) => {
      // The code of a commit is compiled only after thousands of them, and large batches make few.
      for (const system of systems.values())
        for (const callerCount of [1, concurrency])
          await inNewQueue(system, adding(callerCount), warmUpSeconds / 2)
      for (const line of warm) await measureLine(line, (use) => use(systems))
    })
  }
  for (const line of lines)
    if (line.leavesJobs === true) await measureLine(line, (use) => withSystems(options, use))
}
