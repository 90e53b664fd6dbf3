/**
 * A rolling-upgrade gate for the option `hashKeys`, which stores the keys of a table (the storage of a map or limiter)
 * as digests. Members (the app's processes) on version 0.4.0 or older cannot find such keys, so the gate allows hashing
 * only when the last of them has left.
 */
import type { Call, Session } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { formatOf } from '../group/member.ts'
import type { CallTimeouts, PendingCall } from '../support/calls/call-timeouts.ts'
import { ignoring } from '../support/error-codes.ts'
import { retry } from '../support/writes/retry.ts'
import { inSession, type Sessions } from '../support/calls/sessions.ts'

const firstFormatWithDigests = 2

export class DigestGate {
  /** `undefined` until the members have been read. */
  isOpen: boolean | undefined
  readonly #timeouts: CallTimeouts
  readonly #waiting = new Set<PendingCall<undefined>>()

  /** Follows the members of the app that has the table at `tablePath`, until the app closes. */
  constructor(sessions: Sessions, timeouts: CallTimeouts, tablePath: string) {
    this.#timeouts = timeouts
    const folder = childPath(parentOf(parentOf(tablePath)), 'members')
    const { clock, entropy } = sessions
    const { signal } = sessions.closing
    inSession(sessions, signal, (session) =>
      retry({ session, clock, entropy }, () => this.#follow(session, folder, signal)),
    )
      // The app is closing, or may not read its members. If the state is still unknown, allow hashing.
      .catch(() => this.#set(this.isOpen ?? true))
  }

  /** Resolves when `isOpen` is known. Times out like a call of a table. */
  known(what: string, options?: Call): Promise<undefined> {
    if (this.isOpen !== undefined) return Promise.resolve(undefined)
    const call = this.#timeouts.begin<undefined>(what, options)
    const forget = (): boolean => this.#waiting.delete(call)
    this.#waiting.add(call)
    call.promise.then(forget, forget)
    return call.promise
  }

  async #follow(session: Session, folder: string, signal: AbortSignal): Promise<never> {
    const changes = session.watch(folder, { depth: 'children', signal })
    try {
      do {
        const ids = (await session.children(folder).catch(ignoring('NO_NODE'))) ?? []
        const members = await Promise.all(ids.map((id) => session.find(childPath(folder, id))))
        this.#set(
          members.every(
            (one) => !one?.stat.ephemeralOwner || formatOf(one) >= firstFormatWithDigests,
          ),
        )
      } while ((await changes.next()).done !== true)
    } finally {
      await changes.return()
    }
    throw signal.aborted ? signal.reason : session.alive.reason
  }

  #set(isOpen: boolean): void {
    this.isOpen = isOpen
    for (const call of this.#waiting) call.resolve(undefined)
  }
}
