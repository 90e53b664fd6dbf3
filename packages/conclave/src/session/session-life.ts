/**
 * Tracks the lifecycle of a session (connected, suspended, expired or closed), and drives its `alive` and `certain()`
 * signals. The deadline is the end of the session's lease: the time until which the ensemble is known to keep it.
 *
 * Invariant S8: after the local deadline the session is `suspended`, even if the event loop was blocked; only a
 * committed end makes it `expired`. A `certain()` signal that has aborted stays aborted, even if the session turns out
 * to have survived.
 */
import type { EventEmitter } from 'node:events'
import { CoordinationError, type Outcome, type StorageTrouble } from '@conclave/core/internal'
import type { Call, SessionState } from '@conclave/core'
import {
  briefStepMs,
  createAskingController,
  createController,
  nextMicrotask,
  onAbort,
  type Clock,
} from '@conclave/runtime'
import { createEmitter } from '../platform/emitter.ts'
import { cancelledBefore, cancellationError } from '../platform/cancellation.ts'

/** The events of a session, with the arguments of their listeners. */
export interface SessionEvents {
  state: [state: SessionState, previous: SessionState]
}

/** The reason why a session takes no more calls. */
type Ending = Pick<CoordinationError, 'code' | 'message'> & { readonly cause?: unknown }

/** What the lifecycle needs from the peer or the client connection that serves the session. */
export interface LifeSource {
  readonly clock: Clock
  /** Returns the time on `clock.nowMs()` until which the ensemble keeps the session. */
  deadlineMs(): number
  /** Defers a callback of the application until the current batch of replies and events has been delivered. */
  afterDelivery(callback: () => void): void
  /** Present if the peer has its own thread: it may know events that this thread has not received yet. */
  readonly unseen?: (() => UnseenEvents | undefined) | undefined
  /** Returns for how long the application's event loop was blocked just now, or 0. */
  readonly stalledMs?: () => number
  readonly storageTrouble?: () => StorageTrouble | undefined
}

/** Events of a session that its application may not have received yet. */
export interface UnseenEvents {
  /** Number of times that the session was past its deadline. */
  readonly lapseCount: number
  /** True once the ensemble has ended the session. */
  readonly hasEnded: boolean
}

export class SessionLife {
  readonly events: EventEmitter<SessionEvents> = createEmitter()
  readonly #source: LifeSource
  readonly #name: string
  readonly #alive: AbortController
  /**
   * Controls the signal of `certain()`, which aborts as soon as the session may have expired. This is an "asking"
   * controller: every read of `aborted` checks the deadline, without waiting for a timer.
   */
  #certain: AbortController | undefined
  /** `lapseCount` at the time when `#certain` was made. */
  #lapseCount = 0
  /** The state that listeners were given last, or will be given next. */
  #announced: SessionState = 'connected'
  #ending: Ending | undefined
  #closing: Promise<void> | undefined
  /** The number of running callbacks that hold a lock or another ownership through this session. */
  #ownerCount = 0
  /** Set while the peer is closing. Called when the last such callback has returned. */
  #onLastOwnerDone: (() => void) | undefined

