/**
 * Do many stored schedules run once and in time? Three services store schedules that are all due in the same second, and run them
 * with the default options. `BENCH_PLANS` sets their number.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { Ensemble } from '../test/support/processes/ensemble.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import type { PlansRequest, PlansResult } from './plans-peer.ts'
import { benchLaunch } from './processes.ts'

const count = Number(process.env['BENCH_PLANS'] ?? 10_000)
/** The time until the schedules are due. They must be stored by then. */
const leadMs = 5_000 + count * 3
/** A schedule that has not run after this time is missed. */
const minuteMs = 60_000

function startServices(): Promise<Ensemble<PlansRequest>> {
  return Ensemble.start<PlansRequest>({
    parent: benchDirectory(),
    launch: () => benchLaunch('plans-peer.ts'),
    started: (member) => member.ask({ type: 'open', options: member.options }),
  })
}

async function measure(): Promise<readonly Figures[]> {
  const services = await startServices()
  const { members } = services
  const askAll = <T>(request: (at: number) => PlansRequest): Promise<T[]> =>
    Promise.all(members.map((member, at) => member.ask<T>(request(at))))
  try {
    await askAll(() => ({ type: 'join' }))
    const beganMs = Date.now()
    const dueMs = Math.ceil((beganMs + leadMs) / 1_000) * 1_000
    const edge = (at: number): number => Math.floor((count * at) / members.length)
    await askAll((at) => ({ type: 'set', from: edge(at), to: edge(at + 1), dueMs }))
    const storedMs = Date.now() - beganMs
    if (Date.now() >= dueMs) throw new Error(`storing took ${storedMs} ms, more than ${leadMs}`)
    for (let ran = 0; ran < count && Date.now() < dueMs + minuteMs;) {
      await delay(250)
      ran = (await askAll<number>(() => ({ type: 'count' }))).reduce((sum, one) => sum + one)
    }
    // Time for a duplicate to show.
    await delay(2_000)
    return figuresOf(await askAll(() => ({ type: 'result' })), storedMs, dueMs)
  } finally {
    await services.end()
  }
}

function figuresOf(results: readonly PlansResult[], storedMs: number, dueMs: number): Figures[] {
  const keys = results.flatMap((result) => result.keys)
  const ranCount = new Set(keys).size
  const errors = results.flatMap((result) => result.errors)
  if (errors.length > 0) console.log(`  the first error: ${String(errors[0])}`)
  const all = {
    name: `${count.toLocaleString('en')} plans`,
    conditions: 'cron in 4 zones, due in the same second',
    figures: {
      's to store': storedMs / 1_000,
      's until the last run': (Math.max(...results.map(({ lastMs }) => lastMs)) - dueMs) / 1_000,
      duplicates: keys.length - ranCount,
      misses: count - ranCount,
      errors: errors.length,
    },
  }
  const each = results.map(({ keys, peakMiB, longestMs }, at) => ({
    name: `process ${at + 1}`,
    conditions: 'with its peer, while storing and running',
    figures: {
      runs: keys.length,
      'MiB peak': peakMiB,
      'ms longest turn': longestMs,
    },
  }))
  return [all, ...each]
}

export const plansBench: Bench = {
  name: 'plans',
  about: 'three services run stored plans that are all due in the same second',
  async run({ runs }) {
    const results: (readonly Figures[])[] = []
    for (let run = 0; run < runs; run += 1) results.push(await measure())
    return medianRun(results)
  },
}
