/** Runs of the simulator meet everything that is hard for agreement. If they do not, a clean run proves little. */
import { expect, test } from 'vitest'
import type { Mark } from '../../src/kernel/marks.ts'
import { simulate } from '../../src/runner/simulator.ts'
import { drawNamedScenario } from '../../src/scenarios/named-scenarios.ts'
import { sound } from '../machines.ts'

const wanted: readonly Mark[] = [
  'epoch-established',
  'store-lost',
  'diff-with-pages',
  'trunc',
  'snap',
  'snapshot-installed',
  'goodbye',
  'core-alone',
  'connected-core',
  'leader-fell-silent',
  'quorum-fell-silent',
  'newer-history-found',
]

test('60 seeds with short epochs keep every promise, and reach all that is hard for agreement', () => {
  const reached = new Set<Mark>()
  for (let seed = 1; seed <= 60; seed += 1) {
    const { failure, marks } = simulate(drawNamedScenario('short-epochs', seed, 5), {
      machine: sound,
    })
    expect(failure?.detail ?? 'none', failure?.replay).toBe('none')
    for (const mark of wanted) if (marks[mark] > 0) reached.add(mark)
  }

  expect(wanted.filter((mark) => !reached.has(mark))).toEqual([])
})
