import { expect, test } from 'vitest'
import { Throttle } from '../src/throttle.ts'

test('a key is admitted once in an interval, and another key at once', () => {
  const throttle = new Throttle<string>(60_000)

  expect(throttle.admits(0, 'a')).toBe(true)
  expect(throttle.admits(59_999, 'a')).toBe(false)
  expect(throttle.admits(59_999, 'b')).toBe(true)
  expect(throttle.recentCount(60_000)).toBe(1)
  expect(throttle.admits(60_000, 'a')).toBe(true)
})

test('a reset, or a clock that goes back by an interval, admits a report again', () => {
  const throttle = new Throttle(1_000)
  throttle.admits(5_000)

  expect(throttle.admits(4_000)).toBe(true)
  throttle.reset()
  expect(throttle.admits(4_000)).toBe(true)
})

test('a full throttle forgets its oldest key', () => {
  const throttle = new Throttle<number>(1_000, 2)
  for (const key of [0, 1, 2]) throttle.admits(0, key)

  expect([2, 1, 0].map((key) => throttle.admits(0, key))).toEqual([false, false, true])
})
