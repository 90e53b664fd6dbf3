/** The stored plans of each function of `schedules`: how many there are, and which have failed. plans/ has their layout. */
import { keyAt } from '../jobs/plans/plan-znodes.ts'
import { parseRun, type RecordedError } from '../jobs/runs/run-record.ts'
import { placeOf, type Place } from './places.ts'

/** A stored plan whose last run has failed or was interrupted. */
export interface FailedPlan {
  /** The key that it was set with. */
  readonly key: string
  /** The error of the run; `undefined` if it was interrupted. */
  readonly error: RecordedError | undefined
}

/** The stored plans of one function of `schedules`. `listPlans` reads them at `path`. */
export interface SchedulesState extends Place {
  /** The number of plans. */
  readonly planCount: number
  /** The number of plans whose last run has failed or was interrupted. */
  readonly failedCount: number
  /** Up to 25 of these. */
  readonly failed: readonly FailedPlan[]
}

/** A plan, or with one more element the record of its last run. */
const planPath = /^((.*\/schedules\/[^/]+)\/plans\/\d+\/[^/]+)(\/[^/]+)?$/
const maxFailed = 25

/** Returns true for the path of a stored plan. */
export function isPlan(path: string): boolean {
  const [, plan, , record] = planPath.exec(path) ?? []
  return plan !== undefined && record === undefined
}

/** Counts the plans that a scan finds. It keeps nothing of those that are well. */
export class FoundPlans {
  readonly #found = new Map<
    string,
    { planCount: number; failedCount: number; failed: FailedPlan[] }
  >()

  /** Returns false if the znode is neither a plan nor its record. */
  add(path: string, data: Uint8Array, childCount: number): boolean {
    const [, plan, root, record] = (path.includes('/plans/') && planPath.exec(path)) || []
    if (plan === undefined || root === undefined) return false
    const found = this.#found.get(root) ?? { planCount: 0, failedCount: 0, failed: [] }
    this.#found.set(root, found)
    if (record === undefined) found.planCount += 1
    const failure = record === undefined ? undefined : failureIn(data, path, childCount)
    if (failure === undefined) return true
    found.failedCount += 1
    if (found.failed.length < maxFailed) found.failed.push({ key: keyAt(plan), ...failure })
    return true
  }

  describe(): SchedulesState[] {
    return [...this.#found].map(([path, found]) => ({ ...placeOf(path), ...found }))
  }
}

function failureIn(
  data: Uint8Array,
  path: string,
  childCount: number,
): Pick<FailedPlan, 'error'> | undefined {
  try {
    const { state, error } = parseRun(data, path)
    const isInterrupted = state === 'interrupted' || (state === 'running' && childCount === 0)
    return state === 'failed' || isInterrupted ? { error } : undefined
  } catch {
    return undefined
  }
}
