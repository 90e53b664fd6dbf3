/** A sample of `npm run suite -- sim:workflows`, for each commit. `SEED` chooses another. */
import { expect, test } from 'vitest'
import { drawPlan } from './random-workflows/generator.ts'
import { runRound } from './random-workflows/round.ts'
import { runSeed } from './random-workflows/run-seed.ts'

const first = Number(process.env['SEED'] ?? 1)
const seedCount = 4
/** `npm run suite -- mutants` sets this. A planted bug must not depend on the first seeds, so more are tried for this long. */
const searchMs = Number(process.env['CONCLAVE_SEARCH_MS'] ?? 0)
const limit = searchMs > 0 ? { timeout: 2 * searchMs } : {}

test('random workflows keep their invariants under faults', limit, async () => {
  const endMs = performance.now() + searchMs
  for (let seed = first; seed < first + seedCount || performance.now() < endMs; seed += 1) {
    const { failure } = await runSeed(seed)
    if (failure !== undefined) expect.fail(failure)
  }
})

test('two rounds of one seed are equal', async () => {
  const drawn = drawPlan(first)
  const plan = { ...drawn, workflows: drawn.workflows.slice(0, 10) }
  const traces = async (): Promise<string[]> => {
    const { ledger } = await runRound(plan)
    return plan.workflows.flatMap((workflow) => ledger.trace(workflow))
  }
  const trace = await traces()

  expect(trace.length).toBeGreaterThan(20)
  expect(await traces()).toEqual(trace)
})
