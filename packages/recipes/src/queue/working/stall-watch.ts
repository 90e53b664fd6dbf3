/** Notices a worker whose jobs hold all slots and do not end, while others wait. They may hang, or await a job of their own queue. */
import { CoordinationError } from '@conclave/core'
import { asNotice } from '../../support/application-callbacks.ts'
import { stuckMs, type Problem } from '../../support/problem.ts'
import { idOf, type JobRecord } from '../format/job-batch.ts'
import type { QueueState } from '../queue-state.ts'
import type { Claims } from './claims.ts'

export class StallWatch {
  problem: Problem | undefined
  readonly #state: QueueState
  readonly #claims: Claims
  /** A local time. */
  #sinceMs = Infinity
  #eventCount = 0

  constructor(state: QueueState, claims: Claims) {
    this.#state = state
    this.#claims = claims
  }

  /** `isSaturated` if jobs wait for a slot. Returns the local time at which to call this again. */
  step(isSaturated: boolean, localMs: number): number {
    // Under `maxRunning`, the end of another worker's job shows in `usage`.
    const eventCount = this.#claims.eventCount + this.#state.usage.version
    if (!isSaturated || eventCount !== this.#eventCount) {
      this.#eventCount = eventCount
      this.#sinceMs = Infinity
      this.problem = undefined
    }
    if (!isSaturated || this.problem !== undefined) return Infinity
    this.#sinceMs = Math.min(this.#sinceMs, localMs)
    if (localMs < this.#sinceMs + stuckMs) return this.#sinceMs + stuckMs
    this.#report()
    return Infinity
  }

  /** Jobs that are only long stall a busy worker again and again. `health()` shows each stall. */
  #report(): void {
    const { what } = this.#state
    const { held } = this.#claims
    const [oldest] = held
    const message = `${what} is stuck: jobs wait for a slot, and none of the ${held.size} that this process runs has ended or reported progress for ${stuckMs} ms, such as job ${idOf(oldest as JobRecord)}; give the worker maxRunMs if they may hang or take that long, and let no job await run() of its own queue`
    const error = asNotice(new CoordinationError('TIMEOUT', message))
    this.problem = { type: 'stuck', error }
    this.#state.notify('stuck', error)
  }
}
