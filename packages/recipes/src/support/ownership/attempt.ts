/**
 * Runs one invocation of an application callback, for any recipe: enforces its time limits, classifies how it ended,
 * and reports errors. This implements docs/recipes/endings.md, "How work ends". The recipe acquires ownership
 * beforehand, and releases it afterwards.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { durationOption } from '@conclave/runtime'
import {
  after,
  link,
  listen,
  wasAborted,
  type Abort,
  type Abortable,
  type LinkedSignal,
} from '../abort-signals.ts'
import type { InterruptionWatch } from '../calls/close-interruptions.ts'
import { codeOf, isAbortFor, isCausedBy, isEnding } from '../error-codes.ts'
import { Binding } from '../calls/binding.ts'
import type { Supervisor } from './supervisor.ts'
import { pendingWritesOf } from '../calls/pending-writes.ts'

/** Time limits for a callback that hangs. */
export interface TimeLimits {
  /**
   * After this time in ms, the signal of the function aborts with `TIMEOUT`, and that is reported. Default: no limit.
   */
  readonly maxRunMs?: number | undefined
  /**
   * Lets other processes take over if a function still runs this long after its signal aborted, in ms. The next owner
   * has a higher token, and overlaps with that function. Default: they wait for it.
   */
  readonly abandonAfterMs?: number | undefined
}

/** The options that `TimeLimits` has. */
export const timeLimitKeys = ['maxRunMs', 'abandonAfterMs']

/** Checks the limits. Throws `BAD_OPTION`. */
export function checkTimeLimits({ maxRunMs, abandonAfterMs }: TimeLimits): TimeLimits {
  const optional = (value: number | undefined, key: string, min: number): number | undefined =>
    value === undefined ? undefined : durationOption(value, key, min)
  return {
    maxRunMs: optional(maxRunMs, 'maxRunMs', 1),
    abandonAfterMs: optional(abandonAfterMs, 'abandonAfterMs', 0),
  }
}

/** Describes one invocation of a callback. */
export interface Invocation {
  /** For reports, such as `lock invoice/7`. */
  readonly name: string
  /**
   * - `call`: a caller awaits the result.
   * - `handle`: a lock from `acquire`, modelled as a callback that runs until `release()`.
   * - `run`: a run of a job, which no caller awaits.
   * - `lasting`: a callback that should run until its signal aborts, such as a leader's.
   */
  readonly kind: 'call' | 'handle' | 'run' | 'lasting'
  /** The session that holds the ownership. The callback writes only in it, and a closing peer keeps it open meanwhile. */
  readonly session?: Session | undefined
  /** A binding that outlasts the callback, and that the recipe ends. Default: one that ends with the callback. */
  readonly binding?: Binding | undefined
  /** The signal that the callback receives. */
  readonly signal: LinkedSignal
  /** Aborts `signal` when the task is stopped, the app shuts down, or the enclosing ownership ends. */
  readonly stopping?: Abortable | undefined
  /** Maps the reason of `stopping` to the reason of `signal`. Default: unchanged. */
  readonly reasonOf?: (cause: unknown) => unknown
  readonly limits?: TimeLimits
  /**
   * Set for a callback whose end is recorded, as in `once` and jobs. Tells the user, in error messages, how to run it
   * again.
   */
  readonly rerun?: string
  /** True for a job with `retry`, which is safe to repeat. */
  readonly isRepeatable?: boolean
  /** Receives the reports. Never throws. Default: `onError` of the supervisor. */
  readonly onError?: (error: unknown) => void
}

/**
 * The outcome of a callback. `abort` says why its signal aborted, if it did: the callback `asked` for that itself, was
 * `stopped`, hit its `timeout`, or `lost` its ownership.
 */
export type Ending<T> = {
  readonly abort: Abort | undefined
  /** Set if the callback has left writes pending, and resolves when they have settled. End the ownership only then. */
  readonly writes?: Promise<void>
} & (
  | { readonly state: 'done'; readonly value: T }
  | { readonly state: 'failed'; readonly error: unknown }
  | { readonly state: 'interrupted'; readonly error: unknown; readonly hasReturned: boolean }
)

