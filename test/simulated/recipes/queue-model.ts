/**
 * What a queue may do, judged only by what its producers and workers see. The model learns of each add and each
 * attempt, and fails the run at the first event that the queue's promises rule out.
 */
import type { AddOptions, ListedJob, QueueJob, QueueRate } from 'conclave/recipes'
import type { Run } from './recipe.ts'

/** A start follows its claim by a moment, and a process knows the leader's time only roughly. */
const slackMs = 100

/** The limits of a run. */
export interface Rules {
  readonly maxRunning: number | undefined
  readonly rate: QueueRate | undefined
  /** Of each worker. */
  readonly concurrency: number
  readonly workerCount: number
  /** Of a job without its own `retry`. */
  readonly attempts: number
}

/** How a worker's function has ended. `stopped` is any end after its signal had aborted. */
export type Ending = 'returned' | 'threw' | 'fatal' | 'later' | 'stopped'

export interface Attempt {
  readonly job: QueueJob<JobData>
  readonly worker: object
  /** Aborts when the worker's session may be lost, and with it the record of this attempt's end. */
  readonly certain: AbortSignal
  ending?: Ending
}

/** The padding makes a batch worth compacting. */
export interface JobData {
  readonly serial: number
  readonly padding: string
}

/** One job. Its data has its `serial`. */
export interface ModelJob {
  readonly serial: number
  readonly options: AddOptions
  /** Jobs of one lane run in order: those of a key, and those that replace each other. */
  readonly lane: string | undefined
  /** The jobs of its lane that were stored, or were being added by the same call, when its add began. */
  readonly earlier: readonly ModelJob[]
  readonly dueMs: number
  readonly attempts: Attempt[]
  fate: 'adding' | 'stored' | 'unknown' | 'refused'
  id?: string
  /** Somebody has asked to remove or replace it. */
  mayBeGone?: true
  /** A removal frees its key and its place before its signal aborts. */
  mayBeRemoved?: true
  /** An operator has cut its delay short. */
  isHurried?: true
  /** A later job of its lane has started. */
  isOvertaken?: true
}

export class QueueModel {
  readonly jobs: ModelJob[] = []
  readonly #run: Run
  readonly #rules: Rules
  readonly #running = new Map<Attempt, ModelJob>()
  readonly #startsMs: number[] = []
  readonly #laneTokens = new Map<string, bigint>()
  readonly #beganMs: number
  #hasLostWorker = false

  constructor(run: Run, rules: Rules) {
    this.#run = run
    this.#rules = rules
    this.#beganMs = run.clock.now()
  }

  /** Returns the jobs of one call, which is about to begin. */
  onAdding(list: readonly AddOptions[]): ModelJob[] {
    const first = this.jobs.length
    return list.map((options) => {
      const lane = options.replace === true ? options.id : options.key
      const ofLane = lane === undefined ? [] : this.jobs.filter((one) => one.lane === lane)
      if (options.replace === true) for (const one of ofLane) one.mayBeGone = true
      const job: ModelJob = {
        serial: this.jobs.length,
        options,
        lane,
        earlier: ofLane.filter(({ fate, serial }) => fate === 'stored' || serial >= first),
        dueMs: this.#run.clock.now() + (options.delayMs ?? 0),
        attempts: [],
        fate: 'adding',
      }
      this.jobs.push(job)
      return job
    })
  }

  /** A worker's session may have ended, or its app is closing. From now on, a job can fail without having thrown. */
  onWorkerLost(): void {
    this.#hasLostWorker = true
  }

  onStarted(attempt: Attempt): void {
    const job = this.jobs[attempt.job.data.serial]!
    this.#require(job, job.fate !== 'refused', 'does not run if its add was refused')
    const isDue = job.isHurried === true || this.#run.clock.now() >= job.dueMs - slackMs
    this.#require(job, isDue, 'does not start before its delay is over')
    this.#checkRepetition(job, attempt)
    this.#checkLane(job, attempt)
    job.attempts.push(attempt)
    this.#running.set(attempt, job)
    this.#checkLimits(job, attempt)
  }

  onEnded(attempt: Attempt, ending: Ending): void {
    attempt.ending = attempt.job.signal.aborted ? 'stopped' : ending
    this.#running.delete(attempt)
  }

