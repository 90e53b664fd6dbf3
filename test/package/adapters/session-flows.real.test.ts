/** Flows with passport, flash messages and CSRF tokens, on real replicas whose links take 5 ms. */
import { expect, test } from 'vitest'
import { failuresAt, shopOf } from '../../system/acceptance/stores/flows/trial.ts'

test.each([2, 3])('no flow loses a change on %i replicas', async (count) => {
  await using shop = await shopOf(Array<'current'>(count).fill('current'), 5)

  for (const via of ['own', 'sharer', 'client'] as const) {
    const framework = (via === 'sharer') === (count === 2) ? 'fastify' : 'express'
    expect(await failuresAt(shop, framework, via, 5 * count)).toEqual([])
  }
})
