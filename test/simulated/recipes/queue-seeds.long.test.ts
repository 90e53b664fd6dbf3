/** A sample of `npm run suite -- sim:recipes --recipe queue`, for each commit. */
import { expect, test } from 'vitest'
import { runSeed, sessionKinds } from './run-seed.ts'
import { recipe } from './workloads/queue.ts'

// Seeds 0 and 2 have jumps of the clock, and seed 3 a restore.
test.each(sessionKinds)('a queue agrees with its model under random faults (%s)', async (kind) => {
  const { failure, trace } = await runSeed(recipe, sessionKinds.indexOf(kind), kind)

  expect(failure).toBeUndefined()
  expect(trace.filter((line) => line.includes('starts job')).length).toBeGreaterThan(50)
})