  constructor(source: LifeSource, name: string) {
    this.#source = source
    this.#name = name
    this.#alive =
      source.unseen === undefined
        ? createController()
        : createAskingController(() => this.#abortIfEnded())
  }

  get isOver(): boolean {
    return this.#ending !== undefined
  }

  get state(): SessionState {
    if (this.#ending !== undefined) return this.#announced
    return this.#suspensionReason() === undefined ? 'connected' : 'suspended'
  }

  get alive(): AbortSignal {
    return this.#alive.signal
  }

  /** Returns a signal that aborts on suspension and stays aborted. A connected session then gets a new one. */
  certain(): AbortSignal {
    // Reading `aborted` checks the deadline.
    if (
      this.#certain === undefined ||
      (this.#certain.signal.aborted && this.state === 'connected')
    ) {
      this.#certain = createAskingController(() => this.#abortUnlessCertain())
      this.#lapseCount = this.#source.unseen?.()?.lapseCount ?? 0
      if (this.#ending !== undefined) this.#certain.abort(this.#alive.signal.reason)
      this.#abortUnlessCertain()
    }
    return this.#certain.signal
  }

  /** Returns the error of a call after the end of the session. */
  errorFor(what: string, outcome: Outcome = 'not-applied', path?: string): CoordinationError {
    const { code, message, cause } = this.#ending ?? notOver
    return new CoordinationError(code, `${what} failed: ${message}`, {
      outcome,
      cause,
      ...(path === undefined ? {} : { path }),
    })
  }

  /** Returns true if the session is over or the signal is already aborted: the call must not begin. */
  refuses(call: Call | undefined): boolean {
    return this.#ending !== undefined || cancelledBefore(call) !== undefined
  }

  /** Returns the error of a call for which `refuses()` is true. */
  refusalOf(what: string, call: Call | undefined, path?: string): CoordinationError {
    const cancellation = this.#ending === undefined ? cancelledBefore(call) : undefined
    if (cancellation === undefined) return this.errorFor(what, 'not-applied', path)
    return cancellationError(cancellation, what, {
      outcome: 'not-applied',
      path,
      so: 'it was not started',
    })
  }

  /** Closes the session like `close`, but the application sees it as expired. */
  expire(message: string, begin: () => Promise<void>): void {
    const closed = this.close(() => {
      this.end('expired', { code: 'SESSION_EXPIRED', message })
      return begin()
    })
    closed.catch(() => undefined)
  }

  /** Closes the session with `begin`, once. Resolves at once if the session is over. */
  close(begin: () => Promise<void>): Promise<void> {
    this.#closing ??= this.isOver ? Promise.resolve() : begin()
    return this.#closing
  }

  /** See `Session.keepOpen`. */
  keepOpen(): () => void {
    this.#ownerCount += 1
    return () => {
      this.#ownerCount -= 1
      if (this.#ownerCount === 0) this.#onLastOwnerDone?.()
    }
  }

  /**
   * Closes the session because its peer is closing. Waits for callbacks that hold a lock, since closing would give the
   * lock to another process at once. To stop them, suspends the session, which aborts their signals. If they do not
   * return within `withinMs` (at most `briefStepMs`), resolves anyway, and the session stays open until they return or
   * it expires.
   */
  closeWithPeer(close: () => Promise<void>, withinMs: number): Promise<void> {
    if (this.#ownerCount === 0 || this.isOver) return close()
    const { clock } = this.#source
    return new Promise((resolve) => {
      const cancel = clock.after(Math.min(withinMs, briefStepMs), resolve)
      const finish = (): void => resolve(close().catch(() => undefined))
      // A session that has ended has no lock left to protect.
      onAbort(this.alive, () => {
        cancel()
        nextMicrotask(finish)
      })
      this.#onLastOwnerDone = () => {
        cancel()
        // Defer the close, so that the recipe first submits its final writes, such as the record of a run.
        clock.after(0, finish)
      }
      this.#source.afterDelivery(() => this.onTime())
    })
  }

  /** Checks the deadline, and notifies listeners of a new state. */
  onTime(): void {
    if (this.#ending !== undefined) return
    this.#abortUnlessCertain()
    this.#announce(this.state)
  }

  /** Ends the session. Does nothing if it is over: the first reason stays. */
  end(state: 'expired' | 'closed', ending: Ending): void {
    if (this.#ending !== undefined) return
    const stall = state === 'expired' ? this.#stallSuffix() : ''
    this.#ending = stall === '' ? ending : { ...ending, message: `${ending.message}${stall}` }
    const reason = this.errorFor(this.#name)
    this.#source.afterDelivery(() => {
      this.#alive.abort(reason)
      this.#certain?.abort(reason)
    })
    this.#announce(state)
  }

  #announce(state: SessionState): void {
    const previous = this.#announced
    if (state === previous) return
    this.#announced = state
    this.#source.afterDelivery(() => void this.events.emit('state', state, previous))
  }

  /** Aborts the `certain()` signal if the lease has run out, even briefly, or if the peer is closing. */
  #abortUnlessCertain(): void {
    if (this.#certain === undefined || this.#ending !== undefined) return
    const why = this.#suspensionReason() ?? this.#pastLapseReason()
    if (why === undefined || this.#certain.signal.reason !== undefined) return
    const code = this.#onLastOwnerDone === undefined ? 'SESSION_SUSPENDED' : 'SESSION_CLOSED'
    this.#certain.abort(new CoordinationError(code, why, { outcome: 'unknown' }))
    // Announce the suspension now. If the lease is renewed before `onTime`, listeners would otherwise get no new
    // `connected` event.
    this.#announce('suspended')
    this.#announce(this.state)
  }

  /**
   * Returns why the session may have expired, or `undefined` while it is certain that the ensemble keeps it.
   */
  #suspensionReason(): string | undefined {
    if (this.#onLastOwnerDone !== undefined) return `${this.#name} is about to end: its peer closes`
    const lateMs = this.#source.clock.nowMs() - this.#source.deadlineMs()
    if (lateMs < 0) return undefined
    const late = Number.isFinite(lateMs) ? `${String(Math.round(lateMs))} ms ago` : 'before'
    const cause = this.#source.storageTrouble?.()?.cause
    const why = cause === undefined ? this.#stallSuffix() : `, because the service ${cause}`
    return `${this.#name} may have expired: the time for which the ensemble is known to keep it ended ${late}${why}`
  }

  /**
   * Returns a reason if the lease has lapsed and been renewed since `#certain` was created. Call `#suspensionReason()`
   * first.
   */
  #pastLapseReason(): string | undefined {
    const { lapseCount = 0 } = this.#source.unseen?.() ?? {}
    if (lapseCount === this.#lapseCount) return undefined
    return `${this.#name} was not certain to live for a while${this.#stallSuffix()}`
  }

  /** Aborts `alive` if the peer's thread knows that the session has ended, before its message arrives here. */
  #abortIfEnded(): void {
    if (this.#ending !== undefined || this.#source.unseen?.()?.hasEnded !== true) return
    const message = `${this.#name} has expired${this.#stallSuffix()}; open a new one`
    this.#alive.abort(new CoordinationError('SESSION_EXPIRED', message))
  }

  /** Returns a suffix for error messages if the event loop was blocked just now, or ''. */
  #stallSuffix(): string {
    const stalledMs = this.#source.stalledMs?.() ?? 0
    if (stalledMs === 0) return ''
    return `; the application's event loop was blocked for ${(stalledMs / 1_000).toFixed(1)} s`
  }
}

const notOver: Ending = { code: 'SESSION_CLOSED', message: 'the session is over' }
