/** Warns if jobs that this app has added wait for a worker, and the queue has none. A producer watches nothing, so it looks after a minute. */
import { warn } from '@conclave/runtime'
import { after, link } from '../../support/abort-signals.ts'
import type { QueueState } from '../queue-state.ts'
import { countJobsBy } from '../reading/inspection.ts'

/** Longer than a deploy leaves a queue without a worker. While only delayed jobs wait, the pause doubles. */
const pause = { fromMs: 60_000, upToMs: 3_600_000 }

export class NoWorkerWarning {
  readonly #state: QueueState
  #isLooking = false
  /** True from a warning until the queue has a worker. */
  #hasWarned = false

  constructor(state: QueueState) {
    this.#state = state
  }

  onAdded(): void {
    if (!this.#isLooking) this.#state.host.sessions.detached(() => this.#lookAfter(pause.fromMs))
  }

  #lookAfter(ms: number): void {
    const { clock, closing } = this.#state.host.sessions
    const waiting = link(closing)
    this.#isLooking = true
    after(clock, ms, waiting, () => {
      waiting.release()
      // An outage has its own reports, and the next add looks again.
      void this.#look()
        .catch(() => false)
        .then((isUndecided) => {
          this.#isLooking = false
          if (isUndecided) this.#lookAfter(Math.min(2 * ms, pause.upToMs))
        })
    })
  }

  /** Returns true if there is no worker, and no job has waited long yet. */
  async #look(): Promise<boolean> {
    const state = this.#state
    const { layout, what } = state
    const { sessions } = state.host
    const { signal } = sessions.closing
    const session = await sessions.session(signal)
    if ((await session.exists(layout.workers, { signal }))?.numChildren !== 0)
      this.#hasWarned = false
    else if (!this.#hasWarned) {
      const counts = await countJobsBy(sessions.clock, session, state, state.estimatedMs, {
        signal,
      })
      const { waiting, delayed, oldestWaitingMs = 0 } = counts
      if (counts.isPaused || counts.workers > 0) return false
      if (oldestWaitingMs < pause.fromMs - 1_000) return waiting + delayed > 0
      this.#hasWarned = true
      warn(
        'CONCLAVE_QUEUE_UNATTENDED',
        `The ${what} has no worker. ${waiting === 1 ? '1 job is' : `${waiting} jobs are`} waiting, the oldest for ${Math.round(oldestWaitingMs / 1_000)} s: call work() on it in some process, and check that both use the same name.`,
      )
    }
    return false
  }
}
