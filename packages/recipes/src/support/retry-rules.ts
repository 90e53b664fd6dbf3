/** The option `retry` of scheduled jobs and of queues. */
import { badOption, checkOptions, durationOption, integerOption } from '@conclave/runtime'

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

/** `RetryOptions` with their defaults. */
export interface BackoffRules {
  readonly attempts: number
  readonly backoffMs: number
  readonly maxBackoffMs: number
}

const attemptBounds = { min: 1, max: 1_000, what: 'the number of attempts in all' }
const hourMs = 3_600_000

/** Checks the option. Throws `BAD_OPTION`. */
export function checkBackoff(retry: RetryOptions): BackoffRules {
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
  }
}

/** Returns the time between the attempt with this number and the next. A random `jitter` from 0 to 1 adds up to a tenth. */
export function backoffMsAfter(attempt: number, rules: BackoffRules, jitter = 0): number {
  const ms = rules.backoffMs * 2 ** (attempt - 1) * (1 + jitter / 10)
  return Math.min(Math.round(ms), rules.maxBackoffMs)
}
