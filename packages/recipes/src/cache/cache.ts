/** `Cache`: a copy of a subtree in this process, which follows every change and outlives sessions. */
import { CoordinationError, type Call, type ReadResult, type Session } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { checkCallOptions, checkOptions, wordOption } from '@conclave/runtime'
import { link, orAborted } from '../support/abort-signals.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { Feed } from '../support/feed.ts'
import { inSession, sessionsOf, untilOver, type Sessions } from '../support/calls/sessions.ts'
import { ZnodeView } from '../support/ownership/znode-view.ts'
import { PendingChanges, type CacheChange } from './pending-changes.ts'

/** Options of a cache. */
export interface CacheOptions {
  /** How much it covers: the znode alone, also its children, or its whole subtree. Default: `subtree`. */
  readonly depth?: 'node' | 'children' | 'subtree' | undefined
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

/** The options that `CacheOptions` has. */
export const cacheKeys = ['depth', 'clock', 'entropy']

/** The znodes at and below a path, to read without a request. */
export class Cache implements AsyncDisposable {
  readonly #path: string
  readonly #depth: NonNullable<CacheOptions['depth']>
  readonly #sessions: Sessions
  readonly #closing = link()
  /** The last view that has read the subtree. */
  #view: ZnodeView | undefined
  #znodes: ReadonlyMap<string, ReadResult> = new Map()
  /** The session whose watch keeps `#znodes` up to date now. */
  #watchedIn: Session | undefined
  #following: { stop(): Promise<void> } | undefined
  /** Notified of each change, and of read errors. */
  readonly #listeners = new Set<Listener>()

  /** `path` need not exist. Call `ready()` before you read. */
  constructor(session: Session, path: string, options?: CacheOptions)
  /** @internal An `App` passes its session provider. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, options?: CacheOptions)
  constructor(session: Session | Sessions, path: string, options: CacheOptions = {}) {
    validatePath(path)
    checkOptions(options, cacheKeys, 'a cache')
    const { depth = 'subtree', clock = systemClock, entropy = systemEntropy } = options
    this.#path = path
    this.#depth = wordOption(depth, 'depth', ['node', 'children', 'subtree'])
    this.#sessions = sessionsOf(session, clock, entropy)
  }

  /**
   * The znodes by their full paths, in no fixed order. Read this property again after each `await`, and do not write to
   * the bytes. Each `stat` dates from the znode's own last change, so it ignores children created or deleted since.
   */
  get znodes(): ReadonlyMap<string, ReadResult> {
    return this.#znodes
  }

  /** True while changes arrive. Otherwise `znodes` has the last known state, for example without a quorum. */
  get isLive(): boolean {
    return this.#watchedIn?.state === 'connected'
  }

  /**
   * Follows the subtree from now on, and resolves when it was read. The initial load includes every change that was
   * made before the first call. Rejects if it fails, for example with `NO_AUTH` or `LIMIT_EXCEEDED`.
   */
  async ready(call?: Call): Promise<void> {
    await this.#sessions.during(this.#name, call, async (signal) => {
      this.#following ??= this.#sessions.inEachSession(this.#name, (session, ending) =>
        this.#follow(session, ending),
      )
      await inSession(this.#sessions, signal, (session) => this.#untilRead(session, signal))
    })
  }

  /**
   * Yields a `created` for each znode, and then each change. A slow consumer skips stale states, but always gets the
   * latest. Ends when the cache is closed. If the cache was created on a session instead of an app, rejects when that
   * session ends.
   */
  changes(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<CacheChange> {
    checkCallOptions(options, ['signal'])
    const pending = new PendingChanges(() => this.#znodes)
    const followChanges = async (ended: AbortSignal, wake: () => void): Promise<void> => {
      const either = link(ended, this.#closing.signal)
      const listener: Listener = {
        onChange: (path) => {
          pending.note(path)
          wake()
        },
      }
      this.#listeners.add(listener)
      try {
        listener.onChange()
        if (this.#following === undefined) await this.ready({ signal: either.signal })
        await untilOver(this.#sessions, either.signal)
      } finally {
        this.#listeners.delete(listener)
        either.release()
      }
    }
    return new Feed({ take: () => pending.take(), follow: followChanges }, options.signal)
  }

  /** Stops following the subtree: `znodes` stays as it is. Calling it again has no effect. */
  async close(): Promise<void> {
    this.#closing.abort(new CoordinationError('SESSION_CLOSED', `${this.#name} is closed`))
    await this.#following?.stop()
  }

  /** The same as `close()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #name(): string {
    return `cache ${this.#path}`
  }

  async #follow(session: Session, signal: AbortSignal): Promise<void> {
    if (this.#closing.signal.aborted) return
    const view = new ZnodeView(session, this.#path, this.#depth)
    try {
      // Sync first: a new session may be on a lagging server, and the cache must not go back in time.
      await session.sync({ signal })
      const onChange = (path?: string): void => {
        this.#view = view
        this.#znodes = view.znodes
        this.#watchedIn = session
        for (const listener of this.#listeners) listener.onChange(path)
      }
      await view.followAsCopy(signal, onChange, { isNew: this.#view === undefined })
    } catch (error) {
      if (!signal.aborted) for (const listener of this.#listeners) listener.onError?.(error)
      throw error
    } finally {
      this.#watchedIn = undefined
    }
  }

  async #untilRead(session: Session, signal: AbortSignal): Promise<void> {
    if (this.#watchedIn === session) return
    const either = link(signal, session.alive, this.#closing.signal)
    const listener: Listener = {
      onChange: () => undefined,
      onError: (error) => either.abort(error),
    }
    const read = new Promise<void>((resolve) => (listener.onChange = () => resolve()))
    this.#listeners.add(listener)
    try {
      await orAborted(read, either.signal)
      // Drain queued events: a lock owner that started during the initial load must see its predecessor's writes.
      const lagging = this.isLive ? this.#view?.caughtUp() : undefined
      if (lagging !== undefined) await orAborted(lagging, either.signal)
    } finally {
      this.#listeners.delete(listener)
      either.release()
    }
  }
}

interface Listener {
  /** Without a path, any znode can have changed. */
  onChange: (path?: string) => void
  readonly onError?: (error: unknown) => void
}
