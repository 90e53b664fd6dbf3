/**
 * Keeps an app supplied with a session: opens a new one whenever the current one ends, and restarts long-running tasks
 * in it. Also tracks all pending work, for shutdown.ts to drain. `App` builds its recipes on `eachSession`, `during`
 * and `owning`.
 */
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { messageOf, TransientMap, type StorageTrouble } from '@conclave/core/internal'
import {
  briefStepMs,
  callKeys,
  checkCallOptions,
  onAbort,
  readKeys,
  withCaller,
} from '@conclave/runtime'
import {
  after,
  link,
  orAborted,
  type Abortable,
  type LinkedSignal,
} from '../support/abort-signals.ts'
import { safely } from '../support/application-callbacks.ts'
import type { Invocation } from '../support/ownership/attempt.ts'
import { Admission } from '../support/calls/admission.ts'
import { asPendingWrite, Bindings, detacher, unbound } from '../support/calls/binding.ts'
import { Backoff } from '../support/backoff.ts'
import type { Clock } from '../support/clock.ts'
import { CloseInterruptions } from '../support/calls/close-interruptions.ts'
import { Deadline } from '../support/calls/deadline.ts'
import type { Entropy } from '../support/entropy.ts'
import { codeOf, isEnding } from '../support/error-codes.ts'
import { Grace } from '../support/calls/grace.ts'
import { LongWaits } from '../support/calls/long-waits.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { mustAwaitStorage, outageEnd } from '../support/calls/storage-outage.ts'
import { Supervisor } from '../support/ownership/supervisor.ts'
import {
  asWaitTimeout,
  maxStartMs,
  noQuorum,
  silenceError,
  stillStarting,
  type Wait,
  type WaitTimeout,
} from '../support/calls/wait-timeout.ts'
import { ReloadableTasks, type Origin } from './reloaded-tasks.ts'
import type { OpeningOptions } from './session-source.ts'
import {
  RepeatedWork,
  type JobStats,
  type RepeatedWorkOptions,
  type SupervisedWork,
  type WorkHealth,
} from './work.ts'
import { PendingWrites, sharePendingWrites } from '../support/calls/pending-writes.ts'

/** Opening a session can fail immediately, for example while the peer restarts. */
const openingBackoff = { fromMs: 100, upToMs: 10_000 }
/** This many tasks with one name suggest a leak, such as starting one per request. */
const leakCount = 100

/** A `wait` can also depend on other processes, so no outage limits it. */
type CallKind = 'read' | 'write' | 'wait'

/** What a `ReconnectingSession` needs. */
export interface ReconnectingOptions {
  readonly open: (options: OpeningOptions) => Promise<Session>
  readonly sessionTimeoutMs: number | undefined
  readonly clock: Clock
  readonly entropy: Entropy
  /** Receives each error of repeated work, with the name of the work. */
  readonly onError: (error: unknown, work: string) => void
  /** Set if the app takes part in the detection of hot reloads. */
  readonly origin?: Origin | undefined
}

export class ReconnectingSession {
  /** Tracks the work that may finish during the `graceMs` of `close()`. */
  readonly grace: Grace
  /** Supervises the callbacks of locks and `once`. Each long-running task has its own supervisor. */
  readonly calls: Supervisor
  readonly longWaits: LongWaits
  /** Aborts when the app closes. Then all work ends, and no other session is opened. */
  readonly closing = link()
  /** Aborts after `closing`, once all work has ended. Until then, callbacks can still use the session. */
  readonly drained = link()
  /** Aborts at a stop signal after the grace period, or with `closing`. It ends the tasks that have `retires`. */
  readonly retiring = link(this.closing)
  readonly interruptions = new CloseInterruptions(this.closing, this.retiring)
  /** Aborts some seconds into a shutdown, when the handles with `ttlMs` are freed. */
  readonly expiringEnd = link()
  readonly bindings: Bindings
  readonly detached = detacher()
  readonly pendingWrites = new PendingWrites()
  readonly admission = new Admission('locks, barriers and other calls that write')
  readonly durables = new Admission('calls of durable()')
  /** Callbacks that run right before `closing` aborts, so the writes that they begin are flushed. They never throw. */
  readonly beforeClosing = new Set<() => void>()
  /** Set when `drained` aborts, by direct channels that still send their last messages. It never rejects. */
  lastMessages: Promise<void> | undefined
  /** How long `close` waits for the release of *handles*, the locks from `acquire`. Set before `closing` aborts. */
  handleMs = 0
  readonly #options: ReconnectingOptions
  /** Reads have their own, so that none is held back by calls that wait for more than it needs. */
  readonly #reads = { local: new Admission('local reads'), latest: new Admission('reads') }
  /**
   * Writes that began before `closing` get `flushMs` to finish. This aborts at that *flush deadline*, and cancels them.
   */
  readonly #flushed = link()
  /** Aborts `handleMs` after `closing`. From then on, not even a run that cannot stop gets a lock. */
  readonly #overdue = link(this.drained)
  /** The current session, or the next one. Rejects only when the app closes. */
  #session: Promise<Session>
  #currentSession: Session | undefined
  /** The current session, or the one that has ended last. */
  #latestSession: Session | undefined
  #openingError: unknown
  /** Everything that `close` waits for, with its name. */
  readonly #running = new TransientMap<Promise<unknown>, string>()
  /** The long-running tasks, by name. */
  readonly #works = new Map<string, Set<RepeatedWork>>()
  readonly #reloadable: ReloadableTasks | undefined
  #closed: Promise<void> | undefined
  #isLeftUnanswered = false

