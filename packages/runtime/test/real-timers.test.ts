/** Scheduling works under a test's fakes, and leaves the test's own timers alone. */
import { mock } from 'node:test'
import timers from 'node:timers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { nextMicrotask, nextTick, startImmediate, startTimeout } from '../src/real-timers.ts'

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

test('ticks and microtasks use the functions of Node if nothing has replaced them', () => {
  // oxlint-disable-next-line typescript/unbound-method
  expect([nextTick, nextMicrotask]).toEqual([process.nextTick, queueMicrotask])
})

test.each(['before', 'after'])('no callback goes to a fake from %s the import', async (when) => {
  vi.resetModules()
  const loaded = when === 'after' ? await import('../src/real-timers.ts') : undefined
  const faked: unknown[] = []
  const fake = (callback: unknown): never => faked.push(callback) as never
  // The import itself needs ticks, so they pass calls on until it has ended.
  const fakes = [
    vi.spyOn(process, 'nextTick'),
    vi.spyOn(globalThis, 'queueMicrotask'),
    vi.spyOn(timers, 'setImmediate'),
  ]
  onTestFinished(() => void vi.restoreAllMocks())
  const real = loaded ?? (await import('../src/real-timers.ts'))
  for (const one of fakes) one.mockImplementation(fake)
  const calls = [real.nextTick, real.nextMicrotask, real.startImmediate].map(
    (schedule) => new Promise<void>((resolve) => schedule(resolve)),
  )
  vi.restoreAllMocks()

  expect(faked).toEqual([])
  await Promise.all(calls)
})
