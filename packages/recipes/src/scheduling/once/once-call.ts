/** The options of a call of `once`. */
import type { Call } from '@conclave/core'
import {
  flagOption,
  callKeys,
  checkCallOptions,
  durationOption,
  wordOption,
} from '@conclave/runtime'
import { checkTimeLimits, timeLimitKeys, type TimeLimits } from '../../support/ownership/attempt.ts'

/**
 * Options of `once`. `timeoutMs` limits the total wait for other members, across sessions, and separately the wait for
 * the result to be stored. It does not limit the function. `signal` cancels the wait, and also aborts the function's
 * signal.
 */
export interface OnceCall extends Call, TimeLimits {
  /**
   * What to do while another member runs the function. `wait`: wait for its result. `skip`: return `undefined` at once.
   * Default: `wait`.
   */
  readonly others?: 'wait' | 'skip' | undefined
  /**
   * What to do if the function was interrupted: its process died, or lost its session. `again`: a member that waits, or
   * the next call, runs it again. `skip`: it never runs again, and calls return `undefined`. Default: `again`.
   */
  readonly interrupted?: 'again' | 'skip' | undefined
  /**
   * What to do if the function has thrown in another member. `again`: run it here. `keep`: reject with that error; it
   * never runs again. Default: `again`.
   */
  readonly failed?: 'again' | 'keep' | undefined
  /**
   * How long the record stays valid after the last run, in ms, from 1,000 to 2^40 - 1. After that, the next call runs
   * the function again. Use it for an unbounded set of keys, such as one for each invoice: every peer has all records
   * in memory. The first call for a key decides. Default: for ever.
   */
  readonly keepMs?: number | undefined
  /**
   * Whether the function starts only after the shared storage has its claim, and the call returns only after the shared storage has the
   * result. Only `backup` beside volumes or listed members needs this. If `timeoutMs` ends such a wait, the call rejects with the outcome `unknown`. Default: false.
   */
  readonly durable?: boolean | undefined
}

const maxKeepMs = 2 ** 40 - 1

/** The options with their defaults. */
export type CheckedOnceCall = Pick<OnceCall, 'signal' | 'timeoutMs' | 'keepMs'> &
  TimeLimits &
  Required<{ [Key in 'others' | 'interrupted' | 'failed' | 'durable']: NonNullable<OnceCall[Key]> }>

/** Checks the options of a call. Throws `BAD_OPTION`. */
export function checkOnceCall(given: OnceCall = {}): CheckedOnceCall {
  checkCallOptions(given, [
    'others',
    'interrupted',
    'failed',
    'keepMs',
    'durable',
    ...timeLimitKeys,
    ...callKeys,
  ])
  const { signal, timeoutMs, keepMs } = given
  const { others = 'wait', interrupted = 'again', failed = 'again' } = given
  return {
    signal,
    timeoutMs,
    ...checkTimeLimits(given),
    keepMs: keepMs === undefined ? undefined : durationOption(keepMs, 'keepMs', 1_000, maxKeepMs),
    others: wordOption(others, 'others', ['wait', 'skip']),
    interrupted: wordOption(interrupted, 'interrupted', ['again', 'skip']),
    failed: wordOption(failed, 'failed', ['again', 'keep']),
    durable: flagOption(given.durable, 'durable'),
  }
}
