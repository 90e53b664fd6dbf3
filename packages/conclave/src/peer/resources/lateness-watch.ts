/** Measures how late the peer's thread runs, for zab/starvation.ts of the core. */
import type { CancelTimer, Clock } from '@conclave/runtime'
import type { Driver } from '../driver/driver.ts'

/** A container's quota has a period of 100 ms. A multiple of that, such as the heartbeat, would wake the thread just when it may run. */
const sampleMs = 230
/** The median of these samples ignores a single stall. A newcomer is judged after the first few. */
const sampleCount = { min: 3, max: 15 }
/** A change below this needs no report. */
const noiseMs = 3

/** Tells the core of each change, until the returned function is called. */
export function watchLateness(clock: Clock, { events }: Pick<Driver, 'events'>): CancelTimer {
  const samples: number[] = []
  let reportedMs = 0
  let cancel: CancelTimer
  const plan = (): void => {
    const dueMs = clock.nowMs() + sampleMs
    cancel = clock.after(sampleMs, () => {
      note(Math.max(0, Math.round(clock.nowMs() - dueMs)))
      plan()
    })
  }
  const note = (ms: number): void => {
    if (samples.push(ms) > sampleCount.max) samples.shift()
    const lateMs = samples.toSorted((a, b) => a - b)[(samples.length - 1) >> 1] ?? 0
    if (samples.length < sampleCount.min || Math.abs(lateMs - reportedMs) < noiseMs) return
    reportedMs = lateMs
    events.add({ type: 'lateness-measured', lateMs }, 'world')
  }
  plan()
  return () => cancel()
}
