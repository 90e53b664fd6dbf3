import { describe, expect, test } from 'vitest'
import { loadRecipe, recipeNames } from './all-recipes.ts'
import type { Recipe } from './recipe.ts'
import { runSeed, sessionKinds } from './run-seed.ts'

/** In one process; through a socket, with a lease; through ports, without one. `npm run suite -- sim:recipes` has all five kinds. */
const usualKinds = ['embedded', 'socket', 'leaseless-port'] as const

/** `npm run suite -- mutants` sets this. A planted bug must not depend on the first seeds, so a workload tries more for this long. */
const searchMs = Number(process.env['CONCLAVE_SEARCH_MS'] ?? 0)
const kinds = searchMs > 0 ? sessionKinds : usualKinds
const limit = searchMs > 0 ? { timeout: 2 * searchMs } : {}

describe('recipes under random faults', () => {
  test.each(recipeNames())(
    '%s keeps its invariant, embedded and over the wire',
    limit,
    async (name) => {
      const recipe = await loadRecipe(name)
      const endMs = performance.now() + searchMs
      for (let seed = 1; seed <= kinds.length || performance.now() < endMs; seed += 1) {
        const kind = kinds[(seed - 1) % kinds.length]
        const { failure } = await runSeed(recipe, seed, kind)
        expect(failure, `${kind}, seed ${seed}`).toBeUndefined()
      }
    },
  )

  test('two runs of one seed are equal', async () => {
    const recipe = await loadRecipe('ephemeral-owner')
    const { failure, trace } = await runSeed(recipe, 7)

    expect(failure).toBeUndefined()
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
