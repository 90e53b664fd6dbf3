/** A sample of `npm run suite -- sim:recipes --recipe queue`, for each commit. */
import { expect, test } from 'vitest'
import { runSeed, sessionKinds } from './run-seed.ts'
import { recipe } from './workloads/queue.ts'

test.each(sessionKinds)('a queue agrees with its model under random faults (%s)', async (kind) => {
  const { failure, trace } = await runSeed(recipe, 11 + sessionKinds.indexOf(kind), kind)

  expect(failure).toBeUndefined()
  expect(trace.filter((line) => line.includes('starts job')).length).toBeGreaterThan(50)
})
