/**
 * Publishes how long callers wait for locks, as `conclave:lock` on `node:diagnostics_channel`, and waits that time out
 * as `conclave:lock-timeout`. `conclave/http` and `conclave/metrics` make metrics of them. Without subscribers it costs
 * nothing.
 */
import { channel } from 'node:diagnostics_channel'

/** A message of the channel: a caller has acquired a lock, or a permit of a semaphore. */
export interface LockAcquired {
  readonly type: 'acquired'
  readonly path: string
  readonly waitedMs: number
}

const lockChannel = channel('conclave:lock')
const timeoutChannel = channel('conclave:lock-timeout')

/** Reports that a wait for the lock at `path` has timed out. */
export function publishTimedOut(path: string): void {
  if (timeoutChannel.hasSubscribers) timeoutChannel.publish({ type: 'timed-out', path })
}

/** Reports a lock at `path` that was requested at `sinceMs`. */
export function publishAcquired(path: string, sinceMs: number, nowMs: number): void {
  if (!lockChannel.hasSubscribers) return
  // The wall clock can go back.
  const waitedMs = Math.max(0, nowMs - sinceMs)
  lockChannel.publish({ type: 'acquired', path, waitedMs } satisfies LockAcquired)
}
