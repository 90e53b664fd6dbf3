/**
 * Translates the ids of unanswered calls between two threads. The application's thread numbers its calls, and the
 * driver (the peer's main loop in the worker) gives each a number of its own. Both mostly increase by one, so a run of
 * consecutive calls needs only one entry: 5→12, 6→13, 7→14 is `{ application: 5, driver: 12, count: 3 }`.
 */
import type { CallId } from '@conclave/core/internal'

interface Run {
  readonly application: CallId
  readonly driver: CallId
  count: number
  /** Number of unanswered calls in this run. */
  waiting: number
}

export class CallNames {
  /** Oldest first. Only the last run can grow. */
  #runs: Run[] = []

  add(application: CallId, driver: CallId): void {
    const last = this.#runs.at(-1)
    if (
      last !== undefined &&
      application === last.application + last.count &&
      driver === last.driver + last.count
    ) {
      last.count += 1
      last.waiting += 1
      return
    }
    this.#runs.push({ application, driver, count: 1, waiting: 1 })
  }

  /** Returns the driver's id for a call of the application, or `undefined` if the call is unknown. */
  hereOf(application: CallId): CallId | undefined {
    const run = this.#find('application', application)
    return run && run.driver + (application - run.application)
  }

  /** Removes an answered call. Returns the application's id for it, or `undefined` if the call is unknown. */
  take(driver: CallId): CallId | undefined {
    const run = this.#find('driver', driver)
    if (run === undefined) return undefined
    run.waiting -= 1
    if (run.waiting === 0) this.#runs = this.#runs.filter(({ waiting }) => waiting > 0)
    return run.application + (driver - run.driver)
  }

  /** Finds the run that contains the id, by binary search. */
  #find(side: 'application' | 'driver', call: CallId): Run | undefined {
    let low = 0
    let high = this.#runs.length
    while (low < high) {
      const middle = (low + high) >>> 1
      const run = this.#runs[middle] as Run
      if (run[side] + run.count <= call) low = middle + 1
      else high = middle
    }
    const run = this.#runs[low]
    return run !== undefined && run[side] <= call ? run : undefined
  }
}
