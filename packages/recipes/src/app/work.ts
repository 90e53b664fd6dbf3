/**
 * A long-running task of an `App`, such as `lead` or `schedule`. It restarts in each new session, and after each
 * failure. The public API calls a task `Work`.
 */
import type { Session } from '@conclave/core'
import { onOneLine } from '@conclave/core/internal'
import type { JobFigures } from '../scheduling/runs/reports.ts'
import { link, type Abortable } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { isTraceable } from '../support/calls/call-stack.ts'
import { localMsOf, type Clock } from '../support/clock.ts'
import type { CloseInterruptions } from '../support/calls/close-interruptions.ts'
import { Deadline } from '../support/calls/deadline.ts'
import type { Entropy } from '../support/entropy.ts'
import { isEnding } from '../support/error-codes.ts'
import { stuckMs, type Problem, type WorkProblem } from '../support/problem.ts'
import { unbound } from '../support/calls/binding.ts'
import { Supervisor } from '../support/ownership/supervisor.ts'

/** The backoff after a failure doubles up to a minute. */
const failureBackoff = { fromMs: 1_000, upToMs: 60_000 }
/** How long `stop()` waits for a callback that may be awaiting it in a way that no stack trace shows (ADR 0049). */
const ownStopMs = 1_000

/**
 * A function that does the work for the duration of one session. `signal` aborts when the session ends or the work is
 * stopped. When the function resolves before that, the work is over.
 */
export type SessionWork = (session: Session, signal: AbortSignal) => Promise<void>

/** Options of `eachSession`. */
export interface WorkOptions {
  /** Whether the work begins again after it has resolved, with backoff, as after an error. Default: false. */
  readonly isEndless?: boolean | undefined
}

/** Work that continues until it is stopped. */
export interface Work extends AsyncDisposable {
  /** The name of the task, such as `lead poller`. */
  readonly name: string
  /**
   * Aborts the signal of the work, and resolves when it has ended. Calling it again has no effect. If the work's own
   * function awaits `stop()`, the call resolves early to avoid a deadlock, and the work ends when that function
   * returns.
   */
  stop(): Promise<void>
  /** The same as `stop()`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** The state of some work, for people and for health checks. */
export interface WorkHealth {
  /** The name of the task, such as `lead poller`. */
  readonly name: string
  /** `waiting`: the work is waiting for a session or for its restart. `failed`: it is waiting after an error. */
  readonly state: 'running' | 'waiting' | 'failed'
  /** The error that explains `failed` or `problem`; `undefined` without them. */
  readonly error: unknown
  /** What keeps the work from being done, if anything does. It has no effect on `ok` of the app. */
  readonly problem?: WorkProblem | undefined
}

/** The statistics of one `schedule` job, or of all stored schedules that one `schedules` callback runs. */
export interface JobStats extends JobFigures {
  /** The name of the job. */
  readonly name: string
}

/** Like `SessionWork`, but calls the application's functions through the supervisor. */
export type SupervisedWork = (
  session: Session,
  signal: AbortSignal,
  supervisor: Supervisor,
) => Promise<void>

/** Options of work that the app defines itself. */
export interface RepeatedWorkOptions extends WorkOptions {
  /** Returns the current problem of a recipe that handles the errors of its functions itself. */
  readonly problem?: () => Problem | undefined
  /** Returns the statistics of a job. */
  readonly stats?: () => JobStats
  /**
   * Set for a task that an app may have only once, such as a job: its callback and its schedule. They show whether a hot
   * reload has replaced it.
   */
  readonly identity?: readonly unknown[]
  /** True for a task that a stop signal ends after the runs of jobs, while the app stays open. */
  readonly retires?: boolean
}

/** What repeated work needs of its app. */
export interface WorkDependencies {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly interruptions: CloseInterruptions
  /** Waits for a live session. Rejects if the signal aborts. */
  session(signal: AbortSignal): Promise<Session>
  readonly onError: (error: unknown, work: string) => void
}

/**
 * Detecting a callback that stops its own task needs async tracing, which slows all promises. Turn it off once the
 * task's `stop` function is garbage collected. The reference is weak, because the supervisor can reach that function
 * through `onError`, and neither would ever be freed.
 */
const unreachable = new FinalizationRegistry<WeakRef<Supervisor>>((supervisor) =>
  supervisor.deref()?.trace(false),
)

export class RepeatedWork {
  readonly name: string
  /** Resolves when the work has ended. Never rejects. */
  readonly ended: Promise<void>
  readonly stats: RepeatedWorkOptions['stats']
  readonly identity: RepeatedWorkOptions['identity']
  readonly supervisor: Supervisor
  readonly #dependencies: WorkDependencies
  readonly #stopping: ReturnType<typeof link>
  readonly #problem: RepeatedWorkOptions['problem']
  #state: WorkHealth['state'] = 'waiting'
  #error: unknown

