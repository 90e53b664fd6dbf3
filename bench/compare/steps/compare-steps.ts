/** The lines `steps-…`: a backlog of jobs with three steps, beside DBOS on the same PostgreSQL. */
import { readFileSync } from 'node:fs'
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

interface StepLine {
  readonly name: string
  readonly jobCount: number
  readonly slots: number
}

/** `prepare` runs between the adds and the start of the workers. */
type Contender<Request = QueueRequest> = QueueSystem<Request> & {
  readonly prepare?: () => Promise<unknown>
}

export const stepLines: readonly StepLine[] = [
  { name: 'steps-10', jobCount: 3_000, slots: 10 },
  { name: 'steps-100', jobCount: 5_000, slots: 100 },
]
const warmUpLine = { jobCount: 500, slots: 10 }
let queueCount = 0

/** Starts dbos-process.ts of the folder. */
export async function startDbos<Request = QueueRequest>(
  database: string,
  endings: Endings,
  folder = 'steps',
): Promise<Contender<Request>> {
  const start = async (): Promise<QueueProcess<Request>> => {
    const one = await startScript<Request | QueueRequest<string>>(
      `compare/${folder}/dbos-process.ts`,
    )
    endings.push(() => one.kill())
    await one.ask({ type: 'connect', options: database })
    return one
  }
  // The package does not export its manifest.
  const manifest = new URL('../../package.json', import.meta.resolve('@dbos-inc/dbos-sdk'))
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
  return {
    about: `DBOS ${version} on the same PostgreSQL`,
    processes: [await start(), await start()],
    holderPids: [],
    // Otherwise its queries are planned for an empty table.
    prepare: () => queryAt(database, 'VACUUM ANALYZE dbos.workflow_status'),
  }
}

async function drain(system: Contender, { jobCount, slots }: typeof warmUpLine): Promise<number> {
  const name = `s${(queueCount += 1)}`
  for (const one of system.processes) await one.ask({ type: 'open', name, slots, hasSteps: true })
  await askBoth(system, { type: 'fill', count: jobCount / 2 })
  await system.prepare?.()
  const [rate = NaN] = await rateOf(system, { type: 'work' })
  await askBoth(system, { type: 'close' })
  // The next round should not pay for this one's garbage.
  await sleep(500)
  return rate
}

/** Measures the lines, with the systems by turns. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareSteps(
  { names, rounds, warmUpSeconds, without, released }: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const endings: Endings = []
  try {
    const conclave = await startConclave(endings)
    const columns = new Map<string, Contender>([['Conclave', conclave]])
    if (released) columns.set(releasedName, await startReleased(endings))
    if (!without.includes('DBOS')) columns.set('DBOS', await startDbos(conclave.database, endings))
    for (const one of columns.values())
      for (const untilMs = performance.now() + 1_000 * warmUpSeconds; performance.now() < untilMs;)
        await drain(one, warmUpLine)

    const systems = [...columns.keys()]
    const environment = describeMachine([...columns.values()])
    const rows: Row[] = []
    console.log(`\n${headOf(systems)}`)
    for (const line of stepLines.filter(({ name }) => names.includes(name))) {
      const rates: Record<string, number[]> = {}
      for (let round = 0; round < rounds; round += 1)
        for (const [column, one] of columns) (rates[column] ??= []).push(await drain(one, line))
      const title = `${line.jobCount.toLocaleString('en')} jobs of three steps, 2 × ${line.slots} slots`
      const row: Row = { title, unit: '/s', kind: 'result', rounds: rates }
      console.log(textOf(row, systems))
      rows.push(row)
      onLine({ environment, systems, rows })
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}
