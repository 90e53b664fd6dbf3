/** Checks the arguments of a queue's calls, and encodes their values. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { showType } from '@conclave/core/internal'
import {
  badOption,
  badSecretOption,
  checkOptions,
  durationOption,
  epochMsOf,
  flagOption,
  integerOption,
  isPointInTime,
  isRecord,
  refuseUnknownKeys,
} from '@conclave/runtime'
import { checkBackoff } from '../support/retry-rules.ts'
import type { Destination } from '../support/encoding/plain-data.ts'
import { packValue } from '../support/encoding/message-pack.ts'
import { checkTimeLimits, timeLimitKeys, type TimeLimits } from '../support/ownership/attempt.ts'
import { jobMark, optionBeside, runMark } from '../support/ownership/owner-fields.ts'
import { refuseBullMqOptions } from './bullmq-habits.ts'
import type { JobTerms, RetryRules } from './format/job-batch.ts'
import { limitKeys } from './format/settings.ts'
import type {
  AddOptions,
  QueueDefaults,
  QueueGroupLimits,
  QueueJobState,
  QueueKeep,
  QueueLimits,
  QueueRate,
  QueueRetryOptions,
  WorkerOptions,
} from './types.ts'

export const jobKeys = [
  'id',
  'replace',
  'key',
  'group',
  'priority',
  'delayMs',
  'runAt',
  'retry',
  'keepMs',
]
export const jobStates: readonly QueueJobState[] = [
  'waiting',
  'delayed',
  'running',
  'failed',
  'done',
]

export const maxValueBytes = 512 * 1024
const maxNameBytes = 200
const tenYearsMs = 3_653 * 24 * 3_600_000
const year10000Ms = 253_402_300_800_000
const bounds = {
  maxBytes: { min: 1_024, max: Number.MAX_SAFE_INTEGER, what: 'a number of bytes' },
  maxRunning: { min: 1, max: 1_000_000, what: 'Infinity, or a number of jobs' },
  rate: { min: 1, max: 1_000_000_000, what: 'a number of jobs' },
  priority: { min: -(2 ** 31), max: 2 ** 31 - 1, what: 'a priority' },
  keep: { min: 0, max: 1_000_000_000, what: 'a number of jobs' },
  crashes: { min: 1, max: 1_000, what: 'a number of crashes in a row' },
  concurrency: { min: 1, max: 1_000, what: 'a number of jobs' },
}

/** A job that is ready to be stored. */
export interface CheckedJob {
  readonly data: Uint8Array
  readonly priority: number
  readonly replaces: boolean
  readonly terms: JobTerms
}

/** `WorkerOptions` with their defaults. */
export interface WorkerRules extends TimeLimits {
  readonly concurrency: number
  readonly retry: RetryRules
  readonly onFailed: WorkerOptions['onFailed']
}

/** Describes a job's data or result for the encoder. */
export function destinationOf(what: string): Destination {
  return {
    what,
    maxBytes: maxValueBytes,
    remedy: 'store it elsewhere, and pass a reference',
  }
}

/** Checks the options of a queue, and returns the limits that are given. Throws `BAD_OPTION`. */
export function checkLimits(
  options: (QueueLimits & QueueDefaults) | undefined,
  what: string,
): QueueLimits {
  refuseBullMqOptions(options)
  checkOptions(options, [...limitKeys, 'retry'], what)
  const { maxBytes, maxRunning, rate, perGroup, keep } = options ?? {}
  if (maxBytes !== undefined) integerOption(maxBytes, 'maxBytes', bounds.maxBytes)
  if (maxRunning !== undefined && maxRunning !== Infinity)
    integerOption(maxRunning, 'maxRunning', bounds.maxRunning)
  return {
    ...(maxBytes !== undefined && { maxBytes }),
    ...(maxRunning !== undefined && { maxRunning }),
    ...(rate !== undefined && { rate: rate !== false && checkRate(rate, 'rate') }),
    ...(perGroup !== undefined && {
      perGroup: perGroup !== false && checkGroupLimits(perGroup, 'perGroup'),
    }),
    ...(keep !== undefined && { keep: keep !== false && checkKeep(keep) }),
  }
}

