/**
 * Waits for a data directory that another peer uses, for example a process that is being replaced and still
 * closes its peer. Every attempt is a complete `open`, so the directory has one owner at any time.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { WaitReason } from '../platform/wait-reports.ts'

/** The first pause between two attempts. Each one starts a thread, so the pauses double up to the maximum. */
const firstPauseMs = 50
const maxPauseMs = 400

export class BusyDirectory {
  readonly #clock: Clock
  /** The error of the last attempt; `null` before the first one has failed. */
  #refusal: CoordinationError | null = null
  #isGivenUp = false
  #endPause: (() => void) | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `attempt` until it does not reject with `DIR_LOCKED`, or until `giveUp`. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, maxPauseMs)) {
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof CoordinationError) || error.code !== 'DIR_LOCKED') throw error
        this.#refusal = error
        if (!this.#isGivenUp) await this.#pause(pauseMs)
        if (this.#isGivenUp) throw error
      }
    }
  }

  /** Why `retry` waits. */
  get reasons(): readonly WaitReason[] {
    return this.#refusal === null ? [] : [{ key: 'in use', text: this.#refusal.message }]
  }

  /** Ends `retry` after the present attempt. */
  giveUp(): void {
    this.#isGivenUp = true
    this.#endPause?.()
  }

  /** Returns the error after `timeoutMs`, or `null` if the directory was not in use. */
  timeoutError(timeoutMs: number): CoordinationError | null {
    if (this.#refusal === null) return null
    const { message, path } = this.#refusal
    return new CoordinationError(
      'DIR_LOCKED',
      `${message}, or allow more time: open() tried again until its timeoutMs of ${String(timeoutMs)} was over`,
      { cause: this.#refusal, ...(path === undefined ? {} : { path }) },
    )
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#clock.after(ms, resolve)
      this.#endPause = () => {
        cancel()
        resolve()
      }
    })
  }
}
