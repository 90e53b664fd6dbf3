/** Tells the reads with `read: 'local'` of an app whether to wait for the ensemble, or to answer from memory at once. */
import { inSession, type Sessions } from '../support/calls/sessions.ts'

/** Returns how long such a read waits for the latest value. A change of leader takes less than a second. */
export function localWaitMs(timeoutMs = Infinity): number {
  return Math.min(1_000, timeoutMs / 2)
}

export class Contact {
  readonly #sessions: Sessions
  /** True from a read that has waited in vain until a quorum answers again. */
  #hasWaited = false

  constructor(sessions: Sessions) {
    this.#sessions = sessions
  }

  get isLost(): boolean {
    return this.#hasWaited || this.#sessions.storageTrouble?.stopsReads === true
  }

  onLost(): void {
    if (this.#hasWaited) return
    this.#hasWaited = true
    const { signal } = this.#sessions.closing
    const end = (): void => void (this.#hasWaited = false)
    inSession(this.#sessions, signal, (session) => session.sync({ signal })).then(end, end)
  }
}
