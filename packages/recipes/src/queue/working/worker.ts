/**
 * The worker of one queue in one app. Its loop starts the claimed jobs, and asks the writer for a plan whenever there is
 * something to store or to claim. It outlasts sessions, so that it can report the end of a job in the next one.
 */
import { CoordinationError, type Session } from '@conclave/core'
import type { RecordedError } from '../../jobs/runs/run-record.ts'
import { link, orAborted } from '../../support/abort-signals.ts'
import { asNotice } from '../../support/application-callbacks.ts'
import type { Binding } from '../../support/calls/binding.ts'
import type { Grace } from '../../support/calls/grace.ts'
import { startTimer } from '../../support/clock.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import type { Problem } from '../../support/problem.ts'
import { Wakeup } from '../../support/wakeup.ts'
import type { WorkerRules } from '../arguments.ts'
import type { JobBatch } from '../format/job-batch.ts'
import { jobFailedError } from '../job-failed.ts'
import type { QueueState } from '../queue-state.ts'
import type { Batches } from '../reading/batches.ts'
import type { QueueJob } from '../types.ts'
import type { Draft } from '../writing/draft.ts'
import { isAboutSize } from '../writing/refusals.ts'
import type { Participant, Plan } from '../writing/writer.ts'
import { correctedUsage, waitMsOf } from './agenda.ts'
import { Claims, type Claim } from './claims.ts'
import { Compactor, type Submit } from './compactor.ts'
import { idOf, runJob, storedError, type RunContext } from './run-job.ts'
import { WorkerSession } from './worker-session.ts'
import { WorkerPlan, type PlanResult } from './worker-plan.ts'
import { DropReports, type JobRecord } from './upkeep.ts'

/** A job that was prefetched is returned if it has not started by then. */
const maxPrefetchMs = 100
const progressEveryMs = 1_000
/** The pause after the ensemble has refused a plan. */
const refusedMs = 1_000
/** While other workers have a share of `maxRunning`, one pauses for some commits after so many, so that they can give it back. */
const yielding = { afterCount: 16, forCount: 3 }
/** A job that waits for nothing ends within this many microtasks. */
const quietTickCount = 24

/** What a worker needs of its app. */
export interface WorkerDependencies {
  readonly state: QueueState
  readonly grace: Grace
  /** Resolves after the writer's next transaction, or its next look at the worker. */
  readonly requestWrite: () => Promise<unknown>
  readonly update: RunContext['update']
  readonly submit: Submit
}

export class QueueWorker implements Participant {
  readonly #dependencies: WorkerDependencies
  readonly #state: QueueState
  readonly #rules: WorkerRules
  readonly #fn: (job: QueueJob) => unknown
  readonly #id: string
  readonly #claims = new Claims()
  readonly #wakeup: Wakeup
  readonly #drops: DropReports
  readonly #compactor: Compactor
  #workerSession: WorkerSession | undefined
  #sessionCount = 0
  #context: RunContext | undefined
  #runnerCount = 0
  #isStopping = false
  #hasRequestedWrite = false
  /** Set while there are claims. It resolves when all their ends are stored. */
  #busy: { readonly ended: Promise<void>; readonly end: () => void } | undefined
  /** Counts the starts and ends of jobs. */
  #stepCount = 0
  #commitMs = 0
  #commitCount = 0
  /** Local times: before which no plan is requested, and before which no progress is stored. */
  #resumeMs = -Infinity
  #progressMs = -Infinity
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined
  #failure: unknown

  constructor(
    dependencies: WorkerDependencies,
    fn: (job: QueueJob) => unknown,
    rules: WorkerRules,
  ) {
    const { state } = dependencies
    this.#dependencies = dependencies
    this.#state = state
    this.#fn = fn
    this.#rules = rules
    this.#id = state.host.sessions.entropy.id().slice(0, 12)
    this.#wakeup = new Wakeup(state.host.sessions.clock)
    this.#drops = new DropReports(state.what)
    this.#compactor = new Compactor(state, dependencies.submit, this.#wakeup.wake)
  }

  /** The failure of the last job or plan, or else a disagreement about the options. */
  get problem(): Problem | undefined {
    const error = this.#failure ?? this.#state.disagreement
    return error === undefined ? undefined : { type: 'failing', error }
  }

