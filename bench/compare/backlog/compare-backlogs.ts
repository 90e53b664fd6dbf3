/** The lines `backlog` and `backlog-kept`: how fast some processes run empty jobs that are all due. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { CompareOptions } from '../options.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { releasedName } from '../systems/last-release.ts'
import { MissingProgram } from '../systems/system.ts'
import { backlogSystems, type BacklogSystem } from './backlog-systems.ts'
import { concurrency } from './backlog-worker.ts'

const jobCount = 5_000
const pollMs = 50

export const backlogLines = [
  { name: 'backlog', title: '5,000 due jobs, deleted when done', isRemoving: true },
  { name: 'backlog-kept', title: '5,000 due jobs, kept when done', isRemoving: false },
] as const

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareBacklogs(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const endings: (() => Promise<unknown>)[] = []
  try {
    const started = new Map<string, BacklogSystem>()
    for (const [name, start] of Object.entries(backlogSystems)) {
      if (options.without.includes(name) || (name === releasedName && !options.released)) continue
      try {
        started.set(name, await start(endings, options.replicas))
      } catch (error) {
        if (!(error instanceof MissingProgram)) throw error
        console.log(`without ${name}: ${error.message}`)
      }
    }
    const environment = describeMachine([...started.values()])
    const systems = [...started.keys()]
    console.log(`\n${headOf(systems)}`)
    const lines = backlogLines.filter(({ name }) => options.names.includes(name))
    for (const system of started.values())
      await measure(system, 'warm-up', lines[0]?.isRemoving ?? true)
    const rows: Row[] = []
    for (const { name, title, isRemoving } of lines) {
      const rounds: Record<string, number[]> = {}
      for (let round = 0; round < options.rounds; round += 1) {
        for (const [column, system] of started) {
          const rate = await measure(system, `${name}-${round}`, isRemoving)
          rounds[column] = [...(rounds[column] ?? []), rate]
        }
      }
      const row: Row = {
        title: `${title}, ${options.replicas} × ${concurrency}`,
        unit: '/s',
        kind: 'result',
        rounds,
      }
      console.log(textOf(row, systems))
      rows.push(row)
      onLine({ environment, systems, rows })
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

/** Returns the jobs per second, from the start of the workers to the last job. Throws unless each job has run once. */
async function measure(
  { about, workers, prepare }: BacklogSystem,
  name: string,
  isRemoving: boolean,
): Promise<number> {
  const askAll = <Answer>(type: 'work' | 'count' | 'close'): Promise<Answer[]> =>
    Promise.all(workers.map((one) => one.ask<Answer>({ type })))
  await Promise.all(
    workers.map((one, at) =>
      one.ask({
        type: 'add',
        name,
        isRemoving,
        count: Math.floor((jobCount + at) / workers.length),
      }),
    ),
  )
  await prepare?.()
  const startMs = performance.now()
  await askAll('work')
  while ((await askAll<number>('count')).reduce((sum, count) => sum + count) < jobCount)
    await sleep(pollMs)
  const seconds = (performance.now() - startMs) / 1_000
  const keys = (await askAll<string[]>('close')).flat()
  if (new Set(keys).size < keys.length) throw new Error(`${about}: a job has run twice`)
  return jobCount / seconds
}
