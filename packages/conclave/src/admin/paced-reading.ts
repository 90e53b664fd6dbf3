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
      return await Promise.race([this.#fresh(), last])
    } finally {
      cancel?.()
    }
  }

  #fresh(): Promise<T> {
    if (this.#reading === undefined || this.#clock.nowMs() >= this.#freshUntilMs)
      this.#reading = this.#timed()
    return this.#reading
  }

  async #timed(): Promise<T> {
    const beganMs = this.#clock.nowMs()
    this.#freshUntilMs = Infinity
    try {
      this.#last = await this.#read()
      const nowMs = this.#clock.nowMs()
      this.#freshUntilMs = nowMs + Math.min(9 * (nowMs - beganMs), maxKeepMs)
      return this.#last
    } catch (error) {
      this.#last = undefined
      this.#freshUntilMs = -Infinity
      throw error
    }
  }
}
