import { describe, expect, test } from 'vitest'
import { loadRecipe, recipeNames } from './all-recipes.ts'
import type { Recipe } from './recipe.ts'
import { runSeed, sessionKinds } from './run-seed.ts'

/** `npm run mutants` sets this. A planted bug must not depend on the first seeds, so a workload tries more for this long. */
const searchMs = Number(process.env['CONCLAVE_SEARCH_MS'] ?? 0)
const limit = searchMs > 0 ? { timeout: 2 * searchMs } : {}

describe('recipes under random faults', () => {
  test.each(recipeNames())(
    '%s keeps its invariant with every kind of session',
    limit,
    async (name) => {
      const recipe = await loadRecipe(name)
      const endMs = performance.now() + searchMs
      for (let seed = 1; seed <= sessionKinds.length || performance.now() < endMs; seed += 1) {
        const kind = sessionKinds[(seed - 1) % sessionKinds.length]
        const { failure } = await runSeed(recipe, seed, kind)
        expect(failure, `${kind}, seed ${seed}`).toBeUndefined()
      }
    },
  )

  test('two runs of one seed are equal', async () => {
    const recipe = await loadRecipe('ephemeral-owner')
    const { trace } = await runSeed(recipe, 7)

    expect(trace.length).toBeGreaterThan(10)
    expect((await runSeed(recipe, 7)).trace).toEqual(trace)
  })

  test('a broken invariant fails the run', async () => {
    const broken: Recipe = (run) => ({
      work: async ({ id }) => run.require(id !== 2, 'no member is the second'),
    })

    expect((await runSeed(broken, 1)).failure).toContain('no member is the second')
  })

  test('a member that never returns fails the run', async () => {
    const stuck: Recipe = () => ({
      work: ({ id }) => (id === 3 ? new Promise(() => undefined) : Promise.resolve()),
    })

    expect((await runSeed(stuck, 1)).failure).toContain('members 3 did not settle')
  })
})