/** Checks the values of a job's options, and encodes its data. Throws `BAD_OPTION`, `BAD_ARGUMENT` or `LIMIT_EXCEEDED`. */
export function checkJob(
  data: unknown,
  options: AddOptions,
  to: Destination,
  defaultRetry: RetryRules | undefined,
): CheckedJob {
  const { priority = 0, delayMs, runAt, keepMs, retry } = options
  const id = optionBeside(jobMark, options, 'id')
  const key = optionBeside(runMark, options, 'key')
  const group = optionBeside(jobMark, options, 'group')
  const replaces = flagOption(options.replace, 'replace')
  if (replaces && id === undefined)
    throw badOption('replace', true, 'it needs the option id, which names the job to replace')
  const terms: { -readonly [Term in keyof JobTerms]: JobTerms[Term] } = {}
  if (id !== undefined) terms.id = checkName(id, 'id')
  if (key !== undefined) terms.key = checkName(key, 'key')
  if (group !== undefined) terms.group = checkName(group, 'group')
  if (delayMs !== undefined && delayMs !== 0) terms.delayMs = checkLongTime(delayMs, 'delayMs')
  if (runAt !== undefined) terms.dueMs = terms.runAtMs = checkRunAt(runAt, delayMs)
  if (keepMs !== undefined) terms.keepMs = checkLongTime(keepMs, 'keepMs')
  if (retry !== undefined) terms.retry = checkRetry(retry)
  else if (defaultRetry !== undefined) terms.retry = defaultRetry
  integerOption(priority, 'priority', bounds.priority)
  return { data: packValue(data, to), priority, replaces, terms }
}

/** Throws `BAD_OPTION`. */
export function checkWorkerOptions(
  options: WorkerOptions | undefined,
  what: string,
  defaultRetry: RetryRules | undefined,
): WorkerRules {
  refuseBullMqOptions(options)
  checkOptions(options, ['concurrency', 'retry', 'onFailed', ...timeLimitKeys], what)
  const { concurrency = 10, retry = defaultRetry ?? { attempts: 15 }, onFailed } = options ?? {}
  if (onFailed !== undefined && typeof onFailed !== 'function')
    throw badOption('onFailed', onFailed, 'expected a function')
  return {
    ...checkTimeLimits(options ?? {}),
    concurrency: integerOption(concurrency, 'concurrency', bounds.concurrency),
    retry: checkRetry(retry),
    onFailed,
  }
}

