/** The time that the `close()` of a peer has. Each layer uses a part of it, and passes the same value on to the next one. */
import type { Call } from '@conclave/core'
import { defaultCloseMs, defaultOvertimeMs } from '@conclave/core/internal'
import { checkCallOptions, planPeerStep, type Clock } from '@conclave/runtime'
import type { PeerOptions } from '../options/options.ts'

export interface CloseLimits {
  readonly signal: AbortSignal | undefined
  /** After this time, the peer stops in any case. */
  readonly withinMs: number
  /** How much longer the last voters may wait for a successor. */
  readonly overtimeMs: number
}

export class CloseBudget implements Call {
  readonly signal: AbortSignal | undefined
  readonly overtimeMs: number
  readonly #clock: Clock
  readonly #endMs: number

  constructor({ signal, withinMs, overtimeMs }: CloseLimits, clock: Clock) {
    this.signal = signal
    this.overtimeMs = overtimeMs
    this.#clock = clock
    this.#endMs = clock.nowMs() + withinMs
  }

  /** What is left of `withinMs`; at least 1. */
  get timeoutMs(): number {
    return Math.max(1, Math.round(this.#endMs - this.#clock.nowMs()))
  }

  /** The limit of a step before the hand-over that begins now. */
  get stepMs(): number {
    return planPeerStep(this.timeoutMs)
  }
}

/** Checks the options of `close()`, unless an outer layer has. A `timeoutMs` of the caller is final. Throws `BAD_OPTION`. */
export function closeBudgetOf(
  given: Call | undefined,
  defaultMs: number,
  clock: Clock,
): CloseBudget {
  if (given instanceof CloseBudget) return given
  const { signal, timeoutMs }: Call = checkCallOptions(given)
  const overtimeMs = (timeoutMs ?? Infinity) === Infinity ? defaultOvertimeMs : 0
  return new CloseBudget({ signal, withinMs: timeoutMs ?? defaultMs, overtimeMs }, clock)
}

/** Returns how long `close()` takes at most by default, without overtime. */
export function closeTimeoutMs({ timing, discovery }: PeerOptions): number {
  return Math.max(2 * timing.silentPeerMs, discovery === null ? 0 : defaultCloseMs)
}
