/**
 * Lets a process that schedules a job sleep until a given time, or until somebody changes the job's znode or its
 * children.
 */
import type { Session, Watch } from '@conclave/core'
import type { Clock } from '../../support/clock.ts'
import { confirmEnding } from '../../support/writes/retry.ts'
import { Wakeup } from '../../support/wakeup.ts'

export class JobChanges {
  readonly #watch: Watch
  readonly #wakeup: Wakeup
  #end: { readonly error?: unknown } | undefined

  /**
   * Starts the watch, which ends when the signal aborts. Create this before the first read, so that no change is
   * missed.
   */
  constructor(session: Session, path: string, clock: Clock, signal: AbortSignal) {
    this.#watch = session.watch(path, { depth: 'children', signal })
    this.#wakeup = new Wakeup(clock)
    void this.#follow(session, signal)
  }

  /** Resolves at `untilMs`, or if something has changed since the last call. Rejects if the watch has failed. */
  async next(untilMs = Infinity): Promise<void> {
    if (this.#end === undefined) await this.#wakeup.wait(untilMs)
    if (this.#end !== undefined && 'error' in this.#end) throw this.#end.error
  }

  /** Ends the watch. */
  async end(): Promise<void> {
    await this.#watch.return()
  }

  async #follow(session: Session, signal: AbortSignal): Promise<void> {
    try {
      while ((await this.#watch.next()).done !== true) this.#wakeup.wake()
      this.#end = {}
    } catch (error) {
      // If the session is ending, wait for `alive` to abort: callers check it before they continue in a new session.
      await confirmEnding(error, signal, session.alive)
      this.#end = { error }
    }
    this.#wakeup.wake()
  }
}
