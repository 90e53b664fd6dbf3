/** Tells the reads with `read: 'local'` of an app whether to wait for the ensemble, or to answer from memory at once. */
import { inSession, type Sessions } from '../support/calls/sessions.ts'

/** Returns how long such a read waits for the latest value. A change of leader takes less than a second. */
export function localWaitMs(timeoutMs = Infinity): number {
  return Math.min(1_000, timeoutMs / 2)
}

export class Contact {
  /** True from a read that has waited in vain until a quorum answers again. */
  isLost = false
  readonly #sessions: Sessions

  constructor(sessions: Sessions) {
    this.#sessions = sessions
  }

  onLost(): void {
    if (this.isLost) return
    this.isLost = true
    const { signal } = this.#sessions.closing
    const end = (): void => void (this.isLost = false)
    inSession(this.#sessions, signal, (session) => session.sync({ signal })).then(end, end)
  }
}
