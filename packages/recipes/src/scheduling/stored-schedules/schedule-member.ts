/**
 * The scheduler loop of one process for a set of stored schedules, within one session. Schedules are hashed into
 * buckets, which a partitioner spreads over the members. The loop starts the due schedules of its own buckets, and
 * schedules that other members offer. Only the claim in schedule-runs.ts decides who actually runs a schedule.
 *
 * Invariant: each schedule of its buckets is stale, queued, in progress here, watched while it runs elsewhere, or has
 * no more times. A change of a schedule and the end of its run make it stale, and a stale schedule is read again.
 *
 * A *member* is one such process. Its queue has *lanes* for first attempts, retries and offers: see schedule-queue.ts.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { Partitioner } from '../../partitions/partitioner.ts'
import { link, whenAborted } from '../../support/abort-signals.ts'
import { isEnding } from '../../support/error-codes.ts'
import { ensureZnode, retry } from '../../support/writes/retry.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { Wakeup } from '../../support/wakeup.ts'
import { clockErrorOf } from '../runs/perform-run.ts'
import { Availability } from './availability.ts'
import { OfferBoard } from './offer-board.ts'
import { delayOf, ownLanes, ScheduleQueue, type Lane } from './schedule-queue.ts'
import { ScheduleRuns, type SchedulesDefinition } from './schedule-runs.ts'
import { ScheduleSharing } from './schedule-sharing.ts'
import { scheduleStep, type ScheduleStep } from './schedule-step.ts'
import { ScheduleWatches } from './schedule-watches.ts'
import { isRunOf } from './schedule-worker.ts'
import { bucketCount, bucketPath, type ScheduleState } from './schedule-znodes.ts'

/** The number of stale schedules that are read in one batch. */
const readCount = 64
/** The maximum number of runs that start in one turn of the event loop. */
const startCount = 16
/** Yield to the event loop after computing scheduled times for this long. */
const sliceMs = 10
/** The longest sleep. The loop must notice clock adjustments, and drive the monitor, which has no timer. */
const maxSleepMs = 10_000
/** The retry delay for a schedule that could not be read or written. */
const retryDelayMs = 5_000
/** The time between two comparisons of the clock with that of the ensemble's leader. */
const clockCheckMs = 300_000
/** The maximum random delay for an offer, so that members claim offers in different orders. */
const jitterMs = 50

export class ScheduleMember {
  readonly #session: Session
  readonly #schedules: SchedulesDefinition
  readonly #signal: AbortSignal
  readonly #runs: ScheduleRuns
  readonly #wakeup: Wakeup
  /** The paths of the schedules that must be read again. */
  readonly #stale = new Set<string>()
  readonly #queue = new ScheduleQueue()
  readonly #watches: ScheduleWatches
  readonly #board: OfferBoard
  readonly #sharing: ScheduleSharing
  /** Knows when the last downtime ended, so that a schedule is not skipped as late just because it had to queue. */
  readonly #availability: Availability
  #hasLeft = false
  #lastStartMs = -Infinity
  #clockCheckedMs = -Infinity

