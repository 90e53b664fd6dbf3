/**
 * The time that recipes use. Only this file reads it from the platform; everything else takes a `Clock`, so
 * that tests can control the time.
 */

// Taken now, because a test environment may replace the globals later.
const { AbortController } = globalThis

/** A clock with timers. */
export interface Clock {
  /** The time in ms since 1970. */
  now(): number
  /** Resolves after `ms`. Rejects with the reason of the signal as soon as it aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>
  /** A sentence that the `TIMEOUT` of a wait by this clock ends with. The test kit says there that its time is virtual. */
  readonly timeoutNote?: string | undefined
  /** @internal A time in ms that nobody can set, for durations. Default: `now`. */
  readonly monotonic?: (() => number) | undefined
}

/** Returns the message of a `TIMEOUT` by this clock. */
export function withNote({ timeoutNote }: Clock, message: string): string {
  return timeoutNote === undefined ? message : `${message}. ${timeoutNote}`
}

/** The longest time for `setTimeout`. It treats longer times as 1 ms. */
const maxTimerMs = 2 ** 31 - 1

/** The clock of the machine. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  async sleep(ms, signal) {
    for (let left = ms; ; left -= maxTimerMs) {
      await timer(Math.min(left, maxTimerMs), signal)
      if (left <= maxTimerMs) return
    }
  },
}

/** The reason with which timers are stopped. Without one, each abort makes a `DOMException` with its stack. */
const noLongerNeeded = new Error('the timer is no longer needed')

/** Calls back after `ms`, unless the returned function is called first, or the clock of a test ends with its ensemble. */
export function startTimer(clock: Clock, ms: number, callback: () => void): () => void {
  // Most calls with a timeout end long before it. To abort a `sleep` would cost more than the rest of such a call.
  if (clock === systemClock && ms <= maxTimerMs) {
    const handle = setTimeout(callback, ms)
    return () => clearTimeout(handle)
  }
  const stopping = new AbortController()
  clock.sleep(ms, stopping.signal).then(
    () => stopping.signal.aborted || callback(),
    () => undefined,
  )
  return () => stopping.abort(noLongerNeeded)
}

function timer(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const abort = (): void => {
      clearTimeout(handle)
      // The reason belongs to whoever aborted: it is passed on as it is.
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      reject(signal?.reason)
    }
    const handle = setTimeout(() => {
      signal?.removeEventListener('abort', abort)
      resolve()
    }, ms)
    signal?.addEventListener('abort', abort, { once: true })
  })
}