  /** Checks the end of each job, once the queue is idle. `failed` has the failed jobs by their serials. */
  checkEnds(failed: ReadonlyMap<number, ListedJob>): void {
    for (const job of this.jobs) {
      const record = failed.get(job.serial)
      const endings = job.attempts.map(({ ending }) => ending)
      if (job.fate === 'refused') {
        this.#require(job, record === undefined && endings.length === 0, 'is not stored if refused')
      } else if (record !== undefined) {
        const hasThrown = endings.filter((one) => one === 'threw').length >= this.#limitOf(job)
        const hasCause = hasThrown || endings.includes('fatal') || this.#hasLostWorker
        this.#require(job, hasCause, 'fails only for a cause')
        this.#require(job, record.error !== undefined, 'has an error if it has failed')
        this.#require(
          job,
          record.attempts <= this.#limitOf(job),
          'has no more attempts than its limit',
        )
      } else if (job.mayBeGone !== true && (job.fate === 'stored' || endings.length > 0)) {
        const isDone = endings.at(-1) === 'returned'
        this.#require(job, isDone, `is done or failed, but its attempts were [${endings.join()}]`)
      }
    }
  }

  #checkRepetition(job: ModelJob, { job: next }: Attempt): void {
    const limit = this.#limitOf(job)
    this.#require(job, next.attempt <= limit, `has at most ${limit} attempts`)
    const last = job.attempts.at(-1)
    if (last === undefined) return
    this.#require(job, !isLive(last), 'does not run twice at a time')
    this.#require(job, next.token > last.job.token, 'has a higher token in each attempt')
    this.#require(job, next.attempt >= last.job.attempt, 'counts its attempts upwards')
    if (last.ending === 'threw')
      this.#require(job, next.attempt > last.job.attempt, 'counts an attempt that has thrown')
    if (last.ending === 'returned' || last.ending === 'fatal')
      this.#require(job, last.certain.aborted, 'repeats after its end only if its session was lost')
    if (limit === 1) this.#require(job, last.ending === 'later', 'runs at most once')
  }

  #checkLane(job: ModelJob, attempt: Attempt): void {
    const { lane } = job
    if (lane === undefined || job.mayBeRemoved === true) return
    this.#require(job, job.isOvertaken !== true, `does not start after a later job of ${lane}`)
    for (const one of job.earlier) one.isOvertaken = true
    const isAlone = this.#live().every((one) => one.lane !== lane)
    this.#require(job, isAlone, `is the only running job of ${lane}`)
    const isHigher = attempt.job.token > (this.#laneTokens.get(lane) ?? 0n)
    this.#require(job, isHigher, `has a higher token than the earlier jobs of ${lane}`)
    this.#laneTokens.set(lane, attempt.job.token)
  }

  #checkLimits(job: ModelJob, { worker }: Attempt): void {
    const { maxRunning = Infinity, rate, concurrency, workerCount } = this.#rules
    const ownCount = [...this.#running.keys()].filter((one) => one.worker === worker).length
    this.#require(job, ownCount <= concurrency, `is among at most ${concurrency} of its worker`)
    this.#require(job, this.#live().length <= maxRunning, `is among at most ${maxRunning} in all`)
    if (rate === undefined) return
    const nowMs = this.#run.clock.now()
    this.#startsMs.push(nowMs)
    const windowCount = Math.floor((nowMs - this.#beganMs + slackMs) / rate.windowMs) + 1
    const isInRate = this.#startsMs.length <= windowCount * rate.limit
    // The limit counts claims. A fault can hold back the start of a claimed job, but of only one for each slot.
    const heldCount = workerCount * concurrency
    const recentCount = this.#startsMs.filter((ms) => ms > nowMs - rate.windowMs + slackMs).length
    this.#require(job, isInRate && recentCount <= rate.limit + heldCount, 'starts within the rate')
  }

  #live(): ModelJob[] {
    return [...this.#running]
      .filter(([attempt, job]) => isLive(attempt) && job.mayBeRemoved !== true)
      .map(([, job]) => job)
  }

  #limitOf({ options }: ModelJob): number {
    return options.retry?.attempts ?? this.#rules.attempts
  }

  #require({ serial, options }: ModelJob, condition: boolean, promise: string): void {
    if (!condition) this.#run.require(false, `job ${serial} ${JSON.stringify(options)} ${promise}`)
  }
}

function isLive({ job, ending }: Attempt): boolean {
  return ending === undefined && !job.signal.aborted
}