  /** `signal` must abort when the session ends. */
  constructor(
    session: Session,
    schedules: SchedulesDefinition,
    supervisor: Supervisor,
    signal: AbortSignal,
  ) {
    this.#session = session
    this.#schedules = schedules
    this.#signal = signal
    this.#runs = new ScheduleRuns(session, schedules, supervisor, signal)
    const { path, runner, rules, worker } = schedules
    this.#availability = new Availability(session, path, runner.clock, rules.maxLateMs)
    this.#wakeup = new Wakeup(runner.clock)
    const onChanged = (schedule: string): void => this.#onChanged(schedule)
    this.#watches = new ScheduleWatches(session, {
      onChanged,
      onRefused: (schedule, error) => this.#onRefused(schedule, error),
    })
    this.#board = new OfferBoard({ ...runner, session }, path, worker.id, {
      onOffer: onChanged,
      onChange: () => {
        this.#sharing.onBoardChanged()
        this.#wakeup.wake()
      },
    })
    this.#sharing = new ScheduleSharing({
      worker,
      rules,
      queue: this.#queue,
      board: this.#board,
      watches: this.#watches,
      onWithdrawn: onChanged,
    })
    worker.listener = {
      onSlotFree: () => this.#startDue(),
      onEnded: (schedule, failure) =>
        failure ? this.#onRefused(schedule, failure.error) : onChanged(schedule),
    }
  }

  /**
   * Runs the loop until the signal aborts, or rejects on a fatal error. Settles once all runs, or the session, have
   * ended.
   */
  async run(): Promise<void> {
    const { path, runner, grace, monitor, worker } = this.#schedules
    const { clock, entropy } = runner
    await this.#checkClock()
    const partitioner = new Partitioner(this.#session, childPath(path, 'buckets'), {
      count: bucketCount,
      clock,
      entropy,
      onError: (error, bucket) => monitor.onRefused(bucketPath(path, bucket), error),
    })
    const leaving = link(this.#signal)
    leaving.onAbort(this.#wakeup.wake)
    const buckets = partitioner.run(
      ({ partition, signal }) => this.#watches.followBucket(bucketPath(path, partition), signal),
      leaving.signal,
    )
    const offers = this.#board.follow(leaving.signal)
    const following = Promise.all([buckets, offers])
    following.catch((error: unknown) => leaving.abort(error))
    try {
      // Leave when the shutdown's grace period starts, so that other members take over the buckets.
      while (!leaving.aborted && !grace.hasBegun) await this.#iterate()
    } finally {
      this.#hasLeft = true
      const sessionEnd = link(this.#session.alive)
      leaving.abort(new CoordinationError('ABORTED', `this member leaves the schedules at ${path}`))
      // Stop waiting when the session ends: one long run must not block the other schedules in the next session.
      const runs = Promise.race([Promise.all(worker.inProgress.values()), whenAborted(sessionEnd)])
      await Promise.allSettled([buckets, offers, this.#board.leave(), runs])
      sessionEnd.abort(undefined)
      monitor.flush()
    }
    await following
    await whenAborted(this.#signal)
  }

  /** Runs one iteration: starts due schedules, reads stale ones, publishes offers, and sleeps until more is due. */
  async #iterate(): Promise<void> {
    const { runner, concurrency, monitor, worker } = this.#schedules
    const { clock } = runner
    await this.#checkClock()
    await this.#availability.update(this.#signal)
    this.#startDue()
    await this.#readSome()
    const nowMs = clock.now()
    const isFull = worker.slots.size >= concurrency
    const served = this.#sharing.servedLanes(nowMs)
    const blocked = ownLanes.filter((lane) => isFull || !served.includes(lane))
    this.#availability.onWaiting(this.#queue.next(ownLanes, nowMs)?.startMs ?? Infinity)
    monitor.check(this.#queue.oldest(blocked, 1, nowMs)[0], isFull)
    const offerMs = this.#sharing.update(isFull ? this.#lastStartMs : undefined, nowMs)
    const startMs = isFull ? Infinity : (this.#queue.next(served, nowMs)?.startMs ?? Infinity)
    if (this.#stale.size === 0)
      await this.#wakeup.wait(Math.min(startMs, offerMs, nowMs + maxSleepMs))
    // Reads of an embedded peer can resolve without a turn of the event loop.
    await clock.sleep(0)
  }

  get #mayStart(): boolean {
    const isLeaving = this.#hasLeft || this.#signal.aborted || this.#schedules.grace.hasBegun
    return !isLeaving && this.#availability.isCurrent
  }

  #startDue(): void {
    const { runner, concurrency, worker } = this.#schedules
    if (!this.#mayStart) return
    const nowMs = runner.clock.now()
    for (let left = Math.min(startCount, concurrency - worker.slots.size); left > 0; left -= 1) {
      const head = this.#queue.next(this.#sharing.servedLanes(nowMs), nowMs)
      if (head === undefined || head.startMs > nowMs) return
      const { path, lane } = head
      if (lane !== 'first') worker.breaker.onTrial(path, nowMs)
      this.#lastStartMs = nowMs
      worker.slots.add(path)
      this.#markInProgress(path, this.#claim(path, this.#queue.take(path)))
    }
  }

  /** Runs the schedule if it is still due for this member. Otherwise does nothing: the schedule is read again afterwards. */
  async #claim(path: string, prefetched: ScheduleState | undefined): Promise<void> {
    const state = prefetched ?? (await this.#runs.read(path))
    if (state === undefined || !this.#mayStart) return
    const step = this.#stepOf(state)
    if (step.type !== 'run') return
    // A retry of a run that has failed here is first left to other members.
    const delayMs = delayOf(this.#sharing.laneOf(state, step))
    if (delayMs > 0 && this.#schedules.runner.clock.now() < step.dueMs + delayMs) return
    await this.#runs.perform(path, state, step)
  }

  /** Marks the schedule as in progress until `step` settles, which can be in a later session. */
  #markInProgress(path: string, step: Promise<void>): void {
    const { worker } = this.#schedules
    const end = (failure?: { readonly error: unknown }): void => {
      worker.inProgress.delete(path)
      worker.slots.delete(path)
      worker.breaker.onEnded(path)
      worker.listener?.onEnded(path, this.#session.alive.aborted ? undefined : failure)
    }
    worker.inProgress.set(
      path,
      step.then(
        () => end(),
        (error: unknown) => end({ error }),
      ),
    )
  }

  /** Reads the schedules that start next and some of the stale ones, and queues them. */
  async #readSome(): Promise<void> {
    const { clock } = this.#schedules.runner
    const paths = this.#queue.toPrefetch(clock.now())
    const nextCount = paths.length
    for (const path of paths) this.#stale.delete(path)
    for (const path of this.#stale) {
      this.#stale.delete(path)
      if (paths.push(path) === nextCount + readCount) break
    }
    const results = await Promise.allSettled(paths.map((path) => this.#runs.read(path)))
    let sliceEndMs = clock.now() + sliceMs
    for (const [at, result] of results.entries()) {
      const path = paths[at] ?? ''
      try {
        if (result.status === 'rejected') throw result.reason
        this.#onRead(path, result.value, at < nextCount)
      } catch (error) {
        this.#onRefused(path, error)
      }
      if (clock.now() < sliceEndMs) continue
      await clock.sleep(0)
      sliceEndMs = clock.now() + sliceMs
    }
  }

  /** Queues a schedule that was just read, in the right lane (see schedule-queue.ts). `isNext`: it is about to start. */
  #onRead(path: string, state: ScheduleState | undefined, isNext: boolean): void {
    const { runner, worker } = this.#schedules
    if (state === undefined || worker.inProgress.has(path)) return void this.#queue.take(path)
    const step = this.#stepOf(state)
    const lane = this.#sharing.laneOf(state, step)
    // Only the owner records and reports a skipped or interrupted run, so that it is reported once. That needs no
    // concurrency slot.
    const isLoss = step.type === 'skip' || step.type === 'report'
    if (!this.#watches.owns(path)) {
      const delayMs = delayOf(lane) + runner.entropy.fraction() * jitterMs
      const foreignLane = this.#sharing.foreignLaneOf(state, step)
      return this.#enqueue(path, foreignLane, isLoss ? Infinity : step.dueMs + delayMs)
    }
    this.#updateRecordWatch(path, state)
    if (isLoss && this.#mayStart) this.#markInProgress(path, this.#runs.perform(path, state, step))
    this.#enqueue(path, lane, step.dueMs)
    if (step.type === 'run' && !this.#stale.has(path))
      this.#queue.prefetched.keep(path, state, isNext)
  }

  /** Watches the record of an owned schedule for as long as another process may write it. */
  #updateRecordWatch(path: string, { record }: ScheduleState): void {
    const { monitor, worker } = this.#schedules
    if (this.#watches.isWatchingRecord(path) && !isRunOf(worker.id, record)) {
      monitor.onEndedElsewhere(path, record)
    }
    if (record.state === 'running') this.#watches.watchRecord(path)
    else if (!this.#sharing.isOffered(path)) this.#watches.unwatchRecord(path)
  }

  #stepOf(state: ScheduleState): ScheduleStep {
    const { rules, runner } = this.#schedules
    return scheduleStep(rules, state, this.#availability.sinceMs, runner.clock.now())
  }

  #enqueue(path: string, lane: Lane, dueMs: number): void {
    const isWaiting = this.#isOwnedOrOffered(path) && !this.#schedules.worker.inProgress.has(path)
    if (isWaiting && dueMs !== Infinity) this.#queue.set(path, lane, dueMs)
    else this.#queue.take(path)
  }

  #isOwnedOrOffered(path: string): boolean {
    return this.#watches.owns(path) || this.#board.has(path)
  }

  #onChanged(path: string): void {
    if (this.#watches.owns(path)) this.#queue.prefetched.take(path)
    else {
      this.#queue.take(path)
      this.#schedules.monitor.forget(path)
    }
    if (this.#isOwnedOrOffered(path)) this.#stale.add(path)
    else this.#stale.delete(path)
    this.#wakeup.wake()
  }

  /** Reports that a schedule could not be read or written, and queues it for a retry. */
  #onRefused(path: string, error: unknown): void {
    const { runner, monitor } = this.#schedules
    const isOwn = this.#watches.owns(path)
    if (!this.#signal.aborted && !isEnding(error)) monitor.onRefused(path, error)
    if (!isOwn) monitor.forget(path)
    this.#stale.delete(path)
    this.#enqueue(path, isOwn ? 'first' : 'foreign', runner.clock.now() + retryDelayMs)
    this.#wakeup.wake()
  }

  /**
   * Rejects if the local clock is far off, so that this member gives up its buckets. With a slow clock, it would never
   * run their schedules.
   */
  async #checkClock(): Promise<void> {
    const { path, runner } = this.#schedules
    const beforeMs = runner.clock.now()
    if (Math.abs(beforeMs - this.#clockCheckedMs) < clockCheckMs) return
    const session = this.#session
    if (!(await session.exists(path))) await ensureZnode({ ...runner, session }, path)
    const { mtime: leaderMs } = await retry({ ...runner, session }, () => session.set(path, ''))
    // The leader has read its clock at some time between the two readings here.
    const aheadMs = Math.max(0, beforeMs - leaderMs) + Math.min(0, runner.clock.now() - leaderMs)
    const wrongClock = clockErrorOf(`the schedules at ${path}`, path, aheadMs)
    if (wrongClock !== undefined) throw wrongClock
    this.#clockCheckedMs = beforeMs
  }
}
