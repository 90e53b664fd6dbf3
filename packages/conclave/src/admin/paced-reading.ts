/** A reading whose cost grows with the data, shared by its callers and kept so long that it takes at most a tenth of the time. */
import type { Clock } from '@conclave/runtime'

/** A reading that has waited for an outage says nothing about its cost. */
const maxKeepMs = 60_000

export class PacedReading<T> {
  readonly #clock: Clock
  readonly #read: () => Promise<T>
  #reading: Promise<T> | undefined
  /** Infinite while a reading is in flight. */
  #freshUntilMs = -Infinity
  /** The result of the last reading, unless that has failed. */
  #last: T | undefined
  /** The number of the latest reading. */
  #serial = 0

  constructor(clock: Clock, read: () => Promise<T>) {
    this.#clock = clock
    this.#read = read
  }

  /** Returns a fresh result. If that takes longer than `waitMs`, returns the last one, and the reading continues. */
  async within(waitMs: number): Promise<T | undefined> {
    let cancel: (() => void) | undefined
    const last = new Promise<T | undefined>((resolve) => {
      cancel = this.#clock.after(waitMs, () => resolve(this.#last))
    })
    try {
      return await Promise.race([this.fresh(), last])
    } finally {
      cancel?.()
    }
  }

  /** Returns a fresh result, however long that takes. */
  fresh(): Promise<T> {
    if (this.#reading === undefined || this.#clock.nowMs() >= this.#freshUntilMs)
      this.#reading = this.#timed()
    return this.#reading
  }

  /** Makes the next call read again, even if a reading is in flight. */
  expire(): void {
    this.#reading = undefined
  }

  async #timed(): Promise<T> {
    const [beganMs, serial] = [this.#clock.nowMs(), (this.#serial += 1)]
    const end = (last: T | undefined, keepMs: number): void => {
      if (serial !== this.#serial) return
      this.#last = last
      this.#freshUntilMs = this.#clock.nowMs() + keepMs
    }
    this.#freshUntilMs = Infinity
    try {
      const result = await this.#read()
      end(result, Math.min(9 * (this.#clock.nowMs() - beganMs), maxKeepMs))
      return result
    } catch (error) {
      end(undefined, -Infinity)
      throw error
    }
  }
}
