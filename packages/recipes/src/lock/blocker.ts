/** Lets a *contender* (an entry in a lock's queue) wait for the znode that blocks it, with one watch at a time. */
import type { Change, Session, Watch } from '@conclave/core'
import { orAborted, type Abortable } from '../support/abort-signals.ts'
import { endWatch } from '../support/ownership/ownership.ts'
import type { QueuedName } from './queue.ts'

/** What a contender waits for. */
export interface Blocker {
  /** The znode to watch. */
  readonly path: string
  /** `deleted`: its deletion. `changed`: also a change of its data. `child-deleted`: the deletion of a child. */
  readonly until: 'deleted' | 'changed' | 'child-deleted'
}

/** Returns what a contender must wait for, given all contenders before it; `undefined` if it is its turn. */
export type FindBlocker = (ahead: readonly QueuedName[]) => Blocker | undefined

/** Watches the current blocker, and moves the watch when the blocker changes. */
export class BlockerWatch {
  readonly #session: Session
  readonly #signal: Abortable
  readonly #onGone: (path: string) => void
  #blocker: Blocker | undefined
  #watch: Watch | undefined

  /** The wait rejects with the reason of the signal when that aborts. `onGone` is called for each observed deletion. */
  constructor(session: Session, signal: Abortable, onGone: (path: string) => void) {
    this.#onGone = onGone
    this.#session = session
    this.#signal = signal
  }

  /**
   * Waits until the blocker may have cleared, then calls `checkQueue` to recheck the queue, and returns its result. A
   * new blocker may have cleared before its watch began. If only its deletion matters, a cheap `exists` covers that
   * race; otherwise the queue is rechecked at once.
   */
  async wait<QueueCheck>(blocker: Blocker, checkQueue: () => QueueCheck): Promise<QueueCheck> {
    const { path, until } = blocker
    if (path !== this.#blocker?.path || until !== this.#blocker.until) {
      this.end()
      this.#blocker = blocker
      const depth = until === 'child-deleted' ? 'children' : 'node'
      this.#watch = this.#session.watch(path, { depth })
      if (until !== 'deleted') return checkQueue()
      const stat = await orAborted(this.#session.exists(path), this.#signal)
      if (stat === undefined) {
        this.#onGone(path)
        return checkQueue()
      }
    }
    for (;;) {
      const change = this.#watch && (await orAborted(this.#watch.next(), this.#signal))
      if (change?.done === false && change.value.type === 'deleted') this.#onGone(change.value.path)
      // Recheck synchronously. The previous owner may share this session, and re-enter the queue as soon as its release
      // resolves. A later read would have to wait for that write.
      if (change?.done !== false || wakes(change.value, until)) return checkQueue()
    }
  }

  end(): void {
    if (this.#watch !== undefined) endWatch(this.#watch)
  }
}

/** Returns true if a change may unblock the contender. */
function wakes({ type }: Change, until: Blocker['until']): boolean {
  return type === 'deleted' || type === 'gap' || (until === 'changed' && type === 'changed')
}
