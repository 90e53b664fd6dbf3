/**
 * One member's part in the stored schedules of a function, in one session. A partitioner gives it buckets, and it watches each
 * of them. For a plan it keeps only the path and when it is due, in one heap with one timer.
 *
 * Invariant: each plan of its buckets is stale, in the heap, running, or has no more times. A change of a plan and the end
 * of its run make it stale, and a stale plan is read again. The heap is only a hint: plan-runs.ts reads before it runs.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { Partitioner } from '../../partitions/partitioner.ts'
import { follow, whenAborted } from '../../support/abort-signals.ts'
import { isEnding } from '../../support/error-codes.ts'
import { confirmEnding, ensureZnode, retry } from '../../support/retry.ts'
import type { Supervisor } from '../../support/supervisor.ts'
import { Wakeup } from '../../support/wakeup.ts'
import { clockErrorOf } from '../runs/perform-run.ts'
import { Attendance } from './attendance.ts'
import { DueHeap } from './due-heap.ts'
import { PlanRuns, type PlansDefinition, type RunningPlans } from './plan-runs.ts'
import { planStep } from './plan-step.ts'
import { bucketCount, bucketPath, childrenOf } from './plan-znodes.ts'

/** The number of plans that are read together, and of runs that begin in one turn of the event loop. */
const readCount = 64
const startCount = 16
/** After computing scheduled times for this long, other work of the process gets a turn. */
const sliceMs = 10
/** The longest sleep: somebody can set the clock, and the monitor has no timer. */
const maxSleepMs = 10_000
/** The time after which a plan is tried again that could not be read or written. */
const refusedMs = 5_000
/** The time between two comparisons of the clock with that of the ensemble's leader. */
const clockCheckMs = 300_000

export class PlanMember {
  readonly #session: Session
  readonly #plans: PlansDefinition
  readonly #signal: AbortSignal
  readonly #runs: PlanRuns
  readonly #wakeup: Wakeup
  /** The paths of the plans in each bucket of this member. */
  readonly #buckets = new Map<string, Set<string>>()
  readonly #stale = new Set<string>()
  readonly #heap = new DueHeap()
  readonly #running: RunningPlans['byPath']
  readonly #attendance: Attendance
  #clockCheckedMs = -Infinity

