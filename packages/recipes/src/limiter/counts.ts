/** What the two kinds of limiter have in common. exact-counts.ts stores each take, and local-counts.ts decides in the process. */
import type { Call } from '@conclave/core'

/** The answer of a limiter. */
export interface Take {
  /** True if the cost was taken. Otherwise nothing was. */
  readonly isAllowed: boolean
  /** How much the key may still take now. */
  readonly remaining: number
  /** After a refusal, the time until this cost has room, in ms, unless others take that first. Otherwise 0. */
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
export interface Ask {
  readonly key: string
  /** `Infinity` gives everything back. */
  readonly cost: number
  readonly rate: Rate
  readonly call: Call | undefined
}

export const maxWindowMs = 2 ** 40 - 1

/** The answer to a take. */
export interface Admission extends Usage {
  /** After a refusal: the room that the key has all the same, and that this process leaves to others for now. */
  readonly sharedRoom?: number
}

/** A change of a key that counts every hit in a fixed window, as INCR and PEXPIRE do in Redis. */
export interface Hit {
  /** 1 counts, 0 reads, and -1 refunds. */
  readonly step: 1 | 0 | -1
  /** If set, hit number n beyond the limit restarts the window, with the length `perMs * growth ** (n - 1)`. */
  readonly growth?: number | undefined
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

/** What the keys of one limiter have taken. */
export interface Counts {
  /** For each key with calls of `wait`: resolves when the last of them lets another go, with what it expects to remain. */
  readonly lines: Map<string, Promise<number>>
  /** For each key, the number of calls of `admit` that wait for their turn. */
  readonly held: Map<string, number>
  take(ask: Ask): Admission | Promise<Admission>
  count(ask: Ask, hit: Hit): WindowCount | Promise<WindowCount>
  peek(ask: Ask): Usage | Promise<Usage>
  giveBack(ask: Ask): void | Promise<void>
  ready(call: Call | undefined): void | Promise<void>
}
