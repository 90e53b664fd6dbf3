/**
 * How a client reaches its service, and what it may do on that route. A client of another site is a *guest* in the tunnel: it may
 * read, write and lock, but takes no work. Otherwise a laptop with production's variables would run production's jobs.
 */
import { CoordinationError } from '@conclave/core'
import type { Route } from '@conclave/core/internal'
import type { Visit } from '@conclave/net'

export class ClientRoute implements Visit {
  /** That of the last connection. */
  route: Route | undefined
  /** Why the replica that has last accepted this client in the tunnel would not accept its work. */
  #whyGuest: string | undefined
  #takesWork = false

  get standing(): Visit['standing'] {
    return this.#takesWork ? 'member' : 'guest'
  }

  /** True if the client has begun to take work while it was being accepted as a guest. */
  get isOverstepping(): boolean {
    return this.#takesWork && this.#whyGuest !== undefined
  }

  onAccepted(whyGuest: string | undefined): void {
    this.#whyGuest = whyGuest
  }

  /** Throws `CONFIG_MISMATCH` for a guest. Otherwise the client never connects as one from now on. */
  claimWork(what: string): void {
    if (this.route === 'database' && this.#whyGuest !== undefined) {
      const message = `${what} is refused, because this client reaches its service only through the database: ${this.#whyGuest}`
      throw new CoordinationError('CONFIG_MISMATCH', message)
    }
    this.#takesWork = true
  }
}
