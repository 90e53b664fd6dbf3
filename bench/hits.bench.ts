/** The cost of a hit of `getOrSet`, beside that of `get`. */
import { mkdtempSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { open } from 'conclave'
import { join, type DirectMap, type SharedMap } from 'conclave/recipes'
import { benchDirectory, median, medianRun, type Bench, type Figures } from './harness.ts'

const keys = Array.from({ length: 1_000 }, (_, at) => `page:${at}`)
const value = 'x'.repeat(100)

function miss(): never {
  throw new Error('a key of the bench is missing')
}

/** Returns the time of one call, in µs. */
async function timeOf(read: (key: string) => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  for (const key of keys) await read(key)
  return (1_000 * (performance.now() - beganMs)) / keys.length
}

async function compare(
  map: SharedMap<string> | DirectMap<string>,
  seconds: number,
): Promise<Figures['figures']> {
  await Promise.all(keys.map((key) => map.set(key, value)))
  const [gets, hits]: [number[], number[]] = [[], []]
  for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs;) {
    gets.push(await timeOf((key) => map.get(key)))
    hits.push(await timeOf((key) => map.getOrSet(key, miss)))
    // The lease is renewed only between turns of the event loop.
    await new Promise(setImmediate)
  }
  return { 'µs get': median(gets), 'µs getOrSet': median(hits) }
}

async function measure(seconds: number): Promise<Figures[]> {
  const results: Figures[] = []
  for (const thread of ['inline', 'worker'] as const) {
    const dir = mkdtempSync(joinPath(benchDirectory(), 'hits-'))
    await using peer = await open({ id: 1, dir, ensemble: 'standalone', thread })
    await using app = await join(peer, '/bench')
    const maps = {
      map: app.map<string>('map', { ttlMs: 600_000 }),
      'direct map': app.map<string>('direct', { direct: true, ttlMs: 600_000 }),
    }
    for (const [name, map] of Object.entries(maps)) {
      const conditions = `thread: ${thread}, 1,000 keys of 100 B`
      results.push({ name, conditions, figures: await compare(map, seconds) })
    }
  }
  return results
}

export const hitsBench: Bench = {
  name: 'hits',
  about: 'getOrSet of a key that is present, beside get',
  async run({ seconds, runs }) {
    const results: Figures[][] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure(seconds))
    return medianRun(results)
  },
}
