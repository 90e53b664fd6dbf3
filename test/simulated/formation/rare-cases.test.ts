import { expect, test } from 'vitest'
import { missedCases, provingSeeds } from './rare-cases.ts'

test('a long run fails for each case that it has missed, and a short one for none', () => {
  const reached = ['settled', 'two ensembles']

  expect(missedCases('faults', provingSeeds, reached)).toEqual(['quorum lost', 'a reused number'])
  expect(missedCases('faults', provingSeeds - 1, reached)).toEqual([])
  expect(missedCases('lags', provingSeeds, [...reached, 'a reused number'])).toEqual([])
})
