/** The options that say how long a run of a job may last, how often it is tried, and how many runs are kept. */
import { flagOption, integerOption } from '@conclave/runtime'
import { checkTimeLimits, timeLimitKeys, type TimeLimits } from '../../support/ownership/attempt.ts'
import {
  backoffMsAfter,
  checkBackoff,
  type RetryOptions,
  type BackoffRules,
} from '../../support/retry-rules.ts'
import type { StoredRun } from './run-record.ts'

/** Options of the runs of a job. */
export interface RunOptions extends TimeLimits {
  /**
   * Repeats a run that has failed or was interrupted. Any process may run the retry. The function must be safe to
   * repeat. Default: one attempt.
   */
  readonly retry?: RetryOptions | undefined
  /** The number of earlier attempts that the history keeps, from 0 to 100. Default: 20. */
  readonly historySize?: number | undefined
  /**
   * Whether a run starts only after the shared storage has its claim. Only `backup` beside volumes or listed members needs
   * this. That wait counts for neither `maxLateMs` nor `maxRunMs`. Default: false.
   */
  readonly durable?: boolean | undefined
}

/** The options that `RunOptions` has. */
export const runKeys = ['retry', ...timeLimitKeys, 'historySize', 'durable']

/** `RunOptions` with their defaults. */
export interface RunRules extends BackoffRules, TimeLimits {
  readonly historySize: number
  readonly durable: boolean
}

const historyBounds = { min: 0, max: 100, what: 'a number of attempts' }

/** Checks the options. Throws `BAD_OPTION`. */
export function checkRules(options: RunOptions): RunRules {
  const { retry = { attempts: 1 }, historySize = 20 } = options
  return {
    ...checkBackoff(retry),
    ...checkTimeLimits(options),
    historySize: integerOption(historySize, 'historySize', historyBounds),
    durable: flagOption(options.durable, 'durable'),
  }
}

/**
 * Returns the retry fields for a new attempt's record. They are stored when the attempt starts, in case the process
 * dies. `previous` is the preceding attempt, if any.
 */
export function attemptFields(
  rules: RunRules,
  previous?: StoredRun,
): Pick<StoredRun, 'attempt' | 'attempts' | 'uncounted' | 'backoffMs'> {
  const { attempts } = rules
  if (attempts === 1) return {}
  const attempt = previous === undefined ? 1 : (previous.attempt ?? 1) + 1
  const count = previous?.uncounted ?? 0
  return {
    attempt,
    attempts: attempts + count,
    ...(count > 0 && { uncounted: count }),
    backoffMs: backoffMsAfter(attempt - count, rules),
  }
}

/**
 * Exempts an attempt that `close()` or `stop()` has interrupted from `retry.attempts`, by allowing one more. Returns
 * the record unchanged if the job has no retries.
 */
export function uncounted(stored: StoredRun): StoredRun {
  if (stored.attempts === undefined) return stored
  return { ...stored, attempts: stored.attempts + 1, uncounted: (stored.uncounted ?? 0) + 1 }
}

/**
 * Returns true if the current rules allow a retry. They override the record: if `retry` was removed, the callback may
 * no longer be idempotent.
 */
export function allowsAnother({ attempts }: RunRules, stored: StoredRun): boolean {
  return attempts > 1 && (stored.attempt ?? 1) - (stored.uncounted ?? 0) < attempts
}
