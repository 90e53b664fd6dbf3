/**
 * Provides sessions to long-lived recipes. A standalone recipe has one fixed session, and ends with it. A recipe of an
 * `App` gets a new session after each expiry.
 */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { messageOf, type StorageTrouble } from '@conclave/core/internal'
import { checkCallOptions, readKeys } from '@conclave/runtime'
import { link, whenAborted, type Abortable, type LinkedSignal } from '../abort-signals.ts'
import { Backoff } from '../backoff.ts'
import type { Clock } from '../clock.ts'
import type { CloseInterruptions } from './close-interruptions.ts'
import { Deadline } from './deadline.ts'
import type { Entropy } from '../entropy.ts'
import { codeOf, isOutcomeUnknown } from '../error-codes.ts'
import type { Admission } from './admission.ts'
import { detacher, type Bindings } from './binding.ts'
import type { StorageWitness } from './storage-outage.ts'
import { asWaitTimeout } from './wait-timeout.ts'
import { pendingWritesOf, type PendingWrites } from './pending-writes.ts'

/** The backoff after a failure that leaves the session alive, such as `BUSY`. */
const afterFailure = { fromMs: 100, upToMs: 10_000 }

/** A provider of successive sessions. Each app has one. */
export interface Sessions extends StorageWitness {
  /** Set for an app. */
  readonly interruptions?: CloseInterruptions
  /** Set for an app. */
  readonly bindings?: Bindings
  /** Set for an app. */
  readonly admission?: Admission
  /** Set for an app. */
  readonly onError?: (error: unknown, work: string) => void
  readonly pendingWrites: PendingWrites
  /** Set for an app. Waits for its first session, before a call's default limit begins. Returns `undefined` if the call need not wait. */
  awaitStart?(what: string, path: string, call: Call | undefined): Promise<unknown> | undefined
  readonly clock: Clock
  readonly entropy: Entropy
  /** Aborts when the app begins to close. */
  readonly closing: LinkedSignal
  /** Aborts after `closing`, once all work has ended. */
  readonly drained: LinkedSignal
  /** Waits for a live session. Rejects if there will be no more sessions, or if the signal aborts. */
  readonly session: (signal: Abortable) => Promise<Session>
  /**
   * Runs the task with a signal that aborts when the caller cancels. Rejects with `BAD_OPTION` if
   * `call` is invalid.
   */
  during<T>(
    name: string,
    call: Call | undefined,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T>
  /** Like `during`, for a call that waits only for the ensemble. Without `timeoutMs`, it gives up in a long outage of the shared storage. */
  reading: Sessions['during']
  /**
   * Like `reading`, for a write. A write that began before shutdown may continue until the flush deadline. That of an
   * owner's callback is cancelled when the owner's session ends.
   */
  writing: Sessions['during']
  /** Calls `fn` in the async context of `join`. A loop or a timer must not stay in the trace of the request that happens to start it. */
  readonly detached: <T>(fn: () => T) => T
  /**
   * Runs a task that lasts until `closing`, with a signal that aborts at the flush deadline. `close` waits for it. Unlike a
   * call, it does not keep a stopping process alive.
   */
  inBackground(name: string, task: (flushed: AbortSignal) => Promise<void>): void
  /** Runs a recipe's own loop in each session, `detached`, until it is stopped. */
  inEachSession(
    name: string,
    work: (session: Session, signal: AbortSignal) => Promise<void>,
  ): { stop(): Promise<void> }
}

/** Wraps a single session as a provider. Returns a provider unchanged. */
export function sessionsOf(given: Session | Sessions, clock: Clock, entropy: Entropy): Sessions {
  return 'inEachSession' in given ? given : new OneSession(given, clock, entropy)
}

/** Runs the task, and retries it in the next session whenever it fails because its session has ended. */
export async function inSession<T>(
  sessions: Pick<Sessions, 'session'>,
  signal: Abortable,
  task: (session: Session) => Promise<T>,
): Promise<T> {
  let lost: { readonly error: unknown } | undefined
  for (;;) {
    let session: Session
    try {
      session = await sessions.session(signal)
    } catch (error) {
      if (lost === undefined) throw error
      // Prefer the task's error, which says whether its write was applied.
      if (!signal.aborted) throw lost.error
      const outcome = isOutcomeUnknown(lost.error) ? 'unknown' : 'not-applied'
      const details = { outcome, cause: lost.error } as const
      throw new CoordinationError(codeOf(error) ?? 'ABORTED', messageOf(error), details)
    }
    try {
      return await task(session)
    } catch (error) {
      if (signal.aborted || !session.alive.aborted) throw error
      lost = { error }
    }
  }
}

/** Rejects when there will be no other session, or when the signal aborts. */
export async function untilOver(sessions: Sessions, signal: AbortSignal): Promise<never> {
  for (;;) {
    const session = await sessions.session(signal)
    await whenAborted(signal, session.alive)
  }
}

/** A provider with one fixed session. All work ends with that session. */
class OneSession implements Sessions {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly closing = link()
  readonly drained = this.closing
  readonly detached = detacher()
  readonly pendingWrites: PendingWrites
  readonly #session: Session

  constructor(session: Session, clock: Clock, entropy: Entropy) {
    this.#session = session
    this.pendingWrites = pendingWritesOf(session)
    this.clock = clock
    this.entropy = entropy
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.#session.storageTrouble
  }

  get alive(): AbortSignal {
    return this.#session.alive
  }

  readonly session = (signal: Abortable): Promise<Session> => {
    const ended = [this.#session.alive, signal].find((one) => one.aborted)
    // Pass on the abort reason unchanged, even if it is not an Error.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    return ended === undefined ? Promise.resolve(this.#session) : Promise.reject(ended.reason)
  }

  async during<T>(
    name: string,
    call: Call | undefined,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    checkCallOptions(call, readKeys)
    return new Deadline(call, this.clock, name)
      .explainedBy(this)
      .during(({ signal }) => task(signal))
  }

  readonly reading: Sessions['during'] = async (name, call, task) => {
    checkCallOptions(call, readKeys)
    return new Deadline(call, this.clock, name)
      .limitedInOutagesOf(this)
      .during(({ signal }) => task(signal))
  }

  readonly writing: Sessions['during'] = (...call) => this.reading(...call).catch(asWaitTimeout)

  inBackground(name: string, task: (flushed: AbortSignal) => Promise<void>): void {
    this.detached(() => this.during(name, undefined, task)).catch(() => undefined)
  }

  inEachSession(
    name: string,
    work: (session: Session, signal: AbortSignal) => Promise<void>,
  ): { stop(): Promise<void> } {
    const stopping = link(this.#session.alive)
    const ended = this.detached(() => this.#repeat(work, stopping.signal)).catch(() => undefined)
    return {
      stop: () => {
        stopping.abort(new CoordinationError('ABORTED', `${name} was stopped`))
        return ended
      },
    }
  }

  async #repeat(
    work: (session: Session, signal: AbortSignal) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const backoff = new Backoff(afterFailure, this.clock, this.entropy)
    for (;;) {
      try {
        await work(this.#session, signal)
        return
      } catch {
        await backoff.wait(signal)
      }
    }
  }
}
