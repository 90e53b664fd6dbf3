import { expect, test } from 'vitest'
import { Throughput } from '../src/throughput.ts'

const minuteMs = 60_000

/** Samples a counter at a fixed interval. */
function sampled(everyMs: number, untilMs: number, countAt: (ms: number) => number): Throughput {
  const throughput = new Throughput()
  for (let ms = 0; ms <= untilMs; ms += everyMs) throughput.note(ms, Math.floor(countAt(ms)))
  return throughput
}

test('the rate of a worker that has just started leaves out the idle time before it', () => {
  const throughput = sampled(2_000, 606_000, (ms) => 7 + Math.max(0, ms - 600_000) / 20)

  expect(throughput.rate).toEqual({ perSecond: 50, overMs: 6_000 })
})

test('the rate of slow jobs is measured over a longer time', () => {
  const throughput = sampled(15_000, 30 * minuteMs, (ms) => ms / minuteMs)

  expect(throughput.rate).toEqual({ perSecond: 1 / 60, overMs: 15 * minuteMs })
})

test('the chart has the jobs of each minute of an hour, and none from before the first sample', () => {
  const minutesAfter = (ms: number) => sampled(2_000, ms, (now) => now / 100).minutes(ms)

  expect(minutesAfter(150_000).slice(-4)).toEqual([undefined, 600, 600, 300])
  expect(minutesAfter(120 * minuteMs).slice(0, -1)).toEqual(Array.from({ length: 59 }, () => 600))
})

test('neither a queue that is deleted nor a clock that is set back makes a count negative', () => {
  const throughput = sampled(10_000, 50_000, (ms) => (ms % 30_000) / 1_000)
  expect(throughput.minutes(50_000).at(-1)).toBe(40)

  throughput.note(25_000, 21)

  expect(throughput.minutes(25_000).at(-1)).toBe(41)
  expect(throughput.rate?.overMs).toBeGreaterThan(0)
})

test.each([
  ['shrinks by what is done beyond what arrives', -20, 20],
  ['grows if more arrives than is done', 30, -30],
  ['shrinks no faster than jobs are done, although it is cleared', -900, 50],
])('a backlog %s', (_, perSecond, shrinkage) => {
  const throughput = sampled(2_000, 10_000, (ms) => ms / 20)
  for (let ms = 0; ms <= 10_000; ms += 100)
    throughput.noteBacklog(ms, 10_000 + (perSecond * ms) / 1_000)

  expect(throughput.shrinkage).toBe(shrinkage)
})

test('a few seconds without a change say nothing about a backlog of slow jobs', () => {
  const throughput = sampled(15_000, 30 * minuteMs, (ms) => ms / minuteMs)
  for (const ms of [0, 2_000, 4_000]) throughput.noteBacklog(30 * minuteMs + ms, 100)

  expect(throughput.shrinkage).toBeUndefined()
})