  /** Begins the work. It ends when `closing` aborts. */
  constructor(
    {
      name,
      work,
      isEndless = false,
      problem,
      stats,
      identity,
    }: RepeatedWorkOptions & { name: string; work: SupervisedWork },
    closing: Abortable,
    dependencies: WorkDependencies,
  ) {
    this.name = name
    this.#dependencies = dependencies
    this.#stopping = link(closing)
    this.supervisor = new Supervisor(
      dependencies.clock,
      dependencies.onError,
      dependencies.interruptions,
    )
    this.#problem = problem
    this.stats = stats
    this.identity = identity
    this.ended = unbound(() => this.#repeat(work, isEndless))
      // A function can outlast its session.
      .then(() => this.supervisor.ended())
      .finally(() => this.#stopping.release())
  }

  get isStopped(): boolean {
    return this.#stopping.aborted
  }

  /** Returns true if the other task has another `identity`. */
  differsFrom({ identity }: RepeatedWork): boolean {
    return this.identity?.some((part, at) => part !== identity?.[at]) === true
  }

  /** Returns the public handle of the task. */
  handle(): Work {
    const stop = (): Promise<void> => this.stop()
    this.#dependencies.interruptions.onBackgroundStarted(this.#stopping)
    this.supervisor.trace(true)
    unreachable.register(stop, new WeakRef(this.supervisor))
    return { name: this.name, stop, [Symbol.asyncDispose]: stop }
  }

  get health(): WorkHealth {
    const { name } = this
    const state = this.#state
    const problem: Problem | undefined =
      state === 'failed'
        ? { type: 'failing', error: this.#error }
        : (this.supervisor.stuck[0]?.problem ?? this.#problem?.())
    return { name, state, error: problem?.error, ...(problem && { problem: problem.type }) }
  }

  /**
   * Aborts the task, and waits for its end. If the task's own callback awaits this call, that wait would deadlock:
   * - If the async stack trace shows that the callback awaits it, return at once.
   * - If the call does not come from the callback's async context, wait without a limit.
   * - Otherwise it is unclear, so limit the wait: to `ownStopMs` if the callback called directly or the trace is
   *   unreliable, and else to `stuckMs`.
   */
  async stop(): Promise<void> {
    const { supervisor } = this
    const own = supervisor.callingAttempt()
    own?.onAsked()
    const maxWaitMs =
      own !== undefined && (supervisor.isOnStack() || !isTraceable()) ? ownStopMs : stuckMs
    this.#stopping.abort(new Error(onOneLine(`${this.name} was stopped`)))
    // Yield twice, so that the caller's `await` shows in the async stack trace. A caller that returns this promise
    // needs the second microtask.
    await Promise.resolve()
    await Promise.resolve()
    if (supervisor.isOnStack()) return
    if (own === undefined) return this.ended
    // The task's own callback started this call, and may be awaiting it invisibly. Bound the wait to avoid a deadlock.
    await new Deadline({ timeoutMs: maxWaitMs }, supervisor.clock, this.name).awaitAtMost(
      this.ended,
    )
  }

  async #repeat(work: SupervisedWork, isEndless: boolean): Promise<void> {
    const { clock, entropy } = this.#dependencies
    const backoff = new Backoff(failureBackoff, clock, entropy)
    const stopping = this.#stopping.signal
    try {
      for (;;) {
        this.#state = 'waiting'
        const session = await this.#dependencies.session(stopping)
        const beganMs = localMsOf(clock)
        const result = await this.#runIn(session, work)
        if (result === 'done' && !isEndless) return
        if (localMsOf(clock) - beganMs >= failureBackoff.upToMs) backoff.reset()
        if (result === 'done') this.#state = 'waiting'
        if (result !== 'interrupted') await backoff.wait(stopping)
      }
    } catch (error) {
      // The waits above reject only when the task is stopped, or a test clock shuts down.
      if (!stopping.aborted && !isEnding(error)) this.#fail(error)
    }
  }

  async #runIn(session: Session, work: SupervisedWork): Promise<'done' | 'failed' | 'interrupted'> {
    const either = link(session.alive, this.#stopping.signal)
    const { signal } = either
    this.#state = 'running'
    this.#error = undefined
    try {
      await work(session, signal, this.supervisor)
      return signal.aborted ? 'interrupted' : 'done'
    } catch (error) {
      // An interrupted function usually rejects with the reason of its signal: that is not a failure.
      if (signal.aborted) return 'interrupted'
      this.#fail(error)
      return 'failed'
    } finally {
      either.release()
    }
  }

  #fail(error: unknown): void {
    this.#state = 'failed'
    this.#error = error
    this.#dependencies.onError(error, this.name)
  }
}
