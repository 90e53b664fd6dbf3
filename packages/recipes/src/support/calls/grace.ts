/** The grace period of a shutdown (`graceMs`): calls and job runs in progress may finish, and no new job run starts. */
import { after, link, orAborted, type LinkedSignal } from '../abort-signals.ts'
import { localMsOf, type Clock } from '../clock.ts'
import { Wakeup } from '../wakeup.ts'

/**
 * The polling interval. Blocked calls keep the grace period open this long, because one may be about to get its lock.
 */
const pollMs = 250
/** The interval of `earlierEnded`, which nothing wakes. */
const finePollMs = 25
/** How long new calls alone keep the grace period open. A loop of locks would otherwise use it up, and be aborted midway. */
const tailMs = 2_000
/**
 * How long a handle with `ttlMs` delays a shutdown: it may have been left to expire. Any handle delays the application's
 * cleanup this long, which may be what releases it.
 */
const expiringMs = 5_000

export class Grace {
  /** Aborts when handles with `ttlMs` no longer count as calls in progress. */
  readonly expired = link()
  readonly #clock: Clock
  readonly #drained: LinkedSignal
  readonly #wakeup: Wakeup
  #runningCount = 0
  /** How many of the running calls have begun after `give`. */
  #lateCount = 0
  /** How many of the running calls have begun before `earlierEnded`; `undefined` until that is called. */
  #earlierCount: number | undefined
  /** How many of the running calls are handles without `ttlMs`, and how many of the earlier calls. */
  #handleCount = 0
  #earlierHandleCount = 0
  /** Since when only those have been running. */
  #tailSinceMs: number | undefined
  /** How many of the running calls are blocked on another owner. */
  #waitingCount = 0
  /** The number of times that a call or a run has ended, or has begun to wait. */
  #changeCount = 0
  #over: Promise<void> | undefined
  #sinceMs: number | undefined
  /** The runs of jobs among the running calls, with their names. */
  readonly #runs = new Map<Promise<unknown>, string>()

  /** `drained` aborts when the app has no work left. */
  constructor(clock: Clock, drained: LinkedSignal) {
    this.#clock = clock
    this.#drained = drained
    this.#wakeup = new Wakeup(clock)
  }

  /** True once the grace period has started. No job run may start after that. */
  get hasBegun(): boolean {
    return this.#sinceMs !== undefined
  }

  /** True once the period only waits for the calls that are running, and no further one should begin. */
  get isWindingDown(): boolean {
    return this.#tailSinceMs !== undefined && localMsOf(this.#clock) - this.#tailSinceMs >= tailMs
  }

  /** The runs of jobs in progress, with their names. */
  get runs(): ReadonlyMap<Promise<unknown>, string> {
    return this.#runs
  }

  /** Stops new job runs already, before `give` waits for the running ones. Returns the local time of the first call. */
  begin(): number {
    if (this.#sinceMs === undefined)
      after(this.#clock, expiringMs, this.#drained, () => this.expired.abort(undefined))
    return (this.#sinceMs ??= localMsOf(this.#clock))
  }

  /** Runs a call, and counts it as in progress. `run` must span its first write to its last. */
  async during<T>(run: () => Promise<T>): Promise<T> {
    const late = this.#over === undefined ? 0 : 1
    const isEarlier = this.#earlierCount === undefined
    this.#runningCount += 1
    this.#lateCount += late
    try {
      return await run()
    } finally {
      this.#runningCount -= 1
      this.#lateCount -= late
      if (isEarlier && this.#earlierCount !== undefined) this.#earlierCount -= 1
      this.#changeCount += 1
      if (this.hasBegun && this.#runningCount === 0) this.#wakeup.wake()
    }
  }

  /** Like `during`, for a handle. `earlierEnded` waits for it only until `expired` aborts. */
  duringHandle<T>(held: Promise<T>): Promise<T> {
    const isEarlier = this.#earlierCount === undefined
    this.#handleCount += 1
    if (isEarlier) this.#earlierHandleCount += 1
    return this.during(() => held).finally(() => {
      this.#handleCount -= 1
      if (isEarlier) this.#earlierHandleCount -= 1
    })
  }

  /** Like `during`, for a handle with `ttlMs`. It counts only until `expired` aborts. */
  duringExpiring<T>(held: Promise<T>): Promise<T> {
    this.during(() => orAborted(held, this.expired)).catch(() => undefined)
    return held
  }

  /** Like `during`, for the run of a job. */
  async duringRun<T>(name: string, run: () => Promise<T>): Promise<T> {
    const running = this.during(run)
    this.#runs.set(running, name)
    try {
      return await running
    } finally {
      this.#runs.delete(running)
    }
  }

  /**
   * Notes that a call of `during` is blocked on another owner, until the returned function is called. A call with its
   * own `timeoutMs` has said how long it wants to wait, so it counts as running.
   */
  beginWait(timeoutMs = Infinity): () => void {
    if (timeoutMs !== Infinity) return () => undefined
    this.#waitingCount += 1
    this.#changeCount += 1
    return () => (this.#waitingCount -= 1)
  }

  /**
   * Starts the grace period, unless it has started. Resolves when no call is running or all are blocked, when
   * `cannotFinish` returns true, or at the local time `untilMs`.
   */
  give(untilMs: number, cannotFinish: () => boolean): Promise<void> {
    this.begin()
    this.#over ??= this.#wait(untilMs, cannotFinish)
    return this.#over
  }

  /**
   * Resolves when the calls that are running now have ended, when all calls are blocked, or when `isOver` returns true.
   * Unlike `give`, it neither waits for later calls nor leads to their refusal, and it waits for handles only some seconds.
   */
  async earlierEnded(isOver: () => boolean): Promise<void> {
    this.#earlierCount ??= this.#runningCount
    let blockedPollCount = 0
    while (blockedPollCount < pollMs / finePollMs && !isOver()) {
      const waitsForHandles = !this.expired.aborted
      if (this.#earlierCount <= (waitsForHandles ? 0 : this.#earlierHandleCount)) return
      const changeCount = this.#changeCount
      await this.#clock.sleep(finePollMs)
      const isBlocked = this.#isBlockedSince(changeCount, waitsForHandles ? 0 : this.#handleCount)
      blockedPollCount = isBlocked ? blockedPollCount + 1 : 0
    }
  }

  /** Returns true if all calls have been blocked since then, except `ignoredCount` of them. */
  #isBlockedSince(changeCount: number, ignoredCount = 0): boolean {
    const isBlocked = this.#waitingCount + ignoredCount === this.#runningCount
    return isBlocked && this.#changeCount === changeCount
  }

  async #wait(untilMs: number, cannotFinish: () => boolean): Promise<void> {
    const clock = this.#clock
    const period = link()
    period.onRelease(this.#wakeup.wake)
    // A timer ends it, because the monotonic time does not follow the fake timers of every test runner.
    after(clock, Math.max(0, untilMs - localMsOf(clock)), period, () => period.abort(undefined))
    try {
      while (this.#runningCount > 0 && !period.aborted && !cannotFinish()) {
        if (this.#lateCount === this.#runningCount) this.#tailSinceMs ??= localMsOf(clock)
        const changeCount = this.#changeCount
        await this.#wakeup.wait(clock.now() + pollMs)
        if (this.#isBlockedSince(changeCount)) return
      }
    } finally {
      period.release()
    }
  }
}
