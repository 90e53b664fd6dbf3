/**
 * The root znode of a queue: its options and its pause. Every transaction checks its version, so none is planned with
 * settings that have changed.
 */
import type { ReadResult } from '@conclave/core'
import { format, parseStored } from './stored-json.ts'

/** How many jobs of a queue may start, in all processes together. */
export interface QueueRate {
  /** The number of starts in any window, from 1 to 1,000,000,000. Each attempt is a start. */
  readonly limit: number
  /** The length of the window, in ms. */
  readonly windowMs: number
}

/**
 * Options of `queue`. They are stored with the queue, and hold for all processes. An option that is left out keeps its
 * stored value. If processes disagree, the one that began to add or work last wins, and `onError` of the others
 * receives `BAD_OPTION`.
 */
export interface QueueLimits {
  /**
   * The size from which `add` rejects with `LIMIT_EXCEEDED`, in bytes. A job counts 600 bytes, and its data, id, key,
   * error and result. Default: 67,108,864 (64 MiB).
   */
  readonly maxBytes?: number | undefined
  /** The maximum number of jobs that run at a time in all processes. `Infinity` removes a stored limit. Default: no limit. */
  readonly maxRunning?: number | undefined
  /** Limits how often jobs start, such as `{ limit: 10, windowMs: 1_000 }`. `false` removes a stored limit. Default: no limit. */
  readonly rate?: QueueRate | false | undefined
}

/** `QueueLimits` with their defaults. */
export interface Limits {
  readonly maxBytes: number
  readonly maxRunning: number
  readonly rate: QueueRate | false
}

export interface Settings extends Limits {
  readonly isPaused: boolean
}

export const limitKeys = ['maxBytes', 'maxRunning', 'rate'] as const

export const defaultSettings: Settings = {
  maxBytes: 64 * 1024 * 1024,
  maxRunning: Infinity,
  rate: false,
  isPaused: false,
}

/** Returns true if the root exists, and is more than an empty parent, as for an ACL or a quota. */
export function isSetUp(root: ReadResult | undefined): root is ReadResult {
  return root !== undefined && root.data.length > 0
}

export function formatSettings({ maxBytes, maxRunning, rate, isPaused }: Settings): string {
  const limits = { ...(maxRunning !== Infinity && { maxRunning }), ...(rate !== false && { rate }) }
  return JSON.stringify({ format, maxBytes, ...limits, isPaused })
}

/** Throws like `parseStored`. */
export function parseSettings(data: Uint8Array, path: string): Settings {
  return { ...defaultSettings, ...(parseStored(data, path) as Partial<Settings>) }
}

/** Returns true if each claim has to be counted in the znode `usage`. */
export function isThrottled({ maxRunning, rate }: Limits): boolean {
  return maxRunning !== Infinity || rate !== false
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
  return typeof value === 'object' ? `${value.limit} in ${value.windowMs} ms` : String(value)
}
