/**
 * Collects metrics of lock waits and lock timeouts from diagnostics channels. The metrics are process-wide, because
 * recipes do not know their peer. The peer reports them along with its own.
 */
import { subscribe } from 'node:diagnostics_channel'
import { Histogram, type HistogramReading } from '../driver/histogram.ts'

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
