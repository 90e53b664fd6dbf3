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

/** What the keys of one limiter have taken. */
export interface Counts {
  /** For each key with calls of `wait`: resolves when the last of them lets another go, with what it expects to remain. */
  readonly lines: Map<string, Promise<number>>
  take(ask: Ask): Usage | Promise<Usage>
  peek(ask: Ask): Usage | Promise<Usage>
  giveBack(ask: Ask): void | Promise<void>
  ready(call: Call | undefined): void | Promise<void>
}
