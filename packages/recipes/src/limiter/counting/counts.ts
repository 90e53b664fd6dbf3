/**
 * The interface and types that both rate limiter backends share. exact-counts.ts replicates each *take* (a request for
 * quota) before it answers. local-counts.ts decides in memory, and agrees with the other processes.
 */
import type { Call } from '@conclave/core'

/** The result of `take` and `wait`. */
export interface Take {
  /** True if the cost was taken. Otherwise nothing was. */
  readonly isAllowed: boolean
  /** How much the key may still take now. */
  readonly remaining: number
  /** After a refusal, the time in ms until enough quota is free, unless other callers take it first. Otherwise 0. */
  readonly retryAfterMs: number
}

/** The answer of `peek`. */
export interface Usage {
  /** True if there is room for the cost. */
  readonly isAllowed: boolean
  /** How much the key may still take now. */
  readonly remaining: number
  /** The time until there is room for the cost, in ms; 0 if there is. */
  readonly retryAfterMs: number
  /** The time until the oldest take leaves the window, so that `remaining` rises, in ms; 0 if there is none. */
  readonly resetMs: number
}

export interface Rate {
  readonly limit: number
  readonly perMs: number
}

/** One call of a limiter, with checked arguments. */
export interface LimiterRequest {
  readonly key: string
  /** For `giveBack`, `Infinity` resets the key. */
  readonly cost: number
  readonly rate: Rate
  readonly call: Call | undefined
}

export const maxWindowMs = 2 ** 40 - 1

/** A change of a key that counts every hit in a fixed window, as INCR and PEXPIRE do in Redis. */
export interface Hit {
  /** 1 counts, 0 reads, and -1 refunds. */
  readonly step: 1 | 0 | -1
  /** If set, hit number n beyond the limit restarts the window, with the length `perMs * growth ** (n - 1)`. */
  readonly growth?: number | undefined
  /** True if the limit is unknown, so that each hit needs its exact number. */
  readonly isRanked?: boolean | undefined
}

/** The state of a fixed window. */
export interface WindowCount {
  readonly hits: number
  /** The time until the window ends. */
  readonly resetMs: number
}

/** Returns the new length of a window that has `hits` after this hit, or `undefined` if its end stays. */
export function extensionOf(
  { step, growth }: Hit,
  hits: number,
  { limit, perMs }: Rate,
): number | undefined {
  if (step !== 1 || growth === undefined || hits <= limit) return undefined
  return Math.min(perMs * growth ** (hits - limit - 1), maxWindowMs)
}

/** The backend of a limiter, which tracks the usage of each key. */
export interface Counts {
  /**
   * The tail of each key's queue of `wait` calls. Resolves with the expected remaining quota when the next call may
   * proceed.
   */
  readonly waitQueues: Map<string, Promise<number>>
  /** Takes the cost from the key's sliding window, if there is room. */
  take(request: LimiterRequest): Usage | Promise<Usage>
  /** Counts a hit in the key's fixed window, even beyond the limit. */
  count(request: LimiterRequest, hit: Hit): WindowCount | Promise<WindowCount>
  peek(request: LimiterRequest): Usage | Promise<Usage>
  giveBack(request: LimiterRequest): void | Promise<void>
  ready(call: Call | undefined): void | Promise<void>
}
