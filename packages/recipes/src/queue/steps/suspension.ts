/** What the suspended calls of one attempt wait for. The job runs again as soon as one of them can continue. */
import type { QueueStep } from '../format/step-log.ts'
import type { End } from '../life/attempts.ts'

export class Suspension {
  #dueMs = Infinity
  #step: QueueStep | undefined
  readonly #awaited: string[] = []
  #isHandedOver = false

  get end(): End {
    if (this.#isHandedOver) return { type: 'released' }
    return { type: 'suspended', dueMs: this.#dueMs, step: this.#step, awaited: this.#awaited }
  }

  /** Notes a call that continues at `dueMs`, or at the signal with this digest. */
  until(dueMs: number, step?: QueueStep, digest?: string): void {
    // A signal wakes only a job that shows a wait.
    const isFirst = digest !== undefined || dueMs < this.#dueMs
    if (isFirst && this.#awaited.length === 0) this.#step = step
    if (digest !== undefined) this.#awaited.push(digest)
    this.#dueMs = Math.min(this.#dueMs, dueMs)
  }

  /** Notes a call that another worker can continue at once. */
  handOver(): void {
    this.#isHandedOver = true
  }
}