/** The error codes that a callback can get when it uses a lost ownership. */
const errorsOfLoss: readonly unknown[] = [
  'SESSION_SUSPENDED',
  'NO_NODE',
  'BAD_VERSION',
  'RESULT_LOST',
]

/** Calls the function, and waits until it has settled or is abandoned. Never rejects. */
export async function attempt<T>(
  supervisor: Supervisor,
  invocation: Invocation,
  fn: () => T | PromiseLike<T>,
): Promise<Ending<T>> {
  const current = new Attempt(supervisor, invocation)
  const releaseSession = invocation.session?.keepOpen?.()
  const { binding } = current
  let running: T | PromiseLike<T> | undefined
  try {
    running = binding === undefined ? current.call(fn) : binding.begin(() => current.call(fn))
    const { abandoned } = current
    const value = await (abandoned ? Promise.race([running, abandoned]) : running)
    return current.withWrites(current.returned(value))
  } catch (error) {
    return current.withWrites(current.threw(error))
  } finally {
    // A function that is abandoned still runs.
    if (current.abandoned !== undefined)
      void Promise.allSettled([running]).then(() => binding?.endAfterWrites())
    else if (invocation.binding === undefined) binding?.endAfterWrites()
    supervisor.end(current)
    current.over.abort(undefined)
    releaseSession?.()
  }
}

/** Returns the result of a function for its caller, or throws its error. */
export function resultOf<T>(ending: Ending<T>): T {
  if (ending.state === 'done') return ending.value
  throw ending.error
}

/** A running callback. */
export class Attempt {
  readonly invocation: Invocation
  /** Aborts when the attempt has ended. */
  readonly over = link()
  /** Rejects when the function is abandoned; `undefined` if it never is. */
  readonly abandoned: Promise<never> | undefined
  readonly binding: Binding | undefined
  readonly #supervisor: Supervisor
  readonly #interruptionWatch: InterruptionWatch | undefined
  /** For a callback without a binding: how many writes had begun in its session before it. */
  readonly #writeCount: number = 0
  #abort: Abort | undefined
  #abandon: ((error: Error) => void) | undefined
  #abandonment: CoordinationError | undefined

