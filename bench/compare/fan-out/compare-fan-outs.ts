/** The lines `fan-out-…`: one job with many children, beside DBOS on the same PostgreSQL, and BullMQ on a Redis. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { CompareOptions } from '../options.ts'
import { startBullMq, startConclave } from '../queue/compare-queues.ts'
import type { QueueSystem } from '../queue/queue-lines.ts'
import { concurrency as slots } from '../queue/queue-process.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { startDbos } from '../steps/compare-steps.ts'
import type { FanOutRequest } from './fan-out-process.ts'

/** `prepare` runs before each round. */
type Contender = QueueSystem<FanOutRequest> & { readonly prepare?: () => Promise<unknown> }

export const fanOutLines = [1_000, 10_000].map((count) => ({ name: `fan-out-${count}`, count }))
const warmUpCount = 200
/** DBOS looks for new queues once a second. */
const settleMs = 1_500
let queueCount = 0

/** Runs `use` with the workers of new queues. */
async function inNewQueues<T>(
  { processes, prepare }: Contender,
  use: () => Promise<T>,
): Promise<T> {
  const name = `f${(queueCount += 1)}`
  for (const one of processes) await one.ask({ type: 'open', name, slots })
  await prepare?.()
  await sleep(settleMs)
  const result = await use()
  for (const one of processes) await one.ask({ type: 'close' })
  return result
}

/** Returns the children per second, from the add of the parent to its result. */
async function fanOut({ about, processes: [, second] }: Contender, count: number): Promise<number> {
  const startMs = performance.now()
  const sum = await second.ask<number>({ type: 'fan-out', count })
  if (sum !== (count * (count + 1)) / 2) throw new Error(`${about}: a child's result is missing`)
  return (1_000 * count) / (performance.now() - startMs)
}

/** Measures the lines, with the systems by turns. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareFanOuts(
  { names, rounds, warmUpSeconds, without }: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const endings: (() => Promise<unknown>)[] = []
  try {
    const conclave = await startConclave<FanOutRequest>(endings, 'fan-out')
    const columns = new Map<string, Contender>([['Conclave', conclave]])
    if (!without.includes('DBOS'))
      columns.set('DBOS', await startDbos(conclave.database, endings, 'fan-out'))
    if (!without.includes('BullMQ, Redis'))
      columns.set('BullMQ, Redis', await startBullMq(endings, 'fan-out'))
    for (const one of columns.values())
      await inNewQueues(one, async () => {
        for (
          const untilMs = performance.now() + 1_000 * warmUpSeconds;
          performance.now() < untilMs;
        )
          await fanOut(one, warmUpCount)
      })

    const systems = [...columns.keys()]
    const environment = describeMachine([...columns.values()])
    const rows: Row[] = []
    console.log(`\n${headOf(systems)}`)
    for (const { count } of fanOutLines.filter(({ name }) => names.includes(name))) {
      const rates: Record<string, number[]> = {}
      for (let round = 0; round < rounds; round += 1)
        for (const [column, one] of columns)
          (rates[column] ??= []).push(await inNewQueues(one, () => fanOut(one, count)))
      const title = `a job with ${count.toLocaleString('en')} children, 2 × ${slots} slots`
      const row: Row = { title, unit: '/s', kind: 'result', rounds: rates }
      console.log(textOf(row, systems))
      rows.push(row)
      onLine({ environment, systems, rows })
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}
