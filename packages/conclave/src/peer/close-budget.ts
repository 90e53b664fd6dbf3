/**
 * The deadline of a peer's `close()`. Every layer of the shutdown gets the same object, and reads the remaining time
 * from it.
 */
import type { Call } from '@conclave/core'
import { defaultCloseMs, defaultOvertimeMs } from '@conclave/core/internal'
import { checkCallOptions, planPeerStep, type Clock } from '@conclave/runtime'
import type { PeerOptions } from '../options/options.ts'

export interface CloseLimits {
  readonly signal: AbortSignal | undefined
  /** After this time, the peer stops in any case. */
  readonly withinMs: number
  /** Extra time after `withinMs`, used only by the last voters of an ensemble while they wait for a replacement. */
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

  /** The timeout for one preparatory step, such as closing the sessions. It leaves time for the hand-over. */
  get stepMs(): number {
    return planPeerStep(this.timeoutMs)
  }
}

/**
 * Validates the options of `close()`, or returns the budget that an outer layer has already made. An explicit
 * `timeoutMs` gets no overtime. Throws `BAD_OPTION`.
 */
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
