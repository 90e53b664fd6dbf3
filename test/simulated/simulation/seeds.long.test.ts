/**
 * A few whole runs of the simulator with fixed seeds: `npm run sim` for some seconds instead of
 * hours. New failures are kept as tapes (tapes.long.test.ts); here are the seeds that failed before
 * there were tapes.
 */
import { drawNamedScenario, drawScenario, realMachine, simulate, type Outcome } from '@conclave/sim'
import { pageCodec } from '@conclave/storage'
import { describe, expect, test } from 'vitest'

function run(seed: number, seconds: number): Outcome {
  return simulate(drawScenario(seed, seconds), { machine: realMachine(pageCodec) })
}

/** Returns the end of the trace and the failure, so that the output of the test shows them. */
function storyOf({ failure }: Outcome): string {
  if (failure === null) return 'no invariant violated'
  return [...failure.lines.slice(-40), `${failure.invariant}: ${failure.detail}`].join('\n')
}

/**
 * Seeds that failed before there were tapes. The random numbers are drawn differently now, so these
 * seeds are other runs; the stories tell the old bugs.
 */
const regressions: readonly (readonly [seed: number, seconds: number, story: string])[] = [
  [4, 20, 'Z19: a peer without its store counted as intact as soon as it had one page'],
  [142, 30, 'V2: pages that waited for a checkpoint were applied only after the next commit'],
  [396, 60, 'Z8: a leader drafted a page before it had applied those that waited for a checkpoint'],
  [2000, 60, 'S4: an expiry that waited for the next page ignored a heartbeat'],
  [2261, 60, 'Z12: an empty peer repeated a vote for itself, with a history that it had lost'],
]

describe('fixed seeds', () => {
  test.each([1, 2, 3, 5, 6, 7, 8, 9])(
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

describe('seeds that failed once', () => {
  test.each(regressions)('seed %i, %i s: %s', (seed, seconds) => {
    expect(storyOf(run(seed, seconds))).toBe('no invariant violated')
  })

  test('returning-sessions, seed 13: S4: an expiry waited for a page, and its session returned meanwhile', () => {
    const scenario = drawNamedScenario('returning-sessions', 13, 40)

    expect(storyOf(simulate(scenario, { machine: realMachine(pageCodec) }))).toBe(
      'no invariant violated',
    )
  })
})
