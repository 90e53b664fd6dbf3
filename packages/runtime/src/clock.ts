/**
 * The clock of a peer, its store, its links and its sessions. They do not read the time from the platform, but
 * get a `Clock`, so that tests can control the time. The recipes have a smaller `Clock`, which is public: applications implement it.
 */
import { performance as realPerformance } from 'node:perf_hooks'
import { maxClockNoiseMs } from '@conclave/core/internal'
import { startImmediate, startTimeout } from './real-timers.ts'
import { SharedTimers } from './shared-timers.ts'

export interface Clock {
  /** Milliseconds on a monotonic clock. It may stop while the machine sleeps. */
  nowMs(): number
  /** Milliseconds since 1970 on the wall clock, which can jump. */
  wallMs(): number
  /** Idle time that a test has skipped. `wallMs` excludes it, because a jump there would look like a system suspend. */
  readonly skippedMs?: number
  /** Calls back once, after `ms` or a little later. The returned function cancels that. */
  after(ms: number, callback: () => void): CancelTimer
  /** Like `after`, but may call back a little early, to share a wake-up of the thread. Use it through `afterAbout`. */
  about?(ms: number, callback: () => void): CancelTimer
  /** Calls back once, in the next turn of the event loop, after the I/O that is ready by then. */
  soon(callback: () => void): void
}

export type CancelTimer = () => void

/** Like `clock.after`, for a periodic check that may run about 100 ms early. */
export function afterAbout(clock: Clock, ms: number, callback: () => void): CancelTimer {
  return clock.about?.(ms, callback) ?? clock.after(ms, callback)
}

/**
 * Returns how long the machine was suspended. `wallAheadMs` is an earlier value of `wallMs() - nowMs()`; that offset
 * grows during a suspend, because the monotonic clock stops.
 */
export function sleptMs(clock: Clock, wallAheadMs: number | undefined): number {
  if (wallAheadMs === undefined) return 0
  const gainedMs = clock.wallMs() - clock.nowMs() - wallAheadMs
  return gainedMs > maxClockNoiseMs ? gainedMs : 0
}

/** The longest time for `setTimeout`. It treats longer times as 1 ms. */
const maxTimerMs = 2 ** 31 - 1

/** `performance.now()` starts at 0 in each thread. With this offset, all threads of a process agree. */
let threadStartMs = Number(process.hrtime.bigint()) / 1e6 - performance.now()
/** What the global `performance` is ahead of Node's own. Test environments such as jsdom bring another. */
const globalAheadMs = performance.now() - realPerformance.now()

/**
 * Aligns this thread's monotonic clock with another thread's, given that thread's current `wallMs() - nowMs()`. Only
 * Bun needs this, because its `hrtime` also starts at 0 in each thread.
 */
export function alignClock(wallAheadMs: number): void {
  if ('Bun' in globalThis) threadStartMs = Date.now() - wallAheadMs - performance.now()
}

const sharedTimers = new SharedTimers()

/** Notes that this thread is awake anyway, so that the timers of `afterAbout` need not wake it again. */
export function shareWakeUp(): void {
  sharedTimers.onWakeUp(realPerformance.now())
}

/**
 * The clock of the machine. Its timers keep the process running until the peer is closed. Its time follows a test's fake
 * timers, so that these can drive an inline peer.
 */
export const machineClock: Clock = {
  nowMs: () => threadStartMs + performance.now(),
  wallMs: () => Date.now(),
  after: (ms, callback) => startTimeout(globalThis, Math.min(Math.ceil(ms), maxTimerMs), callback),
  about: (ms, callback) =>
    sharedTimers.start(realPerformance.now(), Math.min(Math.ceil(ms), maxTimerMs), callback),
  soon: startImmediate,
}

/** `undefined` if a fake was in its place at load time. */
const realDate = String(Date.now).includes('[native code]') ? Date : undefined

/**
 * The clock of a session whose peer runs in another thread or process. Its time ignores fake timers, because that
 * peer's does: a frozen clock would send no heartbeats, and one that is ahead would find every lease expired.
 */
export const realClock: Clock = {
  ...machineClock,
  nowMs: () => threadStartMs + globalAheadMs + realPerformance.now(),
  wallMs: () => (realDate ?? Date).now(),
}
