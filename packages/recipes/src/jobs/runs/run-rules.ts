/** The options that say how long a run of a job may last, how often it is tried, and how many runs are kept. */
import {
  badOption,
  flagOption,
  checkOptions,
  durationOption,
  integerOption,
} from '@conclave/runtime'
import { checkTimeLimits, timeLimitKeys, type TimeLimits } from '../../support/ownership/attempt.ts'
import type { StoredRun } from './run-record.ts'

/** How a run is repeated after its function has thrown, or was interrupted. */
export interface RetryOptions {
  /**
   * The total number of attempts, from 1 to 1,000. If it is above 1, an attempt that is interrupted by `close()` or
   * `stop()` does not count.
   */
  readonly attempts: number
  /** The time between the first attempt and the second, in ms. It doubles after each attempt. Default: 1,000. */
  readonly backoffMs?: number | undefined
  /** The longest time between two attempts, in ms. Default: 3,600,000, or `backoffMs` if that is more. */
  readonly maxBackoffMs?: number | undefined
}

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
export interface RunRules extends TimeLimits {
  readonly attempts: number
  readonly backoffMs: number
  readonly maxBackoffMs: number
  readonly historySize: number
  readonly durable: boolean
}

const attemptBounds = { min: 1, max: 1_000, what: 'the number of attempts in all' }
const historyBounds = { min: 0, max: 100, what: 'a number of attempts' }
const hourMs = 3_600_000

/** Checks the options. Throws `BAD_OPTION`. */
export function checkRules(options: RunOptions): RunRules {
  const { retry = { attempts: 1 }, historySize = 20 } = options
  if (typeof retry !== 'object') {
    throw badOption('retry', retry, 'expected an object such as { attempts: 3 }')
  }
  checkOptions(retry, ['attempts', 'backoffMs', 'maxBackoffMs'], 'retry')
  const backoffMs = durationOption(retry.backoffMs ?? 1_000, 'retry.backoffMs')
  const { maxBackoffMs = Math.max(hourMs, backoffMs) } = retry
  return {
    attempts: integerOption(retry.attempts, 'retry.attempts', attemptBounds),
    backoffMs,
    maxBackoffMs: durationOption(maxBackoffMs, 'retry.maxBackoffMs', backoffMs),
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
  { attempts, backoffMs, maxBackoffMs }: RunRules,
  previous?: StoredRun,
): Pick<StoredRun, 'attempt' | 'attempts' | 'uncounted' | 'backoffMs'> {
  if (attempts === 1) return {}
  const attempt = previous === undefined ? 1 : (previous.attempt ?? 1) + 1
  const count = previous?.uncounted ?? 0
  return {
    attempt,
    attempts: attempts + count,
    ...(count > 0 && { uncounted: count }),
    backoffMs: Math.min(backoffMs * 2 ** (attempt - count - 1), maxBackoffMs),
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
