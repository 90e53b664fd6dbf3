/**
 * Shares one watch per znode among all `Value` objects of a session or an app. Listeners are held weakly, so a request
 * handler can create a `Value` for each request without leaking it.
 */
import type { ReadResult, Session } from '@conclave/core'
import type { Sessions } from '../support/calls/sessions.ts'
import { ZnodeView } from '../support/ownership/znode-view.ts'

/** Receives each state of the znode, `undefined` if it does not exist, and the session that has seen it. */
export type Listener = (znode: ReadResult | undefined, session: Session) => void

/** A listener's subscription. */
export interface Following {
  stop(): Promise<void>
}

const followers = new WeakMap<object, Map<string, Follower>>()

/**
 * Calls `listener` until `stop()`, or until it is garbage collected. `owner` is the session or app within which the
 * watch is shared.
 */
export function followValue(
  owner: object,
  sessions: Sessions,
  path: string,
  listener: Listener,
): Following {
  const byPath = followers.get(owner) ?? new Map<string, Follower>()
  followers.set(owner, byPath)
  const follower = byPath.get(path) ?? new Follower(sessions, path, () => byPath.delete(path))
  byPath.set(path, follower)
  return follower.add(listener)
}

class Follower {
  readonly #listeners = new Set<WeakRef<Listener>>()
  readonly #work: Following
  readonly #onStopped: () => void
  /**
   * Keeps one listener alive, so that an unparsable value is still reported to `onInvalid` after the application drops
   * all its `Value`s.
   */
  #kept: Listener | undefined
  /** The number of listeners at which dead references are next pruned. */
  #pruneAt = 0

  constructor(sessions: Sessions, path: string, onStopped: () => void) {
    this.#onStopped = onStopped
    let isFirst = true
    this.#work = sessions.inEachSession(`value ${path}`, (session, signal) => {
      const view = new ZnodeView(session, path, 'node')
      const notify = (): void => {
        const znode = view.znodes.get(path)
        for (const listener of this.#alive()) listener(znode, session)
      }
      // A new session can be on a server that lags, and its first state replaces even a later one.
      const sync = (): Promise<void> => session.sync({ signal }).then(() => undefined)
      const prepare = isFirst ? undefined : sync
      isFirst = false
      return view.followAsCopy(signal, notify, { prepare })
    })
  }

  add(listener: Listener): Following {
    const weak = new WeakRef(listener)
    this.#kept ??= listener
    this.#listeners.add(weak)
    if (this.#listeners.size > this.#pruneAt) this.#pruneAt = 2 * this.#alive().length + 16
    return { stop: () => this.#remove(weak) }
  }

  async #remove(weak: WeakRef<Listener>): Promise<void> {
    if (!this.#listeners.delete(weak) || this.#kept !== weak.deref()) return
    this.#kept = this.#alive()[0]
    if (this.#kept !== undefined) return
    this.#onStopped()
    await this.#work.stop()
  }

  #alive(): Listener[] {
    return [...this.#listeners].flatMap((weak) => {
      const listener = weak.deref()
      if (listener === undefined) this.#listeners.delete(weak)
      return listener ?? []
    })
  }
}
