/** The processes of one round, and what goes wrong for them. */
import type { TestEnsemble } from '@conclave/testing'
import type { Session } from 'conclave'
import type { App, Entropy, Queue, QueueJob } from 'conclave/recipes'
import { MemoryTail, type TailCarrier } from '../../../../../test/support/postgres/memory-tail.ts'
import { join } from '../../../src/app/join.ts'
import { losingReplies, type Fate } from '../../lost-replies.ts'
import { hang } from '../../members-of.ts'
import { entropyFor } from '../random-workflows/entropy.ts'
import type { JobData } from './script.ts'

/** Longer than a process is patient with the table. */
const outageMs = 6_000
/** After this time, every process has noticed the end of an outage. */
const probingMs = 3_000
const ignore = (): void => undefined

export interface Process {
  readonly app: App
  readonly queue: Queue<JobData>
  /** Ends its session at once, and opens no other. */
  crash(): void
}

export class World {
  readonly group: TestEnsemble
  /** There is none for the queue that never spills, which has no faults either. */
  readonly table: MemoryTail | undefined
  readonly reports: unknown[] = []
  #workers: Process[] = []
  readonly #fn: (job: QueueJob<JobData>) => Promise<unknown>
  readonly #faults: Entropy
  readonly #lossRate: number
  #processCount = 0
  #outageUntilMs = 0

  constructor(
    group: TestEnsemble,
    spills: boolean,
    fn: (job: QueueJob<JobData>) => Promise<unknown>,
  ) {
    this.group = group
    this.table = spills ? new MemoryTail() : undefined
    this.#fn = fn
    this.#faults = entropyFor('faults', group.seed)
    this.#lossRate = spills ? ([0, 0.02, 0.08][group.seed % 3] ?? 0) : 0
  }

  get hasWorkers(): boolean {
    return this.#workers.length > 0
  }

  /** Returns true at random, and never without faults. */
  strikes(chance: number): boolean {
    return this.#lossRate > 0 && this.#faults.fraction() < chance
  }

  async start(onWrite: (writer: Process) => void = ignore): Promise<Process> {
    const { group } = this
    const id = `process${(this.#processCount += 1)}`
    let [session, isDead]: [Session | undefined, boolean] = [undefined, false]
    const started: Process[] = []
    const fate = (): Fate => {
      started.forEach(onWrite)
      if (!this.strikes(this.#lossRate)) return 'answered'
      return this.strikes(1 / 3) ? 'request-lost' : 'reply-lost'
    }
    const connect = async (): Promise<Session> => {
      if (isDead) await hang()
      session = await group.peer(1).session()
      return losingReplies(session, fate)
    }
    const onError = (error: unknown): unknown => isDead || this.reports.push(error)
    const options = { id, clock: group.clock, entropy: entropyFor(id, group.seed), onError }
    const host = { peer: undefined, tailTable: this.table?.connect(this.#carry) }
    const app = await join(connect, '/shop', options, host)
    const crash = (): void => {
      isDead = true
      session?.close().catch(ignore)
    }
    const process = { app, queue: app.queue<JobData>('q'), crash }
    started.push(process)
    return process
  }

  async startWorkers(): Promise<void> {
    while (this.#workers.length < 2) {
      const worker = await this.start((writer) => {
        if (!this.#workers.includes(writer) || !this.strikes(0.01)) return
        this.#workers = this.#workers.filter((one) => one !== writer)
        // The write is sent first.
        queueMicrotask(() => writer.crash())
      })
      this.#workers.push(worker)
      worker.queue.work(this.#fn, { concurrency: 8, retry: { attempts: 1, crashes: 1_000 } })
    }
  }

  async stopWorkers(): Promise<void> {
    await Promise.all(this.#workers.splice(0).map(({ app }) => app.close()))
  }

  /** Stops the ensemble for a moment, in the middle of a step. */
  async freezePeer(): Promise<void> {
    const { group } = this
    await group.clock.sleep(10 * this.#faults.fraction())
    group.pause(1)
    await group.clock.sleep(500)
    group.resume(1)
  }

  beginOutage(): void {
    this.#outageUntilMs = this.group.nowMs + outageMs
  }

  async outlastOutage(): Promise<void> {
    await this.group.advance(Math.max(0, this.#outageUntilMs + probingMs - this.group.nowMs))
  }

  /** Repeats a call that an outage of the table has refused. */
  async repeated<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (!String(error).includes('the test has failed')) throw error
      }
      await this.group.clock.sleep(300)
    }
  }

  /** A request can fail before or after it has run, or run long after it has failed. */
  readonly #carry: TailCarrier = async (request, run) => {
    const { clock } = this.group
    const travel = () => clock.sleep(this.strikes(0.1) ? 30 * this.#faults.fraction() : 1)
    const failure = new Error(`the test has failed the request ${request}`)
    await travel()
    if (this.group.nowMs < this.#outageUntilMs) throw failure
    if (this.strikes(this.#lossRate / 2)) {
      clock.sleep(3_000 * this.#faults.fraction()).then(run, ignore)
      throw failure
    }
    const reply = run()
    await travel()
    if (this.strikes(this.#lossRate / 2)) throw failure
    return reply
  }
}
