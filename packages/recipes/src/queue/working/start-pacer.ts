/**
 * Lets the event loop run between the starts of jobs that compute. Ten jobs of a second each would otherwise block it for ten
 * seconds together, and the app would lose its session.
 */
import { withRealTimers, type Clock } from '../../support/clock.ts'
import { yieldToEventLoop } from '../reading/batches.ts'

/** After this much blocking, the event loop gets a turn. */
const yieldAfterMs = 50
/** One turn is too short to renew a lease, so a long block is followed by a pause of a part of its length. */
const pausing = { afterMs: 500, part: 1 / 20 }

export class StartPacer {
  /** Set while no job may start. */
  pause: Promise<void> | undefined
  readonly #clock: Clock
  #blockedMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Notes that the event loop has run, so that short starts add up only within one of its turns. */
  reset(): void {
    this.#blockedMs = 0
  }

  /** Notes how long the start of a job has held the event loop. */
  onStarted(ms: number): void {
    const blockedMs = (this.#blockedMs += ms)
    if (blockedMs < yieldAfterMs || this.pause !== undefined) return
    this.#blockedMs = 0
    const waiting =
      blockedMs < pausing.afterMs
        ? yieldToEventLoop(this.#clock)
        : withRealTimers(this.#clock).sleep(blockedMs * pausing.part)
    const resume = (): void => (this.pause = undefined)
    // Only a test clock that shuts down rejects.
    this.pause = waiting.then(resume, resume)
  }
}