  /** Keeps `first`, and replaces it when it ends. Opens the first session itself if there is none yet. */
  constructor(first: Session | undefined, options: ReconnectingOptions) {
    this.#options = options
    this.#reloadable = options.origin && new ReloadableTasks(options.origin)
    this.bindings = new Bindings(options.clock)
    this.grace = new Grace(options.clock, this.drained)
    this.onError = safely('onError', (error: unknown, work: string) =>
      unbound(() => options.onError(error, work)),
    )
    this.calls = new Supervisor(options.clock, this.onError, this.interruptions)
    this.longWaits = new LongWaits(options.clock, this, this.onError, this.closing)
    if (first === undefined) {
      this.#session = this.#reopen()
      this.#session.catch(() => undefined)
    } else {
      this.#session = Promise.resolve(first)
      this.#adopt(first)
    }
  }

  get clock(): Clock {
    return this.#options.clock
  }

  get entropy(): Entropy {
    return this.#options.entropy
  }

  /** The current session; `undefined` while a new one is being opened. */
  get currentSession(): Session | undefined {
    return this.#currentSession
  }

  /** Why the last attempt to open a session failed; `undefined` if it did not. */
  get openingError(): unknown {
    return this.#openingError
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.#latestSession?.storageTrouble
  }

  /** True until the first session, which `join` awaits unless `waitForSession` is false. */
  get isStarting(): boolean {
    return this.#latestSession === undefined
  }

  get isClosing(): boolean {
    return this.closing.aborted
  }

  /** The signal that ends the caller's wait for a lock. A run that cannot stop early needs its locks to finish. */
  get lockWaitEnd(): LinkedSignal {
    return this.interruptions.isInUnstoppableRun ? this.#overdue : this.closing
  }

  get invocations(): Invocation[] {
    return this.#supervisors().flatMap(({ invocations }) => invocations)
  }

  /** The names of the running callbacks. */
  get callbacks(): string[] {
    return this.invocations.flatMap(({ kind, name }) => (kind === 'handle' ? [] : [name]))
  }

  /** The names of all calls and work that have not ended. */
  get pending(): Iterable<string> {
    return this.#running.values()
  }

  /** The health of all running tasks, and of stuck calls. */
  get works(): readonly WorkHealth[] {
    const stuck = [...this.calls.stuck, ...this.longWaits.stuck].map(
      ({ name, problem }): WorkHealth => ({
        name,
        state: 'running',
        error: problem.error,
        problem: problem.type,
      }),
    )
    return [...this.#allWorks().map((work) => work.health), ...stuck]
  }

  /** The statistics of all running jobs. */
  get jobStats(): readonly JobStats[] {
    return this.#allWorks().flatMap((work) => work.stats?.() ?? [])
  }

  /** Reports an error that no caller can receive. */
  readonly onError: (error: unknown, work: string) => void

  /** Waits for a live session. Rejects if the signal aborts first, or if the app closes and has none. */
  readonly session = async (signal: Abortable): Promise<Session> => {
    if (!this.drained.aborted && this.#currentSession?.alive.aborted === false) {
      signal.throwIfAborted()
      return this.#currentSession
    }
    const either = link(this.closing, signal)
    try {
      for (;;) {
        const session = await orAborted(this.#session, either)
        if (!session.alive.aborted) return session
      }
    } finally {
      either.release()
    }
  }

  awaitStart(what: string, path: string, call: Call | undefined): Promise<unknown> | undefined {
    if (!this.isStarting || call?.timeoutMs !== undefined) return undefined
    const limits = { signal: call?.signal, timeoutMs: maxStartMs }
    return this.during(what, limits, this.session).catch((error: unknown) => {
      if (codeOf(error) !== 'TIMEOUT') throw error
      throw this.silenceError({ what, path, timeoutMs: maxStartMs, clock: this.clock })
    })
  }

  /**
   * Runs `work` in the current session, and again in each later one, until it resolves or is stopped. Errors are
   * retried with backoff. It never runs twice at the same time: an interrupted function must end before it restarts in
   * the next session. `name` is for errors and `health()`, such as `lead poller`.
   */
  eachSession(name: string, work: SupervisedWork, options?: RepeatedWorkOptions): RepeatedWork {
    this.refuseClosed(name)
    const named = this.#works.get(name) ?? new Set()
    const isUnique = options?.identity !== undefined
    if (isUnique) refuseSecond(name, named)
    else if (named.size === leakCount) this.#reportLeak(name)
    const ending = options?.retires === true ? this.retiring : this.closing
    const repeated = new RepeatedWork({ name, work, ...options }, ending, this)
    if (isUnique) this.#reloadable?.add(repeated)
    this.#works.set(name, named.add(repeated))
    void this.#track(name, repeated.ended).finally(() => {
      named.delete(repeated)
      if (named.size === 0) this.#works.delete(name)
    })
    return repeated
  }

