/** Cancelling a timer leaves those of a test alone. */
import { mock } from 'node:test'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startImmediate, startTimeout } from '../src/real-timers.ts'

test.each([
  ['a timeout', (callback: () => void) => startTimeout(globalThis, 10, callback)],
  ['an immediate', startImmediate],
])('cancelling %s of an earlier test of node:test cancels no other timer', (_, start) => {
  const fired: string[] = []
  onTestFinished(() => mock.timers.reset())
  mock.timers.enable()
  const cancelStale = start(() => fired.push('stale'))
  mock.timers.reset()
  mock.timers.enable()
  setTimeout(() => fired.push('own'), 20)

  cancelStale()
  start(() => fired.push('cancelled'))()
  mock.timers.tick(20)

  expect(fired).toEqual(['own'])
})

test('a cancelled timer does not count as pending in Vitest', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())

  startTimeout(globalThis, 10, () => undefined)()

  expect(vi.getTimerCount()).toBe(0)
})
