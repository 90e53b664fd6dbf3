/**
 * Delays the first requests of a rate-limit store until it has loaded the other replicas' counts. Otherwise each deploy
 * would reset every key's limit.
 *
 * Requests wait during the store's first second, and again for up to 3 s once the ensemble becomes reachable, which is
 * when the readiness probe lets traffic in. In between there is no quorum, and requests do not wait.
 */
import type { App, Limiter } from '@conclave/recipes'
import { hostOf } from 'conclave/internal-host'

const maxDelayMs = { atStart: 1_000, onceReachable: 3_000 }

export class FirstRequests {
  /** What a request must wait for; `undefined` if it need not wait. Never rejects. */
  held: Promise<void> | undefined
  readonly #limiter: Limiter

  constructor(app: App, limiter: Limiter) {
    this.#limiter = limiter
    this.#delayRequests(maxDelayMs.atStart)
    void this.#delayOnceReachable(app)
  }

  #delayRequests(timeoutMs: number): void {
    const release = (): void => {
      if (this.held === held) this.held = undefined
    }
    const held = this.#limiter.ready({ timeoutMs }).then(release, release)
    this.held = held
  }

  async #delayOnceReachable(app: App): Promise<void> {
    const over = new AbortController()
    const { signal } = over
    // The peer is ready a moment before the app has a session. Silence `onWait`: the app already reports a long wait.
    const ready = hostOf(app.peer)?.ready({ signal, onWait: () => undefined })
    await Promise.race([app.session({ signal }), ...(ready ? [ready] : [])]).then(
      () => this.#delayRequests(maxDelayMs.onceReachable),
      // The app or its peer has closed.
      () => undefined,
    )
    over.abort()
  }
}
