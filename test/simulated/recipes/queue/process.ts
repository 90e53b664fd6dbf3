/** One process of a member, from its `join` until it is closed or killed. job-function.ts has what its worker does. */
import { join } from '@conclave/recipes'
import type { Session } from 'conclave'
import type { App, Queue } from 'conclave/recipes'
import type { BlockingClock } from '../blocking-clock.ts'
import type { Member } from '../recipe.ts'
import { never, perform } from './job-function.ts'
import type { Worker } from './model.ts'
import { ignore, type JobData, type World } from './world.ts'

/** How long a close waits for the jobs that ignore their signals. The process then exits. */
const closeMs = 2_000
/** Within this time after a fault, the ensemble works as usual. */
export const recoveryMs = 5_000

export interface JobResult {
  serial: number
  readonly padding?: string
}

export class QueueProcess implements Worker {
  readonly world: World
  readonly member: Member
  readonly clock: BlockingClock
  /** The object that its jobs return again and again, as a codec does with its buffer. */
  readonly scratch: JobResult = { serial: -1 }
  isLeaving = false
  /** The work that each call of its `onError` has named. */
  readonly reports: string[] = []
  /** These are set by `start`. */
  session!: Session
  queue!: Queue<JobData, JobResult>
  #app!: App
  readonly #life = new AbortController()

  constructor(world: World, member: Member, clock: BlockingClock) {
    this.world = world
    this.member = member
    this.clock = clock
  }

  /** Aborts when the process has exited. */
  get alive(): AbortSignal {
    return this.#life.signal
  }

  get isDead(): boolean {
    return this.alive.aborted
  }

  get isBlocked(): boolean {
    return this.member.isBlocked()
  }

  get isWorker(): boolean {
    return this.member.id <= this.world.rules.workerCount
  }

  async start(): Promise<void> {
    const { clock, member } = this
    const { maxBytes, maxRunning, rate, groups, concurrency, retry } = this.world.rules
    const onError = (_: unknown, work: string): void => void this.reports.push(work)
    const database = this.world.database.connect(member, clock, this.alive)
    const options = { clock, entropy: member.entropy, onError }
    this.#app = await join(() => this.#connect(), '/app', options, { peer: undefined, database })
    const factor = this.isWorker ? 1 : 10
    this.queue = this.#app.queue('jobs', {
      maxBytes,
      maxRunning: maxRunning && maxRunning * factor,
      rate: rate && { ...rate, limit: rate.limit * factor },
      perGroup: groups?.limits && (this.isWorker ? groups.limits : { maxRunning: 100 }),
    })
    if (this.isWorker) this.queue.work((job) => perform(this, job), { concurrency, retry })
  }

  /** Ends the process as a deploy does. That is no crash, unless a fault keeps it from telling the ensemble. */
  async close(graceMs: number): Promise<void> {
    const { run } = this.world
    const beganMs = run.elapsedMs()
    run.note(`member ${this.member.id} leaves`)
    this.isLeaving = true
    await this.#app.close({ graceMs, timeoutMs: closeMs }).catch(ignore)
    if (run.calmMs() < run.elapsedMs() - beganMs + recoveryMs) this.#onLost()
    this.#exit()
  }

  /** Ends the process as a crash does: it gets no further session, and its jobs never return. */
  kill(): void {
    this.world.run.note(`member ${this.member.id} dies`)
    this.isLeaving = true
    this.#onLost()
    this.#exit()
  }

  async #connect(): Promise<Session> {
    const session = await this.member.connect()
    if (this.isDead) await session.close().catch(ignore).then(never)
    session.on('state', () => this.isLeaving || this.#onLost())
    return (this.session = session)
  }

  #onLost(): void {
    if (this.isWorker) this.world.model.onWorkerLost()
  }

  #exit(): void {
    this.#life.abort()
    this.session.close().catch(ignore)
  }
}
