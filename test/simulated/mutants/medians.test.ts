/** The comparison of medians with medians.json. */
import { describe, expect, test } from 'vitest'
import { findMutant } from './all-mutants.ts'
import { medianOf, mediansOf, readMedians, risen } from './medians.ts'
import type { Sweep, Trial } from './trial.ts'

function sweep(seeds: number, ...seedsToKill: readonly number[]): Sweep {
  return { kills: [], strays: [], seeds, seedsToKill }
}

function trial(fresh: Sweep | null): Trial {
  return { mutant: findMutant('M02'), search: sweep(1, 1), fresh, ms: 1 }
}

describe('seeds to a kill', () => {
  test('medianOf returns the middle value, or the lower one of two', () => {
    expect(medianOf([9, 1, 5])).toBe(5)
    expect(medianOf([9, 1, 5, 6])).toBe(5)
    expect(medianOf([])).toBeUndefined()
  })

  test('medians.json has only mutants that the simulator finds', () => {
    const kinds = [...readMedians().keys()].map((id) => findMutant(id).found.type)

    expect(kinds.length).toBeGreaterThan(30)
    expect(new Set(kinds)).toEqual(new Set(['simulation']))
  })

  test('a median of fewer than three kills is not recorded', () => {
    expect(mediansOf([trial(sweep(9, 4, 5))])).toEqual(new Map([['M02', 4]]))
    expect(mediansOf([trial(sweep(4, 4))])).toEqual(new Map())
  })

  test.each<[string, Sweep | null, boolean]>([
    ['the same number of seeds is accepted', sweep(20, 4, 5, 6), false],
    ['five times as many seeds are accepted', sweep(60, 20, 20, 20), false],
    ['more than five times as many are reported', sweep(90, 30, 30, 30), true],
    ['far more seeds with too few kills are reported', sweep(200, 150), true],
    ['too few seeds prove nothing', sweep(3), false],
    ['a run without fresh seeds is accepted', null, false],
  ])('%s', (_name, fresh, isRisen) => {
    const found = risen([trial(fresh)], new Map([['M02', 4]]))

    expect(found).toEqual(
      isRisen ? [expect.stringMatching(/^M02 takes \d+ seeds, but took 4/)] : [],
    )
  })
})