/** Throws `BAD_ARGUMENT` unless the id that a call looks for is a string. */
export function checkId(id: unknown, what: string): void {
  if (typeof id === 'string') return
  const message = `the id for ${what} is ${showType(id)}: expected a string, such as the id that add() returns`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

/** Returns a duration that may exceed the limit of timers, or throws `BAD_OPTION`. */
export function checkLongTime(ms: unknown, option: string): number {
  return durationOption(ms, option, 0, tenYearsMs)
}

function checkRunAt(runAt: unknown, delayMs: unknown): number {
  if (delayMs !== undefined)
    throw badOption('runAt', runAt, 'the job also has delayMs; give only one of them')
  const ms = isPointInTime(runAt) ? epochMsOf(runAt) : NaN
  if (ms < year10000Ms) return ms
  const advice = Number.isNaN(ms)
    ? 'expected a valid Date, a Temporal.Instant or a Temporal.ZonedDateTime'
    : 'expected a time before the year 10000; check that it was made from milliseconds'
  throw badOption('runAt', runAt, advice)
}

function checkRate(rate: QueueRate, option: string): QueueRate {
  if (!isRecord(rate)) {
    const expected = `${option === 'rate' ? 'false, or ' : ''}an object such as { limit: 10, windowMs: 1000 }`
    throw badOption(option, rate, `expected ${expected}`)
  }
  refuseBullMqOptions(rate, `${option}.`)
  refuseUnknownKeys(rate, ['limit', 'windowMs'], `${option}.`)
  return {
    limit: integerOption(rate.limit, `${option}.limit`, bounds.rate),
    windowMs: durationOption(rate.windowMs, `${option}.windowMs`, 1),
  }
}

/** Throws `BAD_OPTION`. */
export function checkGroupLimits(limits: QueueGroupLimits, option: string): QueueGroupLimits {
  const expected =
    'expected false, or an object with maxRunning, rate or maxBytes, such as { maxRunning: 2 }'
  if (!isRecord(limits)) throw badOption(option, limits, expected)
  refuseBullMqOptions(limits, `${option}.`)
  refuseUnknownKeys(limits, ['maxRunning', 'rate', 'maxBytes'], `${option}.`)
  const { maxRunning, rate, maxBytes }: QueueGroupLimits = limits
  if ((maxRunning ?? rate ?? maxBytes) === undefined) throw badOption(option, limits, expected)
  const isLimited = maxRunning !== undefined && maxRunning !== Infinity
  return {
    ...(isLimited && {
      maxRunning: integerOption(maxRunning, `${option}.maxRunning`, bounds.maxRunning),
    }),
    ...(rate !== undefined && { rate: checkRate(rate, `${option}.rate`) }),
    ...(maxBytes !== undefined && {
      maxBytes: integerOption(maxBytes, `${option}.maxBytes`, bounds.maxBytes),
    }),
  }
}

/** Returns the option `group` of a call that otherwise concerns all groups. A tenant's id that has gone missing must not mean that. */
export function groupIn(options: { readonly group?: unknown }): string | undefined {
  const group = optionBeside(jobMark, options, 'group')
  if (group !== undefined) return checkName(group, 'group')
  if (!('group' in options) || jobMark in options) return undefined
  throw badOption('group', undefined, 'expected a name; to mean all groups, leave it out')
}

function checkKeep(keep: QueueKeep): QueueKeep {
  if (!isRecord(keep))
    throw badOption(
      'keep',
      keep,
      'expected false, or an object such as { ms: 86400000, count: 5000 }',
    )
  refuseBullMqOptions(keep, 'keep.')
  refuseUnknownKeys(keep, ['ms', 'count'], 'keep.')
  const { ms, count } = keep
  return {
    ms: checkLongTime(ms, 'keep.ms'),
    ...(count !== undefined && { count: integerOption(count, 'keep.count', bounds.keep) }),
  }
}

/** Returns the option with its defaults. Throws `BAD_OPTION`. */
export function checkRetry(retry: QueueRetryOptions): RetryRules {
  if (!isRecord(retry))
    throw badOption('retry', retry, 'expected an object such as { attempts: 3 }')
  refuseBullMqOptions(retry, 'retry.')
  refuseUnknownKeys(retry, ['attempts', 'crashes', 'backoffMs', 'maxBackoffMs'], 'retry.')
  const { crashes, ...throws } = retry
  const rules = checkBackoff(throws)
  if (crashes === undefined) return rules
  return { ...rules, crashes: integerOption(crashes, 'retry.crashes', bounds.crashes) }
}

/** An id, a key or a group can be personal data, so no error shows one. */
export function checkName(name: unknown, option: string): string {
  if (name === '') throw badOption(option, name, 'expected at least one character')
  if (typeof name !== 'string') throw badSecretOption(option, name, 'expected a string')
  if (Buffer.byteLength(name) <= maxNameBytes) return name
  const message = `option ${option} has ${Buffer.byteLength(name)} bytes, and the limit is ${maxNameBytes}: use its hash`
  throw new CoordinationError('LIMIT_EXCEEDED', message)
}
