/**
 * What a queue may do, judged only by what its producers and workers see. The model learns of each add and each
 * attempt, and fails the run at the first event that the queue's promises rule out.
 */
import type { AddOptions, ListedJob, QueueJob } from 'conclave/recipes'
import type { DisasterStep } from '../disasters.ts'
import type { Run } from '../recipe.ts'
import { GroupModel } from './group-model.ts'
import type { Habit, JobData, Rules } from './world.ts'

/** A process may take this long to notice that the leader's clock has jumped. */
const noticeJumpMs = 60_000
/** A fault can slow a worker down for this long after its end. */
const settleMs = 1_000
const sessionTimeoutMs = 20_000
/** Timestamps are rounded down to this. */
const tickMs = 1

/** How a worker's function has ended. `stopped` is any end after it has seen its signal abort. */
export type Ending = 'returned' | 'threw' | 'fatal' | 'later' | 'stopped'

/** A process, as the model sees it. */
export interface Worker {
  /** True from the beginning of its close, or from its death. */
  readonly isLeaving: boolean
  readonly isDead: boolean
  /** True while its event loop is blocked, so that it cannot learn of a lost session. */
  readonly isBlocked: boolean
}

export interface Attempt {
  readonly job: QueueJob<JobData>
  readonly worker: Worker
  /** Aborts when the worker's session may be lost, and with it the record of this attempt's end. */
  readonly certain: AbortSignal
  /** The true time. */
  readonly startMs: number
  ending?: Ending
  /** Its end is certainly stored, because the next attempt began while its worker was well. */
  isStored?: true
}

/** One job. Its data has its `serial`. */
export interface ModelJob {
  readonly serial: number
  readonly habit: Habit
  readonly options: Omit<AddOptions, 'tx'>
  /** Jobs of one lane run in order: those of a key, and those that replace each other. */
  readonly lane: string | undefined
  /** The jobs of its lane that were stored, or were being added by the same call, when its add began. */
  readonly earlier: readonly ModelJob[]
  readonly addedMs: number
  readonly attempts: Attempt[]
  fate: 'adding' | 'stored' | 'unknown' | 'refused'
  id: string | undefined
  /** The `step` of its last `update` that has resolved. */
  savedStep: number
  /** The jobs that its priority puts before it for certain. */
  urgent?: readonly ModelJob[]
  /** Somebody has asked to remove or replace it. */
  mayBeGone: boolean
  /** It is not certain to be in the dump that was restored. */
  mayBeLost?: boolean
  /** A `retry` or a restore may have set it back, so its earlier attempts say nothing of the next. */
  mayBeRewound?: true
  /** An operator has cut its delay short. */
  isHurried?: true
  /** A later job of its lane has started. */
  isOvertaken?: true
}

export class QueueModel {
  readonly jobs: ModelJob[] = []
  readonly groups: GroupModel
  restoreCount = 0
  readonly #run: Run
  readonly #rules: Rules
  readonly #running = new Map<Attempt, ModelJob>()
  readonly #laneTokens = new Map<string, bigint>()
  /** The ids of the calls of `remove` and `retry` that can still take effect. */
  readonly #operations = new Set<{ readonly id: string; readonly mark: (job: ModelJob) => void }>()
  /** When a worker may have been lost with its claims. */
  readonly #lossesMs: number[] = []
  #startsMs: number[] = []
  #jumpedMs = -Infinity
  #dumped = new Set<ModelJob>()

  constructor(run: Run, rules: Rules) {
    this.#run = run
    this.#rules = rules
    const mayBlock = rules.habits.some((one) => one === 'computing' || one === 'freezing')
    this.groups = new GroupModel({
      run,
      rules: rules.groups,
      hasSeveralWorkers: rules.workerCount > 1,
      wasLost: (sinceMs) => this.#lossCount(sinceMs) > 0,
      mayShareWithLost: (sinceMs) => this.#mayShareWithLost(sinceMs),
      hasStalled: (sinceMs) => mayBlock || run.calmMs() < run.elapsedMs() - sinceMs + settleMs,
    })
  }

