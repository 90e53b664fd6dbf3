/** Keeps an app whose function opens its sessions, as with `connectToService`, from taking work where a client may not: see client-route.ts. */
import type { Session } from '@conclave/core'

export class SourceRoute {
  /** Each session has its own. */
  readonly route = undefined
  #session: Session | undefined
  /** The first work that the app has taken. */
  #work: string | undefined

  claimWork(what: string): void {
    this.#session?.claimWork?.(what)
    this.#work ??= what
  }

  /** Returns the app's next session. Closes it, and throws `CONFIG_MISMATCH`, if the app has work that this one may not take. */
  follow(session: Session): Session {
    try {
      if (this.#work !== undefined) session.claimWork?.(this.#work)
    } catch (error) {
      session.close().catch(() => undefined)
      throw error
    }
    return (this.#session = session)
  }
}
