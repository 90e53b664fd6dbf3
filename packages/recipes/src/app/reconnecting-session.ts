/**
 * Keeps a session: opens another one when it ends, and runs long-lasting work again in each of them. `App` builds all
 * its recipes on the two functions here, `eachSession` and `inSession`.
 */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { checkCallOptions, integerOption, onAbort, readKeys, withCaller } from '@conclave/runtime'
import { follow, limitCall, orAborted, type Abortable } from '../support/abort-signals.ts'
import { safely } from '../support/application-callbacks.ts'
import { Backoff } from '../support/backoff.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { Grace } from '../support/grace.ts'
import type { OpeningOptions } from './session-source.ts'
import {
  RepeatedWork,
  type JobStats,
  type RepeatedWorkOptions,
  type SupervisedWork,
  type WorkHealth,
} from './work.ts'

/** A source can fail at once, for example while its peer restarts. */
const openingBackoff = { fromMs: 100, upToMs: 10_000 }
const graceBounds = { min: 0, max: 2 ** 31 - 1, what: 'a time in ms' }

/** What a `ReconnectingSession` needs. */
export interface KeepingOptions {
  readonly open: (options: OpeningOptions) => Promise<Session>
  readonly sessionTimeoutMs: number | undefined
  readonly clock: Clock
  readonly entropy: Entropy
  /** Receives each error of repeated work, with the name of the work. */
  readonly onError: (error: unknown, work: string) => void
}

/** Options of `close`. */
export interface CloseOptions extends Call {
  /**
   * The time that runs of jobs get to finish before their signals abort, in ms. No run begins here meanwhile, and
   * everything else goes on. `timeoutMs` counts from its end. Default: 0.
   */
  readonly graceMs?: number | undefined
}

export class ReconnectingSession {
  readonly grace: Grace
  readonly #options: KeepingOptions
  /** Aborts when the app closes. Then all work ends, and no other session is opened. */
  readonly #closing = follow()
  /** Aborts after that, when all work has ended. Until then, functions can use the session to finish. */
  readonly #drained = follow()
  /** The present session, or the next one. Rejects only when the app closes. */
  #session: Promise<Session>
  #present: Session | undefined
  #openingError: unknown
  /** Everything that `close` waits for, with its name. */
  readonly #running = new TransientMap<Promise<unknown>, string>()
  readonly #works = new Set<RepeatedWork>()
  #closed: Promise<void> | undefined

  /** Keeps `first`, and replaces it when it ends. Opens the first session itself if there is none yet. */
  constructor(first: Session | undefined, options: KeepingOptions) {
    this.#options = options
    this.grace = new Grace(options.clock)
    this.onError = safely('onError', options.onError)
    if (first === undefined) {
      this.#session = this.#reopen()
      this.#session.catch(() => undefined)
    } else {
      this.#session = Promise.resolve(first)
      this.#keep(first)
    }
  }

  get clock(): Clock {
    return this.#options.clock
  }

  get entropy(): Entropy {
    return this.#options.entropy
  }

  /** The session that lives now; `undefined` while another one is opened. */
  get present(): Session | undefined {
    return this.#present
  }

  /** Why the last attempt to open a session failed; `undefined` if it did not. */
  get openingError(): unknown {
    return this.#openingError
  }

  get isClosing(): boolean {
    return this.#closing.aborted
  }

