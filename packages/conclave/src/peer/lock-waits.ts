/**
 * Counts how long this process has waited for locks, and how often in vain. Recipes run in the application's thread and know no peer, so the
 * count belongs to the process. Its peer reports it with its own metrics.
 */
import { subscribe } from 'node:diagnostics_channel'
import { Histogram, type HistogramReading } from './driver/histogram.ts'

let waits: Histogram | undefined
let timeoutCount = 0

/** Starts to count. Only the first call has an effect. */
export function countLockWaits(): void {
  if (waits !== undefined) return
  const counted = new Histogram()
  waits = counted
  subscribe('conclave:lock', (message) => {
    counted.add((message as { readonly waitedMs: number }).waitedMs)
  })
  subscribe('conclave:lock-timeout', () => void (timeoutCount += 1))
}

/** Returns the waits since `countLockWaits`. */
export function readLockWaits(): HistogramReading {
  countLockWaits()
  return (waits ?? new Histogram()).read()
}

/** Returns the number of waits that have timed out since `countLockWaits`. */
export function readLockTimeouts(): number {
  return timeoutCount
}
