/** The lines `tunnel-…`: a pair with direct links, beside pairs that reach only their PostgreSQL, directly or through PgBouncer. */
import type { ReplicaOptions } from 'conclave'
import { benchLaunch } from '../../processes.ts'
import type { CompareOptions } from '../options.ts'
import { inNewQueue, queueSystemOf } from '../queue/compare-queues.ts'
import { adding } from '../queue/queue-lines.ts'
import type { QueueRequest } from '../queue/queue-process.ts'
import type { Call } from '../recipes/callers.ts'
import { describeMachine } from '../report/machine.ts'
import { resultOf, type Comparison, type Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { routes, startDurablePostgres, startPairOn, type Route } from '../systems/pair.ts'
import { callerCount, rateOfCalls, startCallers, withEndings, type Endings } from './callers.ts'
import { floodRows, idleRows } from './database-load.ts'
import { pgbenchRows } from './pgbench.ts'

/** Returns the rate of one round. */
type Measure = (seconds: number) => Promise<number>

const shape = `2 × ${callerCount}`
const callLines: readonly { name: string; title: string; operation: Call }[] = [
  { name: 'tunnel-locks', title: `lock, new names, ${shape}`, operation: 'lock-new' },
  { name: 'tunnel-writes', title: `map, set 100 B, ${shape}`, operation: 'map-set' },
  { name: 'tunnel-reads', title: `map, get 100 B, ${shape}`, operation: 'map-get' },
]
const jobLine = { name: 'tunnel-jobs', title: `jobs, added one by one, ${shape}` }
const pgbenchLine = { name: 'tunnel-pgbench' }
const loadLines = [
  { name: 'tunnel-idle', measure: idleRows },
  { name: 'tunnel-flood', measure: floodRows },
]
const rateLines = [...callLines, jobLine]
export const tunnelLines = [...rateLines, pgbenchLine, ...loadLines]

const about = `Conclave on Node.js ${process.versions.node}, two replicas on PostgreSQL with fsync`

async function startJobs(route: Route, endings: Endings): Promise<Measure> {
  const pair = await startPairOn<QueueRequest<ReplicaOptions>>(
    { database: await startDurablePostgres(endings), route },
    await benchLaunch('compare/queue/conclave-process.ts'),
    (options) => ({ type: 'connect', options }),
    endings,
  )
  const system = queueSystemOf(pair)
  return async (seconds) => (await inNewQueue(system, adding(callerCount), seconds))[0] ?? NaN
}

/** `columns` has one entry for each of the `routes`. The lines share the time of the warm-up. */
async function byTurns(
  title: string,
  columns: readonly Measure[],
  { rounds, seconds, warmUpSeconds }: CompareOptions,
): Promise<Row> {
  const rates: Record<string, number[]> = {}
  for (const measure of columns) await measure(warmUpSeconds / rateLines.length)
  for (let round = 0; round < rounds; round += 1)
    for (const [route, measure] of columns.map((one, at) => [routes[at] as Route, one] as const))
      (rates[route] ??= []).push(await measure(seconds))
  return { title, unit: '/s', kind: 'result', rounds: rates }
}

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareTunnel(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const isChosen = ({ name }: { readonly name: string }): boolean => options.names.includes(name)
  const environment = describeMachine([{ about }])
  const rows: Row[] = []
  /** Also prints each rate as a share of the direct one, or of that in the same column of `base`. */
  const report = (row: Row, base?: Row): void => {
    const baseOf = (route: Route) => (base ? resultOf(base, route) : resultOf(row, 'direct'))
    const shares = routes.map((one) =>
      ((resultOf(row, one) ?? NaN) / (baseOf(one) ?? NaN)).toFixed(2),
    )
    console.log(`${textOf(row, routes)}    ${shares.join(' : ')}`)
    rows.push(row)
    onLine({ environment, systems: routes, rows })
  }
  console.log(`\n${headOf(routes)}`)

  if (callLines.some(isChosen)) {
    await withEndings(async (endings) => {
      const start = async (route: Route) =>
        startCallers({ database: await startDurablePostgres(endings), route }, endings)
      const pairs = await Promise.all(routes.map(start))
      for (const { title, operation } of callLines.filter(isChosen)) {
        const columns = pairs.map(
          (pair) => (seconds: number) => rateOfCalls(pair, { operation, seconds }),
        )
        report(await byTurns(title, columns, options))
      }
    })
  }
  if (isChosen(jobLine)) {
    await withEndings(async (endings) => {
      const columns = await Promise.all(routes.map((route) => startJobs(route, endings)))
      report(await byTurns(jobLine.title, columns, options))
    })
  }
  if (isChosen(pgbenchLine)) {
    const measured = await pgbenchRows(options)
    for (const row of measured) report(row, measured[0])
  }
  for (const { measure } of loadLines.filter(isChosen))
    for (const row of await measure()) report(row)
}
