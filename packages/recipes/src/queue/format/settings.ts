/**
 * The root znode of a queue: its options and its pause. Every transaction checks its version, so none is planned with
 * settings that have changed.
 */
import type { ReadResult } from '@conclave/core'
import { baseFormat, parseStored } from './stored-json.ts'

/** How many jobs of a queue may start, in all processes together. */
export interface QueueRate {
  /** The number of starts in any window, from 1 to 1,000,000,000. Each attempt is a start. */
  readonly limit: number
  /** The length of the window, in ms. */
  readonly windowMs: number
}

/** The limits of a group of a queue, in all processes together. At least one of them must be given. */
export interface QueueGroupLimits {
  /** The maximum number of jobs of one group that run at a time, from 1 to 1,000,000, or `Infinity`. Default: no limit. */
  readonly maxRunning?: number | undefined
  /** Limits how often the jobs of one group start, such as `{ limit: 5, windowMs: 1_000 }`. Default: no limit. */
  readonly rate?: QueueRate | undefined
  /** The size of one group's unfinished and failed jobs from which its `add` rejects with `LIMIT_EXCEEDED`, in bytes. Default: only the queue's limit. */
  readonly maxBytes?: number | undefined
}

/** The history of a queue: the jobs that are done, and the failed ones that `onFailed` has handled. */
export interface QueueKeep {
  /** How long such a job stays, in ms, up to ten years. */
  readonly ms: number
  /** The maximum number of such jobs. The oldest are deleted first. Default: no limit. */
  readonly count?: number | undefined
}

/**
 * Options of `queue`. They are stored with the queue, and hold for all processes. An option that is left out keeps its
 * stored value. If processes disagree, the worker that has started last wins, and `onError` of the others receives
 * `BAD_OPTION`. A process without a worker replaces only `maxBytes`, and sets the other options only if the queue has none.
 */
export interface QueueLimits {
  /**
   * The size from which `add` rejects with `LIMIT_EXCEEDED`, in bytes. A job counts 600 bytes, and its data, id, key,
   * error and result. Default: 67,108,864 (64 MiB), and on PostgreSQL up to 4 GiB more wait in the database.
   */
  readonly maxBytes?: number | undefined
  /** The maximum number of jobs that run at a time in all processes. `Infinity` removes a stored limit. Default: no limit. */
  readonly maxRunning?: number | undefined
  /** Limits how often jobs start, such as `{ limit: 10, windowMs: 1_000 }`. `false` removes a stored limit. Default: no limit. */
  readonly rate?: QueueRate | false | undefined
  /**
   * Limits each `group` of jobs, such as `{ maxRunning: 2 }`. It replaces a stored value as a whole, and `false` removes that.
   * It does not limit jobs without a group. Default: groups take turns, without limits.
   */
  readonly perGroup?: QueueGroupLimits | false | undefined
  /**
   * Keeps finished jobs with their results and ids, such as `{ ms: 86_400_000, count: 5_000 }`. Data and results go sooner if they
   * fill half of `maxBytes`, but given ids stay. `false` removes a stored value. Default: only the jobs with `keepMs` stay.
   */
  readonly keep?: QueueKeep | false | undefined
}

/** `QueueLimits` with their defaults. */
export interface Limits {
  readonly maxBytes: number
  readonly maxRunning: number
  readonly rate: QueueRate | false
  readonly perGroup: QueueGroupLimits | false
  readonly keep: QueueKeep | false
}

export type RulesKind = 'limits' | 'caps'

export interface Settings extends Limits {
  readonly format: number
  readonly isPaused: boolean
  /** The options that a worker has turned off, so that no producer sets them again. */
  readonly lifted: readonly string[]
  /** The options that `setLimits` has stored. A process that has given another value does not report that. */
  readonly overridden: readonly string[]
  /** Set once a group has had rules of its own (group-rules.ts); `caps` if those have had `maxBytes`. */
  readonly groupRules?: RulesKind | undefined
  /** True from the opening of a tail until all its jobs are in memory. */
  readonly hasTail?: true | undefined
  /** True if that tail has opened under the default of `maxBytes`. */
  readonly isTailByDefault?: true | undefined
}

export const limitKeys = ['maxBytes', 'maxRunning', 'rate', 'perGroup', 'keep'] as const

export const defaultSettings: Settings = {
  format: baseFormat,
  maxBytes: 64 * 1024 * 1024,
  maxRunning: Infinity,
  rate: false,
  perGroup: false,
  keep: false,
  isPaused: false,
  lifted: [],
  overridden: [],
}