  /** `signal` must abort when the session ends. */
  constructor(
    session: Session,
    plans: PlansDefinition,
    supervisor: Supervisor,
    signal: AbortSignal,
  ) {
    this.#session = session
    this.#plans = plans
    this.#signal = signal
    this.#runs = new PlanRuns(session, plans, supervisor, signal)
    this.#running = plans.running.byPath
    this.#attendance = new Attendance(
      session,
      plans.path,
      plans.runner.clock,
      plans.rules.maxLateMs,
    )
    plans.running.onEnded = (path, failure) => this.#onEnded(path, failure)
    this.#wakeup = new Wakeup(plans.runner.clock)
  }

  /** Takes part until the signal aborts, or rejects with what prevents that. Settles after all runs have ended, or the session has. */
  async run(): Promise<void> {
    const { path, runner, grace, monitor } = this.#plans
    const { clock, entropy } = runner
    await this.#checkClock()
    const partitioner = new Partitioner(this.#session, childPath(path, 'buckets'), {
      count: bucketCount,
      clock,
      entropy,
      onError: (error, bucket) => monitor.onRefused(bucketPath(path, bucket), error),
    })
    const leaving = follow(this.#signal)
    leaving.onAbort(this.#wakeup.wake)
    const sharing = partitioner.run(
      ({ partition, signal }) => this.#followBucket(bucketPath(path, partition), signal),
      leaving.signal,
    )
    sharing.catch((error: unknown) => leaving.abort(error))
    try {
      // During the grace time the other members get the buckets.
      while (!leaving.aborted && !grace.hasBegun) await this.#step()
    } finally {
      const sessionEnd = follow(this.#session.alive)
      leaving.abort(new CoordinationError('ABORTED', `this member leaves the plans at ${path}`))
      // One long run must not keep the other plans from the next session.
      const runs = Promise.race([Promise.all(this.#running.values()), whenAborted(sessionEnd)])
      await Promise.allSettled([sharing, runs])
      sessionEnd.abort(undefined)
      monitor.flush()
    }
    await sharing
    await whenAborted(this.#signal)
  }

  async #step(): Promise<void> {
    const { runner, concurrency, monitor } = this.#plans
    const { clock } = runner
    await this.#checkClock()
    await this.#attendance.update(this.#signal)
    this.#startDue()
    await this.#readStale()
    const { first } = this.#heap
    const isFull = this.#running.size >= concurrency
    this.#attendance.onWaiting(first?.dueMs ?? Infinity)
    monitor.check(isFull ? first : undefined)
    const dueMs = isFull ? Infinity : (first?.dueMs ?? Infinity)
    if (this.#stale.size === 0) await this.#wakeup.wait(Math.min(dueMs, clock.now() + maxSleepMs))
    // Reads of an embedded peer can resolve without a turn of the event loop.
    await clock.sleep(0)
  }

  #startDue(): void {
    const { runner, concurrency } = this.#plans
    const nowMs = runner.clock.now()
    for (let left = Math.min(startCount, concurrency - this.#running.size); left > 0; left -= 1) {
      const { first } = this.#heap
      if (first === undefined || first.dueMs > nowMs) return
      this.#heap.delete(first.path)
      this.#running.set(first.path, this.#perform(first.path))
    }
  }

  async #perform(path: string): Promise<void> {
    const failure = await this.#runs.perform(path, this.#attendance.sinceMs).then(
      () => undefined,
      (error: unknown) => (this.#session.alive.aborted ? undefined : { error }),
    )
    this.#running.delete(path)
    this.#plans.running.onEnded(path, failure)
  }

  #onEnded(path: string, failure: { readonly error: unknown } | undefined): void {
    if (failure !== undefined) this.#onRefused(path, failure.error)
    else if (this.#has(path)) this.#stale.add(path)
    else this.#forget(path)
    this.#wakeup.wake()
  }

  /** Reads some of the stale plans, and puts them into the heap. */
  async #readStale(): Promise<void> {
    const { rules, runner } = this.#plans
    const { clock } = runner
    const paths: string[] = []
    for (const path of this.#stale) {
      this.#stale.delete(path)
      if (paths.push(path) === readCount) break
    }
    const results = await Promise.allSettled(paths.map((path) => this.#runs.read(path)))
    let sliceEndMs = clock.now() + sliceMs
    for (const [at, result] of results.entries()) {
      const path = paths[at] ?? ''
      try {
        if (result.status === 'rejected') throw result.reason
        const { reading, record } = result.value ?? {}
        const step =
          reading &&
          record &&
          planStep(rules, reading, record, this.#attendance.sinceMs, clock.now())
        this.#expect(path, step?.dueMs ?? Infinity)
      } catch (error) {
        this.#onRefused(path, error)
      }
      if (clock.now() < sliceEndMs) continue
      await clock.sleep(0)
      sliceEndMs = clock.now() + sliceMs
    }
  }

  #expect(path: string, dueMs: number): void {
    if (dueMs === Infinity || this.#running.has(path) || !this.#has(path)) this.#heap.delete(path)
    else this.#heap.set(path, dueMs)
  }

  #onRefused(path: string, error: unknown): void {
    const { runner, monitor } = this.#plans
    if (!this.#signal.aborted && !isEnding(error)) monitor.onRefused(path, error)
    this.#expect(path, runner.clock.now() + refusedMs)
  }

  #has(path: string): boolean {
    return this.#buckets.get(parentOf(path))?.has(path) === true
  }

  #forget(path: string): void {
    this.#stale.delete(path)
    this.#heap.delete(path)
    this.#plans.monitor.forget(path)
  }

  /** Follows the plans of a bucket until the signal aborts. */
  async #followBucket(bucket: string, signal: AbortSignal): Promise<void> {
    const paths = new Set<string>()
    const onChanged = (path: string): void => {
      paths.add(path)
      this.#stale.add(path)
      this.#wakeup.wake()
    }
    const onDeleted = (path: string): void => {
      paths.delete(path)
      this.#forget(path)
    }
    const list = async (): Promise<void> => {
      const names = await childrenOf(this.#session, bucket, { signal })
      for (const path of paths) onDeleted(path)
      for (const name of names) onChanged(childPath(bucket, name))
    }
    this.#buckets.set(bucket, paths)
    // The watch comes first, so that no change is between the list and the watch.
    const changes = this.#session.watch(bucket, { depth: 'children', signal })
    try {
      await list()
      for await (const change of changes) {
        if (change.type === 'gap') await list()
        else if (change.path === bucket) continue
        else if (change.type === 'deleted') onDeleted(change.path)
        else onChanged(change.path)
      }
    } catch (error) {
      await confirmEnding(error, signal)
      throw error
    } finally {
      this.#buckets.delete(bucket)
      for (const path of paths) this.#forget(path)
      await changes.return()
    }
  }

  /** Rejects if the clock is wrong, so that this member gives up its buckets. One that is behind would never run them. */
  async #checkClock(): Promise<void> {
    const { path, runner } = this.#plans
    const beforeMs = runner.clock.now()
    if (Math.abs(beforeMs - this.#clockCheckedMs) < clockCheckMs) return
    const session = this.#session
    if (!(await session.exists(path))) await ensureZnode({ ...runner, session }, path)
    const { mtime: leaderMs } = await retry({ ...runner, session }, () => session.set(path, ''))
    // The leader has read its clock at some time between the two readings here.
    const aheadMs = Math.max(0, beforeMs - leaderMs) + Math.min(0, runner.clock.now() - leaderMs)
    const wrongClock = clockErrorOf(`the plans at ${path}`, path, aheadMs)
    if (wrongClock !== undefined) throw wrongClock
    this.#clockCheckedMs = beforeMs
  }
}