  /** The jobs whose functions run now. */
  get running(): ModelJob[] {
    return [...this.#running].filter(([attempt]) => isLive(attempt)).map(([, job]) => job)
  }

  /** Returns the jobs of one call, which is about to begin. */
  onAdding(list: readonly (Omit<AddOptions, 'tx'> & { readonly habit: Habit })[]): ModelJob[] {
    const first = this.jobs.length
    return list.map(({ habit, ...options }) => {
      const lane = options.replace === true ? options.id : options.key
      const ofLane = lane === undefined ? [] : this.jobs.filter((one) => one.lane === lane)
      if (options.replace === true) for (const one of ofLane) one.mayBeGone = true
      const job: ModelJob = {
        serial: this.jobs.length,
        habit,
        options,
        lane,
        earlier: ofLane.filter(({ fate, serial }) => fate === 'stored' || serial >= first),
        addedMs: this.#run.elapsedMs(),
        attempts: [],
        fate: 'adding',
        id: options.id,
        savedStep: 0,
        mayBeGone: false,
      }
      for (const { id, mark } of this.#operations) if (id === job.id) mark(job)
      this.jobs.push(job)
      return job
    })
  }

  /** Notes a call that may hit any job with this id, until the returned function says that it was answered. */
  onOperating(call: 'remove' | 'retry', id: string): () => void {
    const mark = (job: ModelJob): void => {
      if (call === 'remove') job.mayBeGone = true
      else job.mayBeRewound = job.isHurried = true
    }
    for (const job of this.jobs) if (job.id === id) mark(job)
    const operation = { id, mark }
    this.#operations.add(operation)
    return () => this.#operations.delete(operation)
  }

  /** Notes a `retry` of a job that has a long delay left. */
  onHurrying(job: ModelJob): void {
    job.isHurried = true
    // A worker that has not noticed a jump may run the job meanwhile. If it fails, the call revives it.
    if (this.#run.elapsedMs() < this.#jumpedMs + noticeJumpMs) job.mayBeRewound = true
  }

  /** A worker may have lost its session, or has ended without a word. That can count as one crash of any job. */
  onWorkerLost(): void {
    this.#lossesMs.push(this.#run.elapsedMs())
  }

  onDisaster(step: DisasterStep): void {
    if (step === 'jump') this.#jumpedMs = this.#run.elapsedMs()
    if (step === 'dump') this.#dumped = new Set(this.jobs.filter(({ fate }) => fate === 'stored'))
    if (step !== 'restore') return
    this.restoreCount += 1
    this.#startsMs = []
    this.groups.onRestore()
    this.#laneTokens.clear()
    for (const job of this.jobs) {
      job.mayBeRewound = true
      job.mayBeLost = !this.#dumped.has(job)
    }
  }

  onStarted(attempt: Attempt): void {
    const job = this.jobs[attempt.job.data.serial]!
    this.#require(job, job.fate !== 'refused', 'does not run if its add was refused')
    const dueMs = job.addedMs + (job.options.delayMs ?? 0) - tickMs
    const isDue = attempt.startMs >= dueMs || job.isHurried === true || this.#jumpedMs > 0
    this.#require(job, isDue, 'does not start before its delay is over')
    const { id } = attempt.job
    this.#require(job, id === (job.id ??= id), `has the id ${job.id}, and not ${id}`)
    this.#checkAlone(job, attempt)
    if (job.mayBeRewound !== true) {
      this.#checkRepetition(job, attempt)
      this.#checkOrder(job, attempt)
    }
    job.attempts.push(attempt)
    this.#running.set(attempt, job)
    this.#checkLimits(job, attempt)
    const { startMs } = attempt
    const isTimed = startMs >= this.#jumpedMs + noticeJumpMs
    this.groups.onStarted(job, { group: attempt.job.group, startMs, isTimed }, this.running)
  }

  onEnded(attempt: Attempt, ending: Ending): void {
    attempt.ending = ending
    this.#running.delete(attempt)
  }

  /** Checks the end of each job, once the queue is idle. `failed` has the failed jobs by their serials. */
  checkEnds(failed: ReadonlyMap<number, ListedJob>): void {
    for (const job of this.jobs) {
      const record = failed.get(job.serial)
      const endings = job.attempts.map(({ ending }) => ending ?? 'died')
      const story = `but its attempts were [${endings.join()}]`
      if (job.fate === 'refused') {
        this.#require(job, record === undefined && endings.length === 0, 'is not stored if refused')
      } else if (record !== undefined) {
        const { attempts } = this.#budgetsOf(job)
        this.#require(job, this.#mayFail(job), `fails only for a cause, ${story}`)
        this.#require(job, record.error !== undefined, 'has an error if it has failed')
        this.#require(job, record.attempts <= attempts, `has at most ${attempts} attempts`)
      } else if (!mayBeMissing(job) && (job.fate === 'stored' || endings.length > 0)) {
        const isDone = (job.mayBeRewound ? endings : endings.slice(-1)).includes('returned')
        this.#require(job, isDone, `is done or failed, ${story}`)
      }
    }
  }

  #checkAlone(job: ModelJob, { worker }: Attempt): void {
    const { running } = this
    this.#require(job, !running.includes(job), 'does not run twice at a time')
    const isAlone = job.lane === undefined || running.every(({ lane }) => lane !== job.lane)
    this.#require(job, isAlone, `is the only running job of ${job.lane}`)
    const hasTwin = running.some(({ id }) => id === job.id)
    this.#require(job, !hasTwin, 'is the only running job with its id')
    const isRunningHere = job.attempts.some((one) => one.worker === worker && !one.ending)
    this.#require(job, !isRunningHere, 'does not start in a process that still runs it')
  }

  #checkRepetition(job: ModelJob, { job: next }: Attempt): void {
    const { attempts, crashes } = this.#budgetsOf(job)
    this.#require(job, next.attempt <= attempts, `has at most ${attempts} attempts`)
    this.#require(job, next.attempt <= throwCountOf(job) + 1, 'loses an attempt only by a throw')
    this.#require(job, next.data.step >= job.savedStep, 'gets the data of its last update')
    const last = job.attempts.at(-1)
    if (last === undefined) return
    this.#require(job, next.token > last.job.token, 'has a higher token in each attempt')
    this.#require(job, next.attempt >= last.job.attempt, 'counts its attempts upwards')
    if (attempts === 1 && crashes === 1)
      this.#require(job, last.ending === 'later', 'runs at most once')
    if (last.certain.aborted || last.worker.isLeaving || last.worker.isBlocked) return
    last.isStored = true
    if (last.ending === 'threw')
      this.#require(job, next.attempt > last.job.attempt, 'counts an attempt that has thrown')
    const isOver = last.ending === 'returned' || last.ending === 'fatal'
    this.#require(job, !isOver, 'repeats after its end only if its worker was lost')
  }

  #checkOrder(job: ModelJob, attempt: Attempt): void {
    const { lane, urgent = [] } = job
    const passed = urgent.find((one) => one.attempts.length === 0 && !one.mayBeGone)
    const isInOrder = passed === undefined || this.#mayShareWithLost(job.addedMs)
    this.#require(job, isInOrder, `does not start before the more urgent job ${passed?.serial}`)
    if (lane === undefined) return
    this.#require(job, job.isOvertaken !== true, `does not start after a later job of ${lane}`)
    for (const one of job.earlier) one.isOvertaken = true
    const isHigher = attempt.job.token > (this.#laneTokens.get(lane) ?? 0n)
    this.#require(job, isHigher, `has a higher token than the earlier jobs of ${lane}`)
    this.#laneTokens.set(lane, attempt.job.token)
  }

  #checkLimits(job: ModelJob, { worker, startMs }: Attempt): void {
    const { maxRunning = Infinity, rate, concurrency } = this.#rules
    const ownCount = [...this.#running.keys()].filter((one) => one.worker === worker).length
    this.#require(job, ownCount <= concurrency, `is among at most ${concurrency} of its worker`)
    this.#require(job, this.running.length <= maxRunning, `is among at most ${maxRunning} in all`)
    if (rate === undefined || startMs < this.#jumpedMs + noticeJumpMs) return
    // A start after a block is known before its time, so the starts do not arrive in order.
    const starts = (this.#startsMs = [...this.#startsMs, startMs].sort((a, b) => a - b))
    const isInRate = starts.every(
      (ms, at) => (starts[at + rate.limit] ?? Infinity) - ms >= rate.windowMs,
    )
    this.#require(job, isInRate, `is among at most ${rate.limit} starts in ${rate.windowMs} ms`)
  }

  #mayFail(job: ModelJob): boolean {
    const { attempts, crashes } = this.#budgetsOf(job)
    if (throwCountOf(job) >= attempts || job.attempts.some(({ ending }) => ending === 'fatal'))
      return true
    const suspects = job.mayBeRewound ? job.attempts : job.attempts.slice(-1)
    // A deploy fails a job that runs at most once.
    if (attempts === 1 && crashes === 1 && suspects.some(({ worker }) => worker.isLeaving))
      return true
    if (job.mayBeRewound) return this.#lossCount(job.addedMs) >= crashes
    // Only crashes in a row count, and they had not failed the job when it last started.
    const wellMs = job.attempts.findLast(
      ({ isStored, ending }) => isStored && (ending === 'threw' || ending === 'later'),
    )?.startMs
    const lastMs = job.attempts.at(-1)?.startMs ?? job.addedMs
    return this.#lossCount(lastMs) > 0 && this.#lossCount(wellMs ?? job.addedMs) >= crashes
  }

  #lossCount(sinceMs: number): number {
    return this.#lossesMs.filter((ms) => ms >= sinceMs).length
  }

  /** A lost worker keeps its share of the jobs until its session has expired. */
  #mayShareWithLost(sinceMs: number): boolean {
    return this.#lossCount(sinceMs - sessionTimeoutMs) > 0
  }

  #budgetsOf({ options }: ModelJob): { attempts: number; crashes: number } {
    const { attempts, crashes = Math.min(attempts, 3) } = options.retry ?? this.#rules.retry
    return { attempts, crashes }
  }

  #require({ serial, options }: ModelJob, condition: boolean, promise: string): void {
    if (!condition) this.#run.require(false, `job ${serial} ${JSON.stringify(options)} ${promise}`)
  }
}

export function mayBeMissing({ mayBeGone, mayBeLost }: ModelJob): boolean {
  return mayBeGone || mayBeLost === true
}

/** It does not ask the job's signal, because the queue notices that, and treats the job differently. */
function isLive({ certain, worker }: Attempt): boolean {
  return !certain.aborted && !worker.isDead && !worker.isBlocked
}

function throwCountOf({ attempts }: ModelJob): number {
  return attempts.filter(({ ending }) => ending === 'threw').length
}
