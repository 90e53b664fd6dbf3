/**
 * The one place that knows how Conclave keeps its process alive: by its timers, sockets and threads, and by the calls that
 * wait for an answer. After a stop signal that the application handles, only the calls do, so that the event loop
 * becomes empty when it would without Conclave.
 *
 * The clocks register every timer, and the lint rule `own-handles` demands the same for sockets, servers and threads.
 * A call is counted by what it waits with: `withCaller`, a `Deadline` or a `PendingCall`.
 */
import timers from 'node:timers'
import { TransientSet } from '@conclave/core/internal'

/** How long a call keeps the process alive after `letGoOfProcess`. It may wait for a quorum that never returns. */
const laterCallMs = 20_000
/** The same for the calls that were pending then. One that lasts longer is a standby's wait for a lock. */
const earlierCallMs = 5_000

/** A fake timer of a test may lack these methods. */
interface Handle {
  ref?(): unknown
  unref?(): unknown
}

interface Emitter extends Handle {
  on(event: string, listener: (socket: Emitter) => void): unknown
}

// Captured at load time, because a test may replace them with fakes.
const { setTimeout, clearTimeout } = timers
/** Unbounded: each entry is an open resource, which has its own limit. */
const handles = new TransientSet<Handle>()
let isLoose = false
let earlierCallCount = 0
let earlierCallsTimer: NodeJS.Timeout | undefined

/** Registers a timer, until `forgetTimer`. */
export function ownTimer<Timer extends Handle>(timer: Timer): Timer {
  handles.add(timer)
  if (isLoose) timer.unref?.()
  return timer
}

/** Call this when the timer fires or is cancelled. */
export function forgetTimer(timer: Handle): void {
  handles.delete(timer)
}

/** Registers a socket, a port, a thread, or a server with the connections that it accepts, until it has ended. */
export function ownHandle<Own extends Emitter>(handle: Own): Own {
  const forget = (): void => forgetTimer(handle)
  handle.on('close', forget)
  handle.on('exit', forget)
  handle.on('connection', ownHandle)
  // A server can listen again after it has closed.
  handle.on('listening', () => ownTimer(handle))
  return ownTimer(handle)
}

/** Returns true if this open server or socket is Conclave's, and not the application's. */
export function isOwnHandle(handle: Handle): boolean {
  return handles.has(handle)
}

/** Counts a call as pending, until the returned function is called once. */
export function beginCall(): () => void {
  if (isLoose) return holdProcess(laterCallMs)
  earlierCallCount += 1
  return endEarlierCall
}

function endEarlierCall(): void {
  earlierCallCount -= 1
  if (earlierCallCount === 0 && isLoose) clearTimeout(earlierCallsTimer)
}

/** Keeps the process alive for `ms`, or until the returned function is called. */
export function holdProcess(ms = 2 ** 31 - 1): () => void {
  const timer = setTimeout(() => undefined, ms)
  return () => clearTimeout(timer)
}

/** Stops all present and future handles from keeping the process alive. They continue to work. */
export function letGoOfProcess(): void {
  if (isLoose) return
  isLoose = true
  for (const handle of handles) handle.unref?.()
  if (earlierCallCount > 0) earlierCallsTimer = setTimeout(() => undefined, earlierCallMs)
}

/** Undoes `letGoOfProcess`. */
export function takeHoldOfProcess(): void {
  if (!isLoose) return
  isLoose = false
  clearTimeout(earlierCallsTimer)
  for (const handle of handles) handle.ref?.()
}
