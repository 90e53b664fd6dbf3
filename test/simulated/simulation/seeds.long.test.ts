/**
 * A few whole runs of the simulator with fixed seeds: `npm run suite -- sim` for some seconds instead of
 * hours. A failure is kept as a tape (tapes.long.test.ts) or a mutant, never as a seed.
 */
import { pageCodec } from '@conclave/storage'
import { describe, expect, test } from 'vitest'
import { drawScenario, realMachine, simulate, type Outcome } from '../simulator/src/index.ts'

function run(seed: number, seconds: number): Outcome {
  return simulate(drawScenario(seed, seconds), { machine: realMachine(pageCodec) })
}

/** Returns the end of the trace and the failure, so that the output of the test shows them. */
function storyOf({ failure }: Outcome): string {
  if (failure === null) return 'no invariant violated'
  return [...failure.lines.slice(-40), `${failure.invariant}: ${failure.detail}`].join('\n')
}

describe('fixed seeds', () => {
  test.each([1, 2, 3])(
    'seed %i violates no invariant and makes progress after its faults',
    (seed) => {
      const outcome = run(seed, 20)

      expect(storyOf(outcome)).toBe('no invariant violated')
      expect(outcome.committedTxns).toBeGreaterThan(10)
    },
  )

  test('one seed always has the same trace, and another seed another one', () => {
    const hashes = [run(11, 10), run(11, 10), run(12, 10)].map((outcome) => outcome.hash)

    expect(hashes[1]).toBe(hashes[0])
    expect(hashes[2]).not.toBe(hashes[0])
  })
})
