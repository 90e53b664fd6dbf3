/** `npm run bench -- transactions [--jobs 200]`: the time from COMMIT to the start of a job that was added with `tx`. Needs PostgreSQL. */
import { parseArgs } from 'node:util'
import type { ReplicaOptions } from 'conclave'
import { sleep } from '../test/support/processes/waiting.ts'
import { startPair } from './compare/systems/pair.ts'
import { median } from './harness.ts'
import { benchLaunch } from './processes.ts'
import type { Request, Times } from './transactions-process.ts'

const { values } = parseArgs({ options: { jobs: { type: 'string', default: '200' } } })
const warmUpCount = 20
const endings: (() => Promise<unknown>)[] = []
const joining = (options: ReplicaOptions): Request => ({ type: 'join', options })

try {
  const pair = await startPair(await benchLaunch('transactions-process.ts'), joining, endings)
  /** Returns the waits of jobs that the follower adds, one at a time. */
  const measure = async (count: number, openMs: number): Promise<number[]> => {
    const commits = (await pair[1]?.ask<Times>({ type: 'add', count, openMs })) ?? []
    const starts = new Map<string, number>()
    while (starts.size < count) {
      await sleep(100)
      for (const one of pair)
        for (const [id, ms] of await one.ask<Times>({ type: 'starts' })) {
          if (starts.has(id)) throw new Error(`job ${id} has run twice`)
          starts.set(id, ms)
        }
    }
    return commits.map(([id, ms]) => (starts.get(id) ?? NaN) - ms).sort((a, b) => a - b)
  }

  await measure(warmUpCount, 0)
  console.log("| from COMMIT to the job's start | median | p99 |\n|---|--:|--:|")
  for (const openMs of [0, 100]) {
    const waits = await measure(Number(values.jobs), openMs)
    const figures = [median(waits), waits[Math.ceil(0.99 * waits.length) - 1] ?? NaN]
    const title = openMs === 0 ? 'COMMIT right after add' : `COMMIT ${openMs} ms after add`
    console.log(`| ${title} | ${figures.map((ms) => `${ms.toFixed(1)} ms`).join(' | ')} |`)
  }
} finally {
  for (const end of endings.toReversed()) await end()
}