/** Returns true if the root exists, and is more than an empty parent, as for an ACL or a quota. */
export function isSetUp(root: ReadResult | undefined): root is ReadResult {
  return root !== undefined && root.data.length > 0
}

export function formatSettings(settings: Settings): string {
  const { format, maxBytes, maxRunning, rate, perGroup, keep, isPaused, lifted } = settings
  const { overridden, groupRules, hasTail, isTailByDefault } = settings
  return JSON.stringify({
    format,
    maxBytes,
    ...(maxRunning !== Infinity && { maxRunning }),
    ...(rate !== false && { rate }),
    ...(perGroup !== false && { perGroup }),
    ...(keep !== false && { keep }),
    isPaused,
    ...(lifted.length > 0 && { lifted }),
    ...(overridden.length > 0 && { overridden }),
    groupRules,
    hasTail,
    isTailByDefault,
  })
}

/**
 * Returns the settings with the options of a process. Only a worker replaces what governs workers: during a deploy, an old
 * process may add its first job after the new worker has started, and would leave its old limits behind.
 */
export function withOptions(stored: Settings, options: QueueLimits, isWorker: boolean): Settings {
  let settings = stored
  for (const option of limitKeys) {
    const value = options[option]
    const isUnset = stored[option] === defaultSettings[option] && !stored.lifted.includes(option)
    const isForAll = option === 'maxBytes' && !stored.overridden.includes(option)
    if (value === undefined || !(isWorker || isUnset || isForAll)) continue
    const lifted = settings.lifted.filter((one) => one !== option)
    if (isWorker && (value === false || value === Infinity)) lifted.push(option)
    const overridden = settings.overridden.filter((one) => one !== option)
    settings = { ...settings, [option]: value, lifted: lifted.sort(), overridden }
  }
  return settings
}

/** Returns the settings with the limits of `setLimits`. They hold until a worker starts that gives other values. */
export function withOverrides(stored: Settings, limits: QueueLimits): Settings {
  const overridden = [...new Set([...stored.overridden, ...Object.keys(limits)])].sort()
  return { ...withOptions(stored, limits, true), overridden }
}

/**
 * Returns true if the user has chosen `maxBytes`, and may rely on its refusals. Every release stores the default too, so only another
 * value shows that. One that was raised beside a long backlog is to make room, and must not refuse all jobs.
 */
export function hasBackpressure({ maxBytes, isTailByDefault }: Settings): boolean {
  return isTailByDefault
    ? maxBytes < defaultSettings.maxBytes
    : maxBytes !== defaultSettings.maxBytes
}

/** Returns true if an add has to know the size of its group. */
export function hasCaps({ perGroup, groupRules }: Settings): boolean {
  return groupRules === 'caps' || (perGroup !== false && perGroup.maxBytes !== undefined)
}

/** Throws like `parseStored`. */
export function parseSettings(data: Uint8Array, path: string): Settings {
  return { ...defaultSettings, ...(parseStored(data, path) as Partial<Settings>) }
}

/** Returns true if each claim has to be counted in the znode `usage`. */
export function isThrottled({ maxRunning, rate }: Limits): boolean {
  return maxRunning !== Infinity || rate !== false
}

export function groupRateOf(limits: QueueGroupLimits | false): QueueRate | false {
  return limits !== false && (limits.rate ?? false)
}

/** An option that has two values, as texts. */
export interface Difference {
  readonly option: string
  readonly own: string
  readonly other: string
}

/** Returns the first option that both have, with different values. */
export function differenceOf(own: QueueLimits, other: QueueLimits): Difference | undefined {
  return limitKeys
    .filter((option) => own[option] !== undefined && other[option] !== undefined)
    .map((option) => ({ option, own: showLimit(own[option]), other: showLimit(other[option]) }))
    .find((one) => one.own !== one.other)
}

function showLimit(value: QueueLimits[keyof QueueLimits]): string {
  if (typeof value !== 'object') return String(value)
  if ('limit' in value) return `${value.limit} in ${value.windowMs} ms`
  if ('ms' in value) return `${value.count ?? 'all'} jobs for ${value.ms} ms`
  const { maxRunning = Infinity, rate = false, maxBytes } = value
  const cap = maxBytes === undefined ? '' : `, maxBytes: ${maxBytes}`
  return `{ maxRunning: ${maxRunning}, rate: ${showLimit(rate)}${cap} }`
}