  readonly inEachSession: Sessions['inEachSession'] = (name, work) =>
    this.detached(() => this.eachSession(name, work))

  /**
   * Runs `task` once, with a signal that aborts when the caller cancels or the app closes. `close`
   * waits for it. The task calls `session(signal)` itself, as often as it needs another session.
   *
   * During shutdown, a callback can still make such calls, for example to store its result. They are not tracked, and
   * are cancelled when the last callback ends, so that a stream of calls cannot delay `close`.
   */
  during<T>(
    name: string,
    call: Call | undefined,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#run(name, call, this.closing, task, 'wait')
  }

  inBackground(name: string, task: (flushed: AbortSignal) => Promise<void>): void {
    if (this.drained.aborted) return
    const running = this.detached(() =>
      task((this.isClosing ? this.drained : this.#flushed).signal),
    )
    const tracked = this.isClosing ? running : this.#track(name, running)
    // It rejects only because the app closes.
    tracked.catch(() => undefined)
  }

  readonly reading: Sessions['during'] = (name, call, task) =>
    this.#run(name, call, this.closing, task, 'read')

  /** Like `reading`, but a write that began before the shutdown may continue until the flush deadline. */
  readonly writing: Sessions['during'] = (name, call, task) =>
    this.#run(name, call, this.#flushed, this.bound(task), 'write').catch(asWaitTimeout)

  /** Like `reading`, and a burst of such calls is paced and limited. */
  pacedRead<T>(
    name: string,
    options: ReadOptions | undefined,
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const reads = this.#reads[options?.read === 'local' ? 'local' : 'latest']
    return this.reading(name, options, (signal) => reads.admit(name, signal, () => task(signal)))
  }

  /** The same for `writing`. */
  readonly pacedWrite: Sessions['during'] = (name, call, task) =>
    asPendingWrite(this.pendingWrites, () =>
      this.writing(name, call, (signal) =>
        this.admission.admit(name, signal, () =>
          mustAwaitStorage(this)
            ? outageEnd(this, this.clock, signal).then(() => task(signal))
            : task(signal),
        ),
      ),
    )

  /** If an owner is calling, returns a task whose signal also aborts when the owner's session ends. */
  bound<T>(task: (signal: AbortSignal) => Promise<T>): (signal: AbortSignal) => Promise<T> {
    const binding = this.bindings.ofWrite()
    return binding === undefined ? task : (signal) => binding.during(signal, task)
  }

  /** Like `writing`, for a task that enforces its caller's limits itself. The grace period covers it. */
  finishing<T>(name: string, task: (flushed: AbortSignal) => Promise<T>): Promise<T> {
    return this.grace.during(() => this.#run(name, undefined, this.#flushed, task, 'wait'))
  }

  /**
   * Runs a task that acquires ownership, such as a lock call. The task must end on `closing`. The grace period covers
   * it, and `close` waits for it.
   */
  async owning<T>(name: string, task: () => Promise<T>): Promise<T> {
    this.refuseOwning(name)
    return await withCaller(this.#track(name, this.grace.during(task)))
  }

  /** Like `owning`, for work that continues after the call has returned, such as a release. Errors go to `onError`. */
  keepOwning(name: string, rest: Promise<unknown>): void {
    this.#keep(
      name,
      this.grace.during(() => rest),
    )
  }

  /** The same for a handle. The grace period waits only briefly for one that `expires`, which must end at `expiringEnd`. */
  keepHandle(name: string, held: Promise<unknown>, expires: boolean): void {
    this.#keep(name, expires ? this.grace.duringExpiring(held) : this.grace.duringHandle(held))
  }

  /** Returns true if the current code may have been started by the callback `name` of the task `work`. */
  mayBeCalledBy(work: string, name: string): boolean {
    return [...(this.#works.get(work) ?? [])].some((one) => one.supervisor.mayBeCalledBy(name))
  }

  /** Returns the error for a wait that has timed out without a session. */
  silenceError(wait: Wait): WaitTimeout {
    return silenceError(
      wait,
      { outcome: 'not-applied', cause: this.#openingError },
      this,
      this.#outageReason(),
    )
  }

  /** Throws `SESSION_CLOSED` if the app is closed or closing. */
  refuseClosed(name: string): void {
    if (this.isClosing) this.#refuse(name)
  }

  /** Like `refuseClosed`, for a new ownership. At the end of the grace period, only a running callback gets one. */
  refuseOwning(name: string): void {
    const isLate = this.grace.isWindingDown && this.bindings.current() === undefined
    if (isLate || (this.isClosing && this.lockWaitEnd.aborted)) this.#refuse(name)
  }

  #refuse(name: string): never {
    this.interruptions.onFailure()
    throw new CoordinationError('SESSION_CLOSED', `${name} failed: the app is closed; join again`)
  }

  callbacksEnded(): Promise<unknown> {
    return Promise.all(this.#supervisors().map((one) => one.ended()))
  }

  /** Stops the runs of jobs, the leaders and the partitions, also later ones. Resolves when their callbacks have ended. */
  retire(): Promise<unknown> {
    this.retiring.abort(closingError())
    const stopped = this.#allWorks().filter(({ isStopped }) => isStopped)
    return Promise.all([this.stopRuns(), ...stopped.map(({ ended }) => ended)])
  }

  /** Stops the jobs that are running. Resolves when their runs have ended. */
  stopRuns(): Promise<unknown> {
    const isRunning = ({ supervisor }: RepeatedWork): boolean =>
      supervisor.invocations.some(({ kind }) => kind === 'run')
    return Promise.all(this.#allWorks().flatMap((work) => (isRunning(work) ? work.stop() : [])))
  }

  /** Aborts all work, and frees handles after `handleMs`. Resolves when all has ended, and the session is closed. */
  abort(flushMs: number, handleMs: number): Promise<void> {
    for (const callback of this.beforeClosing) {
      this.beforeClosing.delete(callback)
      callback()
    }
    if (!this.isClosing) this.handleMs = handleMs
    this.grace.begin()
    this.closing.abort(closingError())
    return (this.#closed ??= this.#close(flushMs))
  }

  /** Abandons the session at shutdown, and tells `onError` that the ensemble did not reply to `awaited`. */
  leaveUnanswered(awaited: string, why = this.#outageReason()): void {
    if (this.#isLeftUnanswered) return
    this.#isLeftUnanswered = true
    this.drained.abort(closedError())
    this.#currentSession?.close().catch(() => undefined)
    const message = `the app has closed without an answer for ${awaited}: ${why}; others take over when its session expires`
    this.onError(new CoordinationError('TIMEOUT', message, { outcome: 'unknown' }), 'close()')
  }

  async #close(flushMs: number): Promise<void> {
    const endFlush = (): void => this.#flushed.abort(this.closing.reason)
    after(this.clock, flushMs, this.drained, endFlush)
    this.drained.onRelease(endFlush)
    after(this.clock, this.handleMs, this.drained, () => this.#overdue.abort(this.closing.reason))
    this.#endExpiringLater()
    while (this.#running.size > 0) await Promise.allSettled(this.#running.keys())
    this.drained.abort(closedError())
    await this.#currentSession?.close().catch((error: unknown) => {
      // A remote session gives up after its session timeout, which can be shorter than the app's close timeout.
      if (codeOf(error) === 'TIMEOUT') this.leaveUnanswered('the end of its session')
      // Otherwise the peer may have ended meanwhile, and the session with it.
      else if (!isEnding(error)) throw error
    })
    if (this.lastMessages !== undefined) await this.lastMessages
  }

  /** Waits for the callbacks first, because one may be working under such a handle. */
  #endExpiringLater(): void {
    after(this.clock, briefStepMs, this.#overdue, () => {
      if (this.grace.expired.aborted && this.callbacks.length === 0)
        this.expiringEnd.abort(undefined)
      else this.#endExpiringLater()
    })
  }

  #outageReason(): string {
    const [error, { storageTrouble }] = [this.#openingError, this]
    if (storageTrouble !== undefined)
      return `the service waits for its shared storage, and ${storageTrouble.cause}`
    if (this.isStarting)
      return error === undefined ? stillStarting : `${stillStarting} (${messageOf(error)})`
    if (error !== undefined) return `no session can be opened (${messageOf(error)})`
    return `${this.#currentSession === undefined ? 'there is no session' : 'the session is suspended'}, because ${noQuorum}`
  }

  #supervisors(): Supervisor[] {
    return [this.calls, ...this.#allWorks().map((work) => work.supervisor)]
  }

  #allWorks(): RepeatedWork[] {
    return [...this.#works.values()].flatMap((named) => [...named])
  }

  #reportLeak(name: string): void {
    const message = `${name} was started more than ${String(leakCount)} times in this process, and each continues until it is closed or stopped; start it once, and keep it`
    this.onError(new CoordinationError('BAD_ARGUMENT', message), name)
  }

  async #run<T>(
    name: string,
    call: Call | undefined,
    ending: LinkedSignal,
    task: (signal: AbortSignal) => Promise<T>,
    kind: CallKind,
  ): Promise<T> {
    checkCallOptions(call, kind === 'write' ? callKeys : readKeys)
    const isDraining = this.isClosing && !this.drained.aborted
    if (isDraining) return withCaller(this.#limited(name, call, this.drained, task, kind))
    this.refuseClosed(name)
    return withCaller(this.#track(name, this.#limited(name, call, ending, task, kind)))
  }

  #limited<T>(
    name: string,
    call: Call | undefined,
    ending: LinkedSignal,
    task: (signal: AbortSignal) => Promise<T>,
    kind: CallKind,
  ): Promise<T> {
    const { signal, timeoutMs = kind === 'wait' ? Infinity : undefined } = call ?? {}
    if (signal === undefined && timeoutMs === Infinity) return task(ending.signal)
    const deadline = new Deadline({ signal, timeoutMs }, this.clock, name)
    return deadline.limitedInOutagesOf(this).during((limits) => {
      const either = link(ending, limits)
      return task(either.signal).finally(() => either.release())
    })
  }

  #keep(name: string, running: Promise<unknown>): void {
    this.#track(name, running).catch((error: unknown) => this.onError(error, name))
  }

  #track<T>(name: string, running: Promise<T>): Promise<T> {
    const settled: Promise<T> = running.then(
      (result) => {
        this.#running.delete(settled)
        return result
      },
      (error: unknown) => {
        this.#running.delete(settled)
        this.interruptions.onFailure()
        throw error
      },
    )
    this.#running.set(settled, name)
    return settled
  }

  #adopt(session: Session): void {
    const replace = (): void => {
      this.#currentSession = undefined
      if (this.isClosing) return
      this.#session = this.detached(() => this.#reopen())
      this.#session.catch(() => undefined)
    }
    this.#currentSession = this.#latestSession = session
    this.bindings.add(session)
    sharePendingWrites(session, this.pendingWrites)
    // A custom session source can return a session that has already ended.
    if (session.alive.aborted) replace()
    else onAbort(session.alive, replace)
  }

  async #reopen(): Promise<Session> {
    const { open, sessionTimeoutMs, clock, entropy } = this.#options
    const { signal } = this.closing
    const backoff = new Backoff(openingBackoff, clock, entropy)
    for (;;) {
      signal.throwIfAborted()
      try {
        const session = await open({ signal, sessionTimeoutMs })
        // A custom session source can return an ended session, or resolve after shutdown has begun.
        session.alive.throwIfAborted()
        if (this.isClosing) await session.close()
        signal.throwIfAborted()
        this.#openingError = undefined
        this.#adopt(session)
        return session
      } catch (error) {
        signal.throwIfAborted()
        this.#openingError = error
        await backoff.wait(signal)
      }
    }
  }
}

/** Throws if a task of this name runs: each of the two would get only a part of the work. */
function refuseSecond(name: string, named: ReadonlySet<RepeatedWork>): void {
  if ([...named].every(({ isStopped }) => isStopped)) return
  const message = `${name} was started twice on this app, and a name is one task: give each task its own name, or stop() the first one before`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

function closingError(): CoordinationError {
  return new CoordinationError('SESSION_CLOSED', 'the app is closing')
}

function closedError(): CoordinationError {
  return new CoordinationError('SESSION_CLOSED', 'the app is closed; join again')
}
