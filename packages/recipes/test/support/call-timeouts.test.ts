/** The default limit of a call that waits behind others, which are answered. */
import type { Session } from '@conclave/core'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { CallTimeouts } from '../../src/support/calls/call-timeouts.ts'
import { systemClock } from '../../src/support/clock.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

function waitingCall() {
  const host = {
    clock: systemClock,
    closing: new AbortController().signal,
    storageTrouble: undefined as Session['storageTrouble'],
  }
  const timeouts = new CallTimeouts(host, {})
  const call = timeouts.begin('a write', 'commit', undefined)
  call.promise.catch(() => undefined)
  /** Answers another call after `ms`. The leader announces trouble after 2 s. */
  const commit = (ms: number): void => {
    vi.advanceTimersByTime(Math.min(ms, 2_000))
    host.storageTrouble = { cause: 'it is slow', isOutage: false, stopsReads: false }
    vi.advanceTimersByTime(Math.max(0, ms - 2_000))
    host.storageTrouble = undefined
    timeouts.onAnswer()
  }
  return { call, commit }
}

test('a call outwaits a backlog that progresses, even with one slow commit', () => {
  const { call, commit } = waitingCall()
  for (const ms of [500, 3_000, ...Array<number>(200).fill(50)]) commit(ms)

  expect(call.isSettled).toBe(false)
})

test('slow commits do not extend the limit of a call', async () => {
  const { call, commit } = waitingCall()
  for (const ms of [2_500, 2_500]) commit(ms)

  expect(call.isSettled).toBe(true)
  await expect(call.promise).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
})

test('a call that fails fast names no limit, because no option has set it', async () => {
  const host = { clock: systemClock, closing: new AbortController().signal }
  const timeouts = new CallTimeouts(host, { isCertain: () => false })
  const messageAfter = (ms: number): Promise<unknown> => {
    const { promise } = timeouts.begin('a write', 'commit', undefined)
    vi.advanceTimersByTime(ms)
    return promise.catch(String)
  }

  expect(await messageAfter(4_500)).toContain('within 4000 ms')
  expect(await messageAfter(50)).toMatch(/a write gave up early, because [^\d]*$/)
})

test('a timeout after a blocked event loop says so, and a later one does not', async () => {
  const timeouts = new CallTimeouts(
    { clock: systemClock, closing: new AbortController().signal },
    {},
  )
  const messageAfter = (blockedMs: number): Promise<unknown> => {
    const { promise } = timeouts.begin('a write', 'commit', { timeoutMs: 500 })
    vi.spyOn(performance, 'now').mockReturnValue(performance.now() + blockedMs)
    vi.advanceTimersByTime(500)
    return promise.catch(String)
  }

  expect(await messageAfter(3_500)).toMatch(/event loop was just blocked.* 3\.0 s/)
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 6_000)
  expect(await messageAfter(500)).not.toContain('event loop')
})
