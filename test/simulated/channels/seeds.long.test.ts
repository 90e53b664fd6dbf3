/** A sample of the seeds of `npm run suite -- sim:channels`. Each planted bug of the relay fails one of these tests. */
import { beforeAll, expect, test } from 'vitest'
import type { Finding } from './history.ts'
import { runSeed, type Outcome } from './run-seed.ts'

const seeds = [1, 3, 8, 10]
const outcomes: Outcome[] = []

beforeAll(async () => {
  for (const seed of seeds) outcomes.push(await runSeed(seed))
})

test.each<[Finding['kind']]>([['duplicate'], ['order'], ['loss'], ['gap'], ['outage']])(
  '%s is no finding of the seeds of direct channels',
  (kind) => {
    const findings = outcomes.flatMap((one) => one.findings)

    expect(findings.filter((one) => one.kind === kind).slice(0, 3)).toEqual([])
  },
)

test('those seeds have deliveries and gaps', () => {
  expect(outcomes.every(({ counts }) => counts.deliveries > 100)).toBe(true)
  expect(outcomes.some(({ counts }) => counts.gaps > 0)).toBe(true)
})
