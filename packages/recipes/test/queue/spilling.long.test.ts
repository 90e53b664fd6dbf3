/** A sample of `npm run suite -- sim:tail`, for each commit. `SEED` chooses another. */
import { expect, test } from 'vitest'
import { runSeed } from './spilling/run-seed.ts'

const first = Number(process.env['SEED'] ?? 1)
/** One for each rate of faults. */
const seedCount = 3
/** `npm run suite -- mutants` sets this. A planted bug must not depend on the first seeds, so more are tried for this long. */
const searchMs = Number(process.env['CONCLAVE_SEARCH_MS'] ?? 0)
const limit = searchMs > 0 ? { timeout: 2 * searchMs } : {}

test('a queue that spills answers like one that never does', limit, async () => {
  const endMs = performance.now() + searchMs
  let spilledCount = 0
  for (let seed = first; seed < first + seedCount || performance.now() < endMs; seed += 1) {
    const comparison = await runSeed(seed)
    if (comparison.failure !== undefined) expect.fail(comparison.failure)
    spilledCount += comparison.spilledCount
  }
  expect(spilledCount).toBeGreaterThan(20)
})
