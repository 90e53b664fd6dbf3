import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { nextTurn } from '../src/real-timers.ts'
import { SharedTimers } from '../src/shared-timers.ts'

const minuteMs = 60_000
let timers: SharedTimers

function wakeAt(ms: number): Promise<void> {
  timers.onWakeUp(ms)
  return nextTurn()
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  timers = new SharedTimers()
})

afterEach(() => void vi.useRealTimers())

test('a shared timer fires once, with a wake-up shortly before it is due', async () => {
  const [sooner, later] = [vi.fn(), vi.fn()]
  timers.start(0, minuteMs, sooner)
  timers.start(0, 2 * minuteMs, later)

  await wakeAt(minuteMs - 200)
  expect(sooner).not.toHaveBeenCalled()
  await wakeAt(minuteMs - 100)
  expect([sooner.mock.calls.length, later.mock.calls.length]).toEqual([1, 0])
  await wakeAt(2 * minuteMs - 100)
  expect([sooner.mock.calls.length, later.mock.calls.length]).toEqual([1, 1])
  expect(vi.getTimerCount()).toBe(0)
})

test('a shared timer fires on time in a thread that nothing else wakes', async () => {
  const callback = vi.fn()
  timers.start(0, minuteMs, callback)

  vi.advanceTimersByTime(minuteMs)
  expect(callback).toHaveBeenCalledOnce()
  await wakeAt(minuteMs)
  expect(callback).toHaveBeenCalledOnce()
})

test('a short shared timer waits for at least half its time', () => {
  const cancel = timers.start(0, 100, vi.fn())

  timers.onWakeUp(49)
  expect(vi.getTimerCount()).toBe(1)
  cancel()
})

test('a shared timer can be cancelled between a wake-up and its callback', async () => {
  const callback = vi.fn()
  const cancel = timers.start(0, minuteMs, callback)

  const awake = wakeAt(minuteMs - 1)
  cancel()
  await awake
  expect(callback).not.toHaveBeenCalled()
})
