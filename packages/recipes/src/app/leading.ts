/** `lead` of an `App`: campaigns, runs the function, and resigns. */
import { CoordinationError } from '@conclave/core'
import { assert } from '@conclave/core/internal'
import type { Election } from '../election/election.ts'
import { HeldLeadership, type Leadership } from '../election/leadership.ts'
import { attempt, type Ending } from '../support/ownership/attempt.ts'
import type { Clock } from '../support/clock.ts'
import type { Problem } from '../support/problem.ts'
import type { Supervisor } from '../support/ownership/supervisor.ts'

/**
 * A leader's callback should keep running. It is reported if it returns within `earlyReturnMs`, `earlyReturnCount`
 * times in a row.
 */
const earlyReturnMs = 1_000
const earlyReturnCount = 3

export class Leading {
  readonly #name: string
  readonly #fn: (leadership: Leadership) => unknown
  readonly #clock: Clock
  #earlyReturnCount = 0
  #problem: Problem | undefined
  /** When the function began; `undefined` while it does not run. */
  #beganMs: number | undefined

  /** `name` is that of the work, such as `lead poller`. */
  constructor(name: string, fn: (leadership: Leadership) => unknown, clock: Clock) {
    this.#name = name
    this.#fn = fn
    this.#clock = clock
  }

  get problem(): Problem | undefined {
    return this.#lastedMs() < earlyReturnMs ? this.#problem : undefined
  }

  /** Runs the function as soon as this process leads, and resigns after it has settled. Rejects if it fails. */
  async lead(election: Election, supervisor: Supervisor, signal: AbortSignal): Promise<void> {
    for (;;) {
      const leadership = await election.campaign({ signal })
      assert(leadership instanceof HeldLeadership, 'an election grants its own kind of leadership')
      const invocation = {
        name: this.#name,
        kind: 'lasting',
        session: leadership.session,
        signal: leadership.ending,
        stopping: signal,
      } as const
      this.#beganMs = this.#clock.now()
      const ending = await attempt(supervisor, invocation, () => this.#fn(leadership))
      this.#onEnded(ending, supervisor)
      // The leadership was interrupted, but the task was not stopped. Campaign again without resigning, so that a
      // leader whose session was only suspended keeps its place in the queue.
      if (ending.abort !== undefined && !signal.aborted) continue
      await leadership.release()
      if (ending.state === 'failed') throw ending.error
      return
    }
  }

  #lastedMs(): number {
    return this.#beganMs === undefined ? 0 : this.#clock.now() - this.#beganMs
  }

  #onEnded({ state, abort }: Ending<unknown>, supervisor: Supervisor): void {
    const isEarlyReturn =
      state === 'done' && abort === undefined && this.#lastedMs() < earlyReturnMs
    this.#beganMs = undefined
    this.#earlyReturnCount = isEarlyReturn ? this.#earlyReturnCount + 1 : 0
    if (!isEarlyReturn) this.#problem = undefined
    if (this.#earlyReturnCount !== earlyReturnCount) return
    const message = `the function of ${this.#name} keeps returning at once. A leadership ends with its function, so whatever that has started continues in every process; let it last until its signal aborts`
    this.#problem = { type: 'failing', error: new CoordinationError('BAD_ARGUMENT', message) }
    supervisor.onError(this.#problem.error, this.#name)
  }
}
