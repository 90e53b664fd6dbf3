/** `conclave doctor` reads the event loop delay from a peer's histogram. */
import { expect, test } from 'vitest'
import { delayIn } from '../src/commands/doctor/machine.ts'

test.each([
  [[99, 100, 100], 1],
  [[98, 100, 100], 10_000],
  [[1, 1, 100], 10_000],
  [[0, 0, 0], undefined],
])('the p99 of the cumulative counts %j is %s ms', (counts, ms) => {
  const lines = ['0.001', '10', '+Inf'].map(
    (bound, at) => `conclave_eventloop_delay_seconds_bucket{peer="1",le="${bound}"} ${counts[at]}`,
  )

  expect(delayIn(lines.join('\n'))).toBe(ms)
})
