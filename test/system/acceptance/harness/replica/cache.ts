/**
 * This workload reads and writes a few keys of a direct map, and records these calls. It also reads random keys of a catalogue,
 * which nobody writes twice.
 */
import type { App } from 'conclave/recipes'
import { keys, readOf, writeOf } from '../map-history.ts'
import { callUntilExit, random, record } from './recording.ts'

/** A miss is always allowed, so it tells the checker nothing. */
const miss = Object.assign(new Error('a miss'), { code: 'MISS', outcome: 'not-applied' })

export function cache(app: App) {
  const pages = app.map<{ name: string; body: string }>('pages', { direct: true })
  const catalogue = app.map<string>('catalogue', { direct: true })
  const products = Array.from({ length: 1_000 }, (_, at) => `product-${at}`)
  // The last needs the longer exchange for large values.
  const bodies = [100, 1_000, 50_000, 200_000].map((length) => 'x'.repeat(length))
  const browsed = { readCount: 0, hitCount: 0 }
  let [writeCount, hitCount] = [0, 0]

  const read = (key: string): Promise<void> =>
    record(readOf('get', key), async () => {
      const page = await pages.get(key).catch(() => undefined)
      if (page === undefined) throw miss
      hitCount += 1
      return page.name
    })

  function write(key: string): Promise<void> {
    if (random.chance(0.05)) return record(writeOf(key, null), () => pages.delete(key))
    const page = { name: `${process.pid}-${(writeCount += 1)}`, body: random.pick(bodies) }
    return record(writeOf(key, page.name), () => pages.set(key, page))
  }

  async function browse(): Promise<void> {
    const isHit = await catalogue.has(random.pick(products)).catch(() => false)
    browsed.readCount += 1
    browsed.hitCount += Number(isHit)
  }

  for (const key of keys) void callUntilExit(8, () => read(key))
  void callUntilExit(50, () => write(random.pick(keys)))
  for (let reader = 0; reader < 4; reader += 1) void callUntilExit(8, browse)

  return {
    /** Returns the recorded hits of this process so far. */
    hits: () => hitCount,
    /** Returns its random reads of the catalogue, and how many were hits. */
    browsed: () => browsed,
    fillCatalogue: () => Promise.all(products.map((key) => catalogue.set(key, key.repeat(100)))),
    /** Returns the share of the catalogue that it can read. */
    async shareOfCatalogue(): Promise<number> {
      const values = await Promise.all(products.map((key) => catalogue.get(key)))
      return products.filter((key, at) => values[at] === key.repeat(100)).length / products.length
    },
  }
}
