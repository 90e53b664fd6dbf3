/** The lines `groups-…`: a backlog in groups with a limit, beside the same without groups, and beside pg-boss on the same PostgreSQL. */
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { queryAt } from '../../../test/support/postgres/postgres-server.ts'
import { startScript } from '../../processes.ts'
import type { CompareOptions } from '../options.ts'
import { startConclave, startReleased } from '../queue/compare-queues.ts'
import { askBoth, rateOf, type QueueProcess, type QueueSystem } from '../queue/queue-lines.ts'
import type { QueueRequest } from '../queue/queue-process.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { releasedName } from '../systems/last-release.ts'

type Endings = (() => Promise<unknown>)[]

interface GroupLine {
  readonly name: string
  readonly title: string
  readonly jobCount: number
  readonly groupCount: number
  readonly jobMs?: number
}

/** One column. `prepare` runs between the adds and the start of the workers. */
interface Contender {
  readonly system: QueueSystem
  readonly hasGroups: boolean
  readonly prepare?: () => Promise<unknown>
}

const [slots, maxPerGroup] = [100, 2]
/** A round that takes longer reports the rate until then. */
const maxRoundMs = 20_000
const { version } = createRequire(import.meta.url)('pg-boss/package.json') as { version: string }
let queueCount = 0

export const groupLines: readonly GroupLine[] = [
  {
    name: 'groups-many',
    title: '50,000 empty jobs, 10,000 groups',
    jobCount: 50_000,
    groupCount: 10_000,
  },
  {
    name: 'groups-slow',
    title: '10,000 jobs of 20 ms, 100 groups',
    jobCount: 10_000,
    groupCount: 100,
    jobMs: 20,
  },
  {
    name: 'groups-tenth',
    title: '5,000 empty jobs, 1,000 groups',
    jobCount: 5_000,
    groupCount: 1_000,
  },
]

export async function startPgBoss(database: string, endings: Endings): Promise<Contender> {
  const start = async (): Promise<QueueProcess> => {
    const one = await startScript<QueueRequest<string>>('compare/groups/pg-boss-process.ts')
    endings.push(() => one.kill())
    await one.ask({ type: 'connect', options: database })
    return one
  }
  const about = `pg-boss ${version} on the same PostgreSQL`
  return {
    system: { about, processes: [await start(), await start()], holderPids: [] },
    hasGroups: true,
    // Otherwise its queries are planned for an empty table.
    prepare: () => queryAt(database, 'VACUUM ANALYZE pgboss.job'),
  }
}

async function drain({ system, hasGroups, prepare }: Contender, line: GroupLine): Promise<number> {
  const { jobCount, groupCount, jobMs } = line
  const name = `g${(queueCount += 1)}`
  for (const one of system.processes)
    await one.ask({ type: 'open', name, slots, ...(hasGroups && { maxPerGroup }) })
  await askBoth(system, { type: 'fill', count: jobCount / 2, ...(hasGroups && { groupCount }) })
  await prepare?.()
  const [rate = NaN] = await rateOf(system, { type: 'work', jobMs }, maxRoundMs)
  await askBoth(system, { type: 'close' })
  // The next round should not pay for this one's garbage.
  await sleep(500)
  return rate
}

/** Measures the lines, with the columns by turns. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareGroups(
  { names, rounds, warmUpSeconds, without, released }: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const endings: Endings = []
  try {
    const { database, ...system } = await startConclave(endings)
    const own = [true, false].map((hasGroups): Contender => ({ system, hasGroups }))
    const columns = new Map(own.map((one) => [one.hasGroups ? 'Conclave' : 'without groups', one]))
    if (released) {
      own.push({ system: await startReleased(endings), hasGroups: true })
      columns.set(releasedName, own.at(-1) as Contender)
    }
    if (!without.includes('pg-boss')) columns.set('pg-boss', await startPgBoss(database, endings))
    for (const untilMs = performance.now() + 1_000 * warmUpSeconds; performance.now() < untilMs;)
      for (const one of own) await drain(one, { ...(groupLines[2] as GroupLine), groupCount: 100 })

    const systems = [...columns.keys()]
    const environment = describeMachine([...new Set(columns.values().map((one) => one.system))])
    const rows: Row[] = []
    console.log(`\n${headOf(systems)}`)
    for (const line of groupLines.filter(({ name }) => names.includes(name))) {
      const rates: Record<string, number[]> = {}
      for (let round = 0; round < rounds; round += 1)
        for (const [column, one] of columns) (rates[column] ??= []).push(await drain(one, line))
      const row: Row = { title: line.title, unit: '/s', kind: 'result', rounds: rates }
      console.log(textOf(row, systems))
      rows.push(row)
      onLine({ environment, systems, rows })
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}
