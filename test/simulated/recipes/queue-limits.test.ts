/** A sample of `npm run suite -- sim:recipes --recipe queue-limits`, for each commit. */
import { expect, test } from 'vitest'
import { runSeed } from './run-seed.ts'
import { recipe } from './workloads/queue-limits.ts'

const seedCount = 3
/** `npm run suite -- mutants` sets this. A planted bug must not depend on the first seeds, so more are tried for this long. */
const searchMs = Number(process.env['CONCLAVE_SEARCH_MS'] ?? 0)
const limit = searchMs > 0 ? { timeout: 2 * searchMs } : {}

test('limits and pauses hold under faults, and no group starves', limit, async () => {
  const endMs = performance.now() + searchMs
  for (let seed = 1; seed <= seedCount || performance.now() < endMs; seed += 1)
    expect((await runSeed(recipe, seed)).failure, `seed ${seed}`).toBeUndefined()
})