  /** Returns true if the binding is that of one of this worker's jobs. */
  owns(binding: Binding | undefined): boolean {
    return binding !== undefined && [...this.#claims.held].some((one) => one.binding === binding)
  }

  /** Claims no further job. Resolves when the running ones have ended. */
  async windDown(): Promise<void> {
    this.#isStopping = true
    this.#wakeup.wake()
    await this.#busy?.ended
  }

  /** Runs the loop until `ended` has resolved, and all ends are stored. */
  async run(ended: Promise<void>): Promise<void> {
    const over = link()
    void ended.then(() => {
      over.abort(undefined)
      this.#wakeup.wake()
    })
    while (!over.aborted || this.#busy !== undefined || this.#hasRequestedWrite) {
      this.#step()
      await this.#wakeup.wait(Infinity)
    }
    this.#timer?.cancel()
    this.#drops.report(this.#state.clock.localMs)
  }

  /** Works in one session, until the signal aborts. */
  async workIn(session: Session, signal: AbortSignal, supervisor: Supervisor): Promise<void> {
    const name = `${this.#id}${(this.#sessionCount += 1)}`
    const workerSession = new WorkerSession(
      this.#state,
      { name, session, signal },
      this.#wakeup.wake,
    )
    this.#workerSession = workerSession
    this.#context ??= this.#contextWith(supervisor)
    try {
      await orAborted(workerSession.follow(), workerSession.over)
    } finally {
      // If the session has ended, the jobs that still run must not keep the next worker session waiting.
      await orAborted(this.#drain(), session.alive)
        .then(() => workerSession.leave())
        .catch(() => undefined)
      this.#workerSession = undefined
    }
  }

  async quiet(): Promise<void> {
    for (let tickCount = 0; tickCount < quietTickCount && this.#claims.held.size > 0;) {
      const stepCount = this.#stepCount
      await Promise.resolve()
      tickCount = stepCount === this.#stepCount ? tickCount + 1 : 0
    }
  }

  unknownBatches(): string[] {
    const { ended, progressed } = this.#claims
    const isUnknown = ({ place, zxid }: Claim): boolean =>
      (this.batch(place.batch)?.mzxid ?? -1) < zxid
    return [...ended, ...progressed].filter(isUnknown).map(({ place }) => place.batch)
  }

  batch(name: string): JobBatch | undefined {
    return this.#workerSession?.index?.batch(name)
  }

  onBatches(batches: Batches): void {
    for (const [name, batch] of batches) this.#workerSession?.index?.onSeen(name, batch)
    this.#wakeup.wake()
  }

  beginPlan(draft: Draft, session: Session): Plan {
    const [state, claims] = [this.#state, this.#claims]
    const { localMs } = state.clock
    const workerSession = this.#workerSession?.session === session ? this.#workerSession : undefined
    const storesProgress = claims.progressed.size > 0 && localMs >= this.#progressMs
    claims.pace(this.#commitMs)
    const context = {
      state,
      rules: this.#rules,
      claims,
      workerSession,
      mayClaim: this.#mayClaim(workerSession) && localMs >= this.#resumeMs,
      storesProgress,
      correctedUsage: () => correctedUsage(state, claims, this.#id, workerSession),
      onDone: (result: PlanResult) => {
        if (storesProgress) this.#progressMs = localMs + progressEveryMs
        this.#onPlanDone(result)
      },
    }
    return new WorkerPlan(context, draft, session)
  }

  onRefused(error: unknown): void {
    const { host, what, clock } = this.#state
    const claims = this.#claims
    if (codeOf(error) !== codeOf(this.#failure) && !host.sessions.closing.aborted)
      host.onError(error, what)
    this.#failure = error
    this.#resumeMs = clock.localMs + refusedMs
    if (isAboutSize(error)) claims.shed(storedError(error))
    // There will be no other session. The jobs are run again, as after a crash.
    if (host.sessions.closing.aborted) claims.ended = []
    this.#wakeup.wake()
  }

  #step(): void {
    const [state, claims] = [this.#state, this.#claims]
    const { localMs } = state.clock
    this.#review(localMs)
    if (claims.isEmpty) {
      this.#busy?.end()
      this.#busy = undefined
    }
    if (this.#drops.nextMs <= localMs) this.#drops.report(localMs)
    let waitMs = Infinity
    if (!this.#hasRequestedWrite) {
      const facts = {
        state,
        claims,
        rules: this.#rules,
        workerId: this.#id,
        workerSession: this.#workerSession,
      }
      const dueMs = waitMsOf(facts, this.#mayClaim(this.#workerSession), this.#progressMs)
      waitMs = Math.max(dueMs, this.#resumeMs - localMs)
      if (waitMs <= 0) void this.#requestWrite()
    }
    const redueMs = (claims.unstarted.first?.claimedMs ?? Infinity) + maxPrefetchMs
    const upkeepMs = Math.min(this.#compactor.step(this.#workerSession), this.#drops.nextMs)
    this.#wakeAt(Math.min(waitMs > 0 ? localMs + waitMs : Infinity, redueMs, upkeepMs))
  }

  /** Starts the claims that have a slot, returns those that should not wait, and aborts those that were removed. */
  #review(localMs: number): void {
    const { unstarted, held } = this.#claims
    for (const { job, place } of held.size > 0
      ? (this.#workerSession?.index?.discarded() ?? [])
      : []) {
      for (const claim of held) {
        if (claim.place.batch !== place.batch || claim.place.at !== place.at) continue
        if (claim.signal === undefined) claim.data = undefined
        else if (job.fate === 'removed')
          claim.signal.abort(new CoordinationError('NO_NODE', `job ${idOf(claim)} was removed`))
      }
    }
    while (unstarted.first !== undefined && this.#shouldRelease(unstarted.first, localMs))
      this.#claims.end(unstarted.shift() as Claim, { type: 'released' })
    while (this.#runnerCount < this.#rules.concurrency && unstarted.size > 0) void this.#runAll()
  }

  /** Runs claimed jobs one after the other, in one of the slots. */
  async #runAll(): Promise<void> {
    const [{ clock }, claims] = [this.#state, this.#claims]
    this.#runnerCount += 1
    let { localMs } = clock
    for (let claim; (claim = claims.unstarted.shift());) {
      this.#stepCount += 1
      if (this.#shouldRelease(claim, localMs)) claims.end(claim, { type: 'released' })
      else {
        const end = await runJob(claim, this.#context as RunContext)
        const startMs = localMs
        localMs = clock.localMs
        claim.ranMs = localMs - startMs
        claims.end(claim, end)
        if (end.type === 'done') this.#failure = undefined
        else if (end.type === 'failed' && end.retryMs === undefined)
          this.#onFailed(claim, end.error, end.isInterrupted === true)
      }
      if (!this.#hasRequestedWrite) this.#wakeup.wake()
    }
    this.#runnerCount -= 1
  }

  /** Returns true if a claim that has not started should be returned. */
  #shouldRelease(
    { workerSession, data, isPrefetched, claimedMs }: Claim,
    localMs: number,
  ): boolean {
    if (data === undefined || !this.#mayStart(workerSession)) return true
    return isPrefetched && localMs - claimedMs >= maxPrefetchMs
  }

  /** Leaves out whether the session is certain, which takes a look at the clock. `runJob` has to check that anyway. */
  #mayStart(workerSession: WorkerSession): boolean {
    if (this.#isStopping || this.#dependencies.grace.hasBegun) return false
    return !workerSession.over.aborted && !this.#state.settings.value.isPaused
  }

  #mayClaim(workerSession: WorkerSession | undefined): boolean {
    return workerSession !== undefined && this.#mayStart(workerSession) && workerSession.isCertain
  }

  async #requestWrite(): Promise<void> {
    this.#hasRequestedWrite = true
    await this.#dependencies.requestWrite().catch((error: unknown) => this.onRefused(error))
    this.#hasRequestedWrite = false
    this.#wakeup.wake()
  }

  #onPlanDone({ claims, failed, dropped, commitMs }: PlanResult): void {
    const { clock } = this.#state
    if (commitMs !== undefined) this.#onCommit(commitMs)
    for (const claim of claims) this.#claims.add(claim)
    if (claims.length > 0) this.#beginBusy()
    // They are returned, and would be claimed again at once.
    if (claims.some(({ data }) => data === undefined)) this.#resumeMs = clock.localMs + refusedMs
    for (const one of failed) this.#onFailed(one, one.job.error, true)
    this.#drops.add(dropped)
    this.#wakeup.wake()
  }

  #onCommit(commitMs: number): void {
    const { usage, clock } = this.#state
    this.#commitMs = commitMs
    if ((this.#commitCount += 1) % yielding.afterCount !== 0) return
    if (Object.keys(usage.value.running).some((name) => !name.startsWith(this.#id)))
      this.#resumeMs = Math.max(
        this.#resumeMs,
        clock.localMs + Math.min(yielding.forCount * Math.max(commitMs, 1), maxPrefetchMs),
      )
  }

  /** Notes a final failure. `isUnreported` if no function has thrown its cause. */
  #onFailed(job: JobRecord, cause: RecordedError | undefined, isUnreported: boolean): void {
    const { host, what } = this.#state
    this.#failure = asNotice(jobFailedError(idOf(job), what, cause))
    if (isUnreported) host.onError(this.#failure, `job ${idOf(job)} of ${what}`)
  }

  /** Lets the grace period of a shutdown wait until the last end is stored. */
  #beginBusy(): void {
    if (this.#busy !== undefined) return
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    this.#busy = { ended, end }
    void this.#dependencies.grace.duringRun(this.#state.what, () => ended)
  }

  /** Resolves when nothing is claimed, and no transaction that could claim something is in flight. */
  async #drain(): Promise<void> {
    do {
      await this.#busy?.ended
      await this.#dependencies.requestWrite()
    } while (this.#busy !== undefined)
  }

  /** A timer that is too early stays, because it only causes a step that finds nothing to do. */
  #wakeAt(atMs: number): void {
    if (atMs >= (this.#timer?.atMs ?? Infinity)) return
    this.#timer?.cancel()
    const waitMs = Math.max(1, Math.ceil(atMs - this.#state.clock.localMs))
    const cancel = startTimer(this.#state.host.sessions.clock, waitMs, () => {
      this.#timer = undefined
      this.#wakeup.wake()
    })
    this.#timer = { atMs, cancel }
  }

  #contextWith(supervisor: Supervisor): RunContext {
    return {
      state: this.#state,
      rules: this.#rules,
      fn: this.#fn,
      supervisor,
      update: this.#dependencies.update,
      onProgress: (claim) => {
        if (this.#claims.progressed.size === 0) this.#wakeup.wake()
        this.#claims.progressed.add(claim)
      },
    }
  }
}
