/**
 * The time that recipes use. Only this file reads it from the platform; everything else takes a `Clock`, so
 * that tests can control the time.
 */
import { forgetTimer, ownTimer, startTimeout as startRealTimeout } from '@conclave/runtime'

// Captured at load time, because a test environment may replace the globals later.
const { AbortController } = globalThis

/** A clock with timers. */
export interface Clock {
  /** The time in ms since 1970. */
  now(): number
  /** Resolves after `ms`. Rejects with the reason of the signal as soon as it aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>
  /** A sentence to append to `TIMEOUT` messages. The test kit uses it to point out that time is virtual. */
  readonly timeoutNote?: string | undefined
  /** @internal True if this is the leader's clock too, and nobody can set it, as in the test kit. */
  readonly neverJumps?: boolean | undefined
  /** @internal Monotonic time in ms, for durations. Default: `now`. */
  readonly monotonic?: (() => number) | undefined
}

/** Returns the time of this process, for durations only. Unlike `now()`, it does not jump when somebody sets the clock. */
export function localMsOf(clock: Clock): number {
  return clock.monotonic?.() ?? clock.now()
}

/** Appends the clock's `timeoutNote` to a message. */
export function withNote({ timeoutNote }: Clock, message: string): string {
  return timeoutNote === undefined ? message : `${message}. ${timeoutNote}`
}

/** The longest time for `setTimeout`. It treats longer times as 1 ms. */
const maxTimerMs = 2 ** 31 - 1

/** A timer that is this late shows a blocked event loop. */
const minBlockMs = 1_000
/** A timeout that is this late is extended by twice that, and by at most `maxExtraMs`. */
const minLateMs = 50
const maxExtraMs = 1_000
/** The last block. It explains the timeouts that follow it within its own length, or within 5 s. */
let block = { ms: 0, explainsUntilMs: -Infinity }

/** The clock of the machine. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  get timeoutNote() {
    if (performance.now() > block.explainsUntilMs) return undefined
    return `The likely cause is in this process: its event loop was just blocked, or short of CPU, for at least ${(block.ms / 1_000).toFixed(1)} s`
  },
  sleep: (ms, signal) => sleepBy(startSystemTimer, ms, signal),
}

/** Like `systemClock`, but its sleeps also end while a test runner has faked the timers. */
const unfakedClock: Clock = {
  now: () => systemClock.now(),
  monotonic: systemClock.monotonic,
  sleep: (ms, signal) => sleepBy((...given) => startRealTimeout(globalThis, ...given), ms, signal),
}

/** Returns the clock for waits that must end without a tick of fake timers, such as those for the leader's time. */
export function withRealTimers(clock: Clock): Clock {
  return clock === systemClock ? unfakedClock : clock
}

/** A shared abort reason. Without a reason, each abort would allocate a `DOMException` with a stack trace. */
const noLongerNeeded = new Error('the timer is no longer needed')

/**
 * Calls back after `ms`, and returns a function that cancels the timer. A test clock that shuts down cancels it too.
 */
export function startTimer(clock: Clock, ms: number, callback: () => void): () => void {
  // Fast path: most timers are cancelled, and aborting a `sleep` would cost more than the rest of the call.
  if (clock === systemClock && ms <= maxTimerMs) return startSystemTimer(ms, callback)
  const stopping = new AbortController()
  clock.sleep(ms, stopping.signal).then(
    () => stopping.signal.aborted || callback(),
    () => undefined,
  )
  return () => stopping.abort(noLongerNeeded)
}

/**
 * Like `startTimer`, for the timeout of a call. If the event loop was blocked when the time ran out, the answer may be
 * unread, or the request unsent. The call then gets a moment more.
 */
export function startTimeout(clock: Clock, ms: number, callback: () => void): () => void {
  if (clock !== systemClock) return startTimer(clock, ms, callback)
  const dueMs = performance.now() + ms
  let cancel = startTimer(clock, ms, () => {
    const lateMs = performance.now() - dueMs
    if (lateMs < minLateMs || ms === 0) callback()
    else cancel = startSystemTimer(Math.min(2 * lateMs, maxExtraMs), callback)
  })
  return () => cancel()
}

function startSystemTimer(ms: number, callback: () => void): () => void {
  const dueMs = performance.now() + ms
  const handle = setTimeout(() => {
    forgetTimer(handle)
    noteLateness(dueMs)
    callback()
  }, ms)
  ownTimer(handle)
  return () => {
    forgetTimer(handle)
    clearTimeout(handle)
  }
}

function noteLateness(dueMs: number): void {
  const nowMs = performance.now()
  if (nowMs - dueMs < minBlockMs) return
  // All timers that were due during a block fire after it, the earliest first.
  const ms = Math.max(nowMs - dueMs, nowMs < block.explainsUntilMs ? block.ms : 0)
  block = { ms, explainsUntilMs: nowMs + Math.max(5_000, nowMs - dueMs) }
}

type StartTimer = typeof startSystemTimer

async function sleepBy(start: StartTimer, ms: number, signal?: AbortSignal): Promise<void> {
  for (let left = ms; ; left -= maxTimerMs) {
    await timer(start, Math.min(left, maxTimerMs), signal)
    if (left <= maxTimerMs) return
  }
}

function timer(start: StartTimer, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const abort = (): void => {
      cancel()
      // Pass on the abort reason unchanged, even if it is not an Error.
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      reject(signal?.reason)
    }
    const cancel = start(ms, () => {
      signal?.removeEventListener('abort', abort)
      resolve()
    })
    signal?.addEventListener('abort', abort, { once: true })
  })
}