  constructor(supervisor: Supervisor, invocation: Invocation) {
    this.#supervisor = supervisor
    this.invocation = invocation
    this.binding =
      invocation.binding ?? Binding.of(invocation.name, invocation.session, invocation.signal)
    const { kind, rerun, session, signal, stopping, limits } = invocation
    if (this.binding === undefined && session !== undefined)
      this.#writeCount = pendingWritesOf(session).count
    if (rerun !== undefined)
      this.#interruptionWatch = supervisor.interruptions?.watch(
        this.over,
        kind === 'run' ? signal : undefined,
      )
    if (limits?.abandonAfterMs !== undefined) {
      this.abandoned = new Promise((_, reject) => (this.#abandon = reject))
    }
    this.#when(signal, () => this.#onAborted())
    if (stopping !== undefined) this.#when(stopping, () => this.#onStopping(stopping.reason))
    const maxRunMs = limits?.maxRunMs
    if (maxRunMs !== undefined)
      after(supervisor.clock, maxRunMs, this.over, () => this.#onTimeout(maxRunMs))
  }

  call<T>(fn: () => T | PromiseLike<T>): T | PromiseLike<T> {
    const [supervisor, watch] = [this.#supervisor, this.#interruptionWatch]
    if (watch === undefined || supervisor.interruptions === undefined)
      return supervisor.begin(this, fn)
    return supervisor.interruptions.call(watch, () => supervisor.begin(this, fn))
  }

  /** Records that the callback itself is about to abort its signal, for example with `stop()`. */
  onAsked(): void {
    if (!this.invocation.signal.aborted) this.#abort = 'asked'
  }

  /**
   * Classifies a callback that has returned. It is `done`, except for a job's run that has lost its ownership, and for a
   * run or a `once` that may have stopped early because of an abort.
   */
  returned<T>(value: T): Ending<T> {
    const { name, kind, signal, rerun } = this.invocation
    const abort = signal.aborted ? this.#abort : undefined
    const cutShort = this.#cutShort(abort)
    if (cutShort !== undefined) return cutShort
    // The caller of a lock learns of a loss itself.
    if (abort === 'lost' && (kind === 'handle' || rerun !== undefined)) {
      const message = `${name} was lost before its ${kind === 'call' ? 'function had ended' : 'release'}, so another owner may have run at the same time: ${messageOf(signal.reason)}; stop when the signal aborts, and fence writes with the token${this.#resultKeptNote}`
      const cause: unknown = signal.reason
      this.#report(
        new CoordinationError(codeOf(cause) ?? 'ABORTED', message, { cause, outcome: 'unknown' }),
      )
    }
    if (abort === 'stopped' && rerun !== undefined && this.#mayHaveNoticedShutdown()) {
      const message = `${name} has returned after the shutdown made calls of its app fail, and counts as finished; if it has stopped early, ${rerun}, and let it throw such errors`
      this.#report(new CoordinationError('ABORTED', message, { cause: signal.reason }))
    }
    return { state: 'done', abort, value }
  }

  /**
   * Classifies a callback that has thrown or was abandoned: `failed` without an abort or after `maxRunMs`, and
   * `interrupted` after any other abort.
   */
  threw(error: unknown): Ending<never> {
    const { kind, signal } = this.invocation
    const abort = signal.aborted ? this.#abort : undefined
    const shutdownReason = this.#noticedShutdownReason
    if (abort === undefined && shutdownReason !== undefined && isAbortFor(shutdownReason, error))
      return { state: 'interrupted', abort: 'stopped', error: shutdownReason, hasReturned: false }
    const isExpected =
      abort !== undefined && error !== this.#abandonment && this.#isCausedByAbort(error)
    // Report errors that nobody else receives. If a `lasting` callback fails without an abort, its recipe reports that
    // and restarts it.
    const hasNoReceiver = kind === 'run' || (kind === 'lasting' && abort !== undefined)
    if ((hasNoReceiver && !isExpected) || (error !== undefined && error === this.#abandonment))
      this.#report(error)
    if (abort === undefined) return { state: 'failed', abort, error }
    if (abort === 'timeout')
      return { state: 'failed', abort, error: isExpected ? signal.reason : error }
    return { state: 'interrupted', abort, error, hasReturned: false }
  }

  /**
   * Adds the pending writes to the ending. Without a binding, any write in the session may be the callback's. Nothing
   * waits for an abandoned callback.
   */
  withWrites<T>(ending: Ending<T>): Ending<T> {
    const { session } = this.invocation
    if (session === undefined || this.#abandonment !== undefined) return ending
    const writes =
      this.binding === undefined
        ? pendingWritesOf(session).settled(this.#writeCount)
        : this.binding.writesSettled()
    return writes === undefined ? ending : { ...ending, writes }
  }

  /** Throws if a part of the callback that has just returned, such as a step of a job, may have left its work unfinished. */
  throwIfStoppedEarly(): void {
    const { signal } = this.invocation
    const abort = signal.wasAborted ? this.#abort : undefined
    // A loss cannot have stopped code that never looks at its signal.
    const ending = this.#cutShort(abort === 'lost' && !signal.isExposed ? undefined : abort)
    if (ending !== undefined && ending.state !== 'done') throw ending.error
  }

  /** A suffix for error messages, which warns that the result is stored despite the abort. */
  get #resultKeptNote(): string {
    const { rerun } = this.invocation
    if (rerun === undefined) return ''
    return `. A function that returns counts as finished; if it has stopped early, ${rerun}`
  }

  /** The reason of `app.shutdownSignal`, if that has aborted, and the callback has used it. */
  get #noticedShutdownReason(): Error | undefined {
    if (this.#interruptionWatch?.hasTakenShutdownSignal !== true) return undefined
    return this.#supervisor.interruptions?.shutdownReason
  }

  /** Returns the ending of a run or a `once` that has returned, if it may have left its work unfinished. */
  #cutShort(abort: Abort | undefined): Ending<never> | undefined {
    const { kind, signal, rerun } = this.invocation
    if (rerun === undefined || abort === 'asked') return undefined
    // `isExposed` means that the callback has accessed its signal. It may also have caught the error of a refused write.
    const hasNotice = signal.isExposed || this.binding?.hasRefused === true
    if (abort === 'timeout' && hasNotice) return { state: 'failed', abort, error: signal.reason }
    const isCutShort =
      abort === 'lost'
        ? kind === 'run' || hasNotice
        : abort === 'stopped' && (hasNotice || this.#hasIndirectNotice())
    if (isCutShort) return { state: 'interrupted', abort, error: signal.reason, hasReturned: true }
    const error = this.#noticedShutdownReason
    return error && { state: 'interrupted', abort: 'stopped', error, hasReturned: true }
  }

  /**
   * Returns true if the shutdown has ended something that the callback may depend on. A `once` repeats by default, so
   * only what it has surely seen counts for it.
   */
  #hasIndirectNotice(): boolean {
    const { kind, isRepeatable } = this.invocation
    if (kind !== 'run') return this.#interruptionWatch?.hasReadEnd === true
    const hasEndedLasting = this.#supervisor.interruptions?.hasEndedLasting === true
    return this.#mayHaveNoticedShutdown() || (isRepeatable === true && hasEndedLasting)
  }

  #mayHaveNoticedShutdown(): boolean {
    return (
      this.#interruptionWatch !== undefined &&
      this.#supervisor.interruptions?.hasReached(this.#interruptionWatch) === true
    )
  }

  #isCausedByAbort(error: unknown): boolean {
    const { kind, signal } = this.invocation
    if (isCausedBy(signal, error)) return true
    if (this.#abort === 'lost') return isEnding(error) || errorsOfLoss.includes(codeOf(error))
    return kind === 'lasting' && isEnding(error)
  }

  #when(signal: Abortable, callback: () => void): void {
    if (wasAborted(signal)) callback()
    else this.over.onRelease(listen(signal, callback))
  }

  #onStopping(cause: unknown): void {
    const { kind, signal, reasonOf } = this.invocation
    if (signal.aborted) return
    if (kind === 'call' || kind === 'handle') this.#supervisor.interruptions?.onAborted(signal)
    signal.abort(reasonOf === undefined ? cause : reasonOf(cause), 'stopped')
  }

  #onTimeout(maxRunMs: number): void {
    const { name, signal } = this.invocation
    if (signal.aborted) return
    const message = `${name} has lasted ${String(maxRunMs)} ms (maxRunMs), so its signal aborted; make it faster, or raise that`
    const timeout = new CoordinationError('TIMEOUT', message)
    signal.abort(timeout, 'timeout')
    this.#report(timeout)
  }

  #onAborted(): void {
    const { name, signal, limits } = this.invocation
    this.#abort ??= signal.why
    if (this.invocation.kind === 'lasting') this.#supervisor.interruptions?.onLastingAborted()
    // A callback that has called `release()` blocks nobody, so it cannot be stuck.
    if (
      this.#abort === 'asked' &&
      this.invocation.kind !== 'run' &&
      this.invocation.kind !== 'lasting'
    )
      return
    this.#supervisor.onAborted(this)
    const ms = limits?.abandonAfterMs
    if (ms === undefined) return
    after(this.#supervisor.clock, ms, this.over, () => {
      const message = `${name} was abandoned: its function still runs ${String(ms)} ms (abandonAfterMs) after its signal aborted; let it end when that happens (${messageOf(signal.reason)})`
      this.#abandonment = new CoordinationError('TIMEOUT', message, { outcome: 'unknown' })
      this.binding?.abandon(this.#abandonment)
      this.#abandon?.(this.#abandonment)
    })
  }

  #report(error: unknown): void {
    const { name, onError } = this.invocation
    if (onError === undefined) this.#supervisor.onError(error, name)
    else onError(error)
  }
}
