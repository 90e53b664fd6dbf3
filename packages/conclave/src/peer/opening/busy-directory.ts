/**
 * Waits for a data directory that another peer uses, for example a process that is being replaced and still
 * closes its peer. Every attempt is a complete `open`, so the directory has one owner at any time.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { WaitReason } from '../../platform/wait-reports.ts'

/** The first backoff between attempts. It doubles up to the maximum, because each attempt starts a thread. */
const firstBackoffMs = 50
const maxBackoffMs = 400

export class BusyDirectory {
  readonly #clock: Clock
  /** The error of the last attempt; `null` before the first one has failed. */
  #refusal: CoordinationError | null = null
  #isCancelled = false
  #endBackoff: (() => void) | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `attempt` until it does not reject with `DIR_LOCKED`, or until `cancel`. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    for (let backoffMs = firstBackoffMs; ; backoffMs = Math.min(2 * backoffMs, maxBackoffMs)) {
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof CoordinationError) || error.code !== 'DIR_LOCKED') throw error
        this.#refusal = error
        if (!this.#isCancelled) await this.#backOff(backoffMs)
        if (this.#isCancelled) throw error
      }
    }
  }

  /** Why `retry` waits. */
  get reasons(): readonly WaitReason[] {
    return this.#refusal === null ? [] : [{ key: 'in use', text: this.#refusal.message }]
  }

  /** Ends `retry` after the current attempt. */
  cancel(): void {
    this.#isCancelled = true
    this.#endBackoff?.()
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

  #backOff(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#clock.after(ms, resolve)
      this.#endBackoff = () => {
        cancel()
        resolve()
      }
    })
  }
}