  /** The state of all work that goes on. */
  get works(): readonly WorkHealth[] {
    return [...this.#works].map((work) => work.health)
  }

  /** The figures of all jobs that go on. */
  get jobStats(): readonly JobStats[] {
    return [...this.#works].flatMap((work) => work.stats?.() ?? [])
  }

  /** Reports an error that no caller can receive. */
  readonly onError: (error: unknown, work: string) => void

  /** Waits for a session that lives. Rejects if the signal aborts first, or if the app closes and has none. */
  readonly session = async (signal: Abortable): Promise<Session> => {
    if (!this.#drained.aborted && this.#present?.alive.aborted === false) {
      signal.throwIfAborted()
      return this.#present
    }
    const either = follow(this.#closing, signal)
    try {
      for (;;) {
        const session = await orAborted(this.#session, either)
        if (!session.alive.aborted) return session
      }
    } finally {
      either.release()
    }
  }

  /**
   * Runs `work` in the present session, and again in each later one, until it resolves or is stopped. After an error it
   * runs again, too, after a backoff. It never runs twice at the same time: an interrupted function
   * must end before the next session gets its turn. `name` is for errors and `health()`, such as
   * `lead poller`.
   */
  eachSession(name: string, work: SupervisedWork, options?: RepeatedWorkOptions): RepeatedWork {
    this.refuseClosed(name)
    const repeated = new RepeatedWork({ name, work, ...options }, this.#closing.signal, this)
    this.#works.add(repeated)
    void this.#track(name, repeated.ended).finally(() => this.#works.delete(repeated))
    return repeated
  }

  /**
   * Runs `task` once, with a signal that aborts when the caller cancels or the app closes. `close`
   * waits for it. The task calls `session(signal)` itself, as often as it needs another session.
   *
   * A function that `close` waits for can still begin such a call, for example to store its result. That call ends
   * with the last function, so that a stream of calls cannot delay `close`.
   */
  async during<T>(
    name: string,
    call: Call | undefined,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    checkCallOptions(call, readKeys)
    const isDraining = this.isClosing && !this.#drained.aborted
    if (!isDraining) return this.owning(name, call, task)
    return withCaller(this.#limited(name, call, this.#drained.signal, task))
  }

  /** Like `during`, for a task that becomes an owner: that is refused as soon as the app closes. */
  async owning<T>(
    name: string,
    call: Call | undefined,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.refuseClosed(name)
    return withCaller(this.#track(name, this.#limited(name, call, this.#closing.signal, task)))
  }

  /** Throws `SESSION_CLOSED` if the app is closed or closing. */
  refuseClosed(name: string): void {
    if (!this.isClosing) return
    throw new CoordinationError('SESSION_CLOSED', `${name} failed: the app is closed; join again`)
  }

  /**
   * Aborts all work and waits for it, then closes the session. Rejects with `TIMEOUT` if work still runs at the end of
   * `call`. What it owns stays its own then, and the session is closed as soon as it ends.
   */
  async close({ graceMs = 0, ...call }: CloseOptions): Promise<void> {
    if (integerOption(graceMs, 'graceMs', graceBounds) > 0 && !this.isClosing) {
      const over = this.grace.give(graceMs)
      // A caller that cancels the wait still closes the app.
      await (call.signal === undefined ? over : orAborted(over, call.signal)).catch(() => undefined)
    }
    this.#closing.abort(new CoordinationError('SESSION_CLOSED', 'the app is closing'))
    this.#closed ??= this.#close()
    const limits = limitCall(call, this.clock, 'close')
    try {
      await orAborted(this.#closed, limits.signal)
    } catch (error) {
      if (!limits.signal.aborted || this.#running.size === 0) throw error
      const names = [...new Set(this.#running.values())].join(', ')
      const message = `the app is not closed yet: ${names} still runs although its signal aborted; let the function end when that happens, and do not await close() in it`
      throw new CoordinationError('TIMEOUT', message, { outcome: 'unknown', cause: error })
    } finally {
      limits.release()
    }
  }

  async #close(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running.keys())
    this.#drained.abort(this.#closing.signal.reason)
    await this.#present?.close()
  }

  #limited<T>(
    name: string,
    call: Call | undefined,
    ending: AbortSignal,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    if (call?.signal === undefined && call?.timeoutMs === undefined) return task(ending)
    const limits = limitCall(call, this.clock, name)
    const either = follow(ending, limits)
    return task(either.signal).finally(() => {
      either.release()
      limits.release()
    })
  }

  #track<T>(name: string, running: Promise<T>): Promise<T> {
    const settled = running.finally(() => this.#running.delete(settled))
    this.#running.set(settled, name)
    return settled
  }

  #keep(session: Session): void {
    const replace = (): void => {
      this.#present = undefined
      if (this.isClosing) return
      this.#session = this.#reopen()
      this.#session.catch(() => undefined)
    }
    this.#present = session
    // A function can return a session that has ended.
    if (session.alive.aborted) replace()
    else onAbort(session.alive, replace)
  }

  async #reopen(): Promise<Session> {
    const { open, sessionTimeoutMs, clock, entropy } = this.#options
    const { signal } = this.#closing
    const backoff = new Backoff(openingBackoff, clock, entropy)
    for (;;) {
      signal.throwIfAborted()
      try {
        const session = await open({ signal, sessionTimeoutMs })
        // A function may return a session that has ended, or return one too late.
        session.alive.throwIfAborted()
        if (this.isClosing) await session.close()
        signal.throwIfAborted()
        this.#openingError = undefined
        this.#keep(session)
        return session
      } catch (error) {
        signal.throwIfAborted()
        this.#openingError = error
        await backoff.wait(signal)
      }
    }
  }
}
