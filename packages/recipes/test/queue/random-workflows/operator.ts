/** The calls from outside the jobs: it adds the workflows, and sends their signals, cancels and retries. */
import type { JobRecord, Ledger, SentSignal } from './ledger.ts'
import { ownNodes, type Wait } from './plan.ts'
import type { Process } from './process.ts'
import { signalName } from './signals.ts'
import type { Tasks } from './tasks.ts'

/** Jobs that are added together share a znode. So their writes conflict, and each costs more. */
const jobsPerAdd = 3

export class Operator {
  readonly #ledger: Ledger
  readonly #tasks: Tasks
  /** For the calls that are not safe to repeat. */
  readonly #reliable: Process
  readonly #lossy: Process

  constructor(ledger: Ledger, tasks: Tasks, reliable: Process, lossy: Process) {
    this.#ledger = ledger
    this.#tasks = tasks
    this.#reliable = reliable
    this.#lossy = lossy
  }

  async addWorkflows(): Promise<void> {
    const jobs = [...this.#ledger.jobs.values()]
    while (jobs.length > 0) {
      const added = jobs.splice(0, jobsPerAdd)
      await this.#reliable
        .queue('orders')
        .addAll(
          added.map(({ key, workflow }) => ({ id: key, data: key, delayMs: workflow.delayMs })),
        )
      for (const job of added) {
        job.id = job.key
        this.#sendEarlySignals(job)
        const { cancelMs = 0, delayMs } = job.workflow
        if (cancelMs < 0) this.#tasks.begin(() => this.#cancel(job, delayMs + cancelMs))
      }
    }
  }

  onFirstRun(job: JobRecord): void {
    this.#sendEarlySignals(job)
    const { cancelMs = -1 } = job.workflow
    if (job.parent === undefined && cancelMs >= 0)
      this.#tasks.begin(() => this.#cancel(job, cancelMs))
  }

  /** Begins to send the signals of a wait, unless that has happened. One with an id is sent twice. */
  sendSignals(job: JobRecord, wait: Wait): void {
    if (job.signals.has(wait.name)) return
    const sent = job.signals.getOrInsert(wait.name, [])
    const queue = this.#lossy.queue(job.queue)
    this.#tasks.begin(async () => {
      for (const [at, pauseMs] of wait.pausesMs.entries()) {
        await this.#tasks.sleep(pauseMs)
        const [name, value] = [signalName(wait, at), `v${at}`]
        const options = wait.count === undefined ? {} : { id: value }
        const send = (): Promise<boolean> => queue.signal(job.id!, name, value, options)
        const signal: SentSignal = { value, answer: 'unknown', answeredMs: Infinity }
        sent.push(signal)
        this.#ledger.note(job, `is sent ${name}=${value}`)
        signal.answer = await this.#untilAnswered(send)
        signal.answeredMs = this.#ledger.nowMs
        this.#ledger.note(job, `signal ${name}=${value} is answered ${signal.answer}`)
        if (wait.count !== undefined) await this.#untilAnswered(send)
      }
    })
  }

  /** Retries the failed workflows whose plan says so, once. Returns true if there was one. */
  async retryFailed(): Promise<boolean> {
    const queue = this.#reliable.queue('orders')
    const failed = [...this.#ledger.jobs.values()].filter(
      ({ workflow, ending, forgotten }) =>
        workflow.isRetried && ending?.type === 'throws' && !forgotten,
    )
    for (const job of failed) {
      this.#ledger.note(job, 'is retried')
      job.retry()
      if (!(await queue.retry(job.key)))
        this.#ledger.violate(job, 'a failed job can be retried', 'retry() has returned false')
    }
    return failed.length > 0
  }

  #sendEarlySignals(job: JobRecord): void {
    for (const node of ownNodes(job.tree))
      if (node.type === 'wait' && node.isEarly) this.sendSignals(job, node)
  }

  async #cancel(job: JobRecord, inMs: number): Promise<void> {
    await this.#tasks.sleep(inMs)
    this.#ledger.note(job, 'is cancelled')
    const answer = await this.#untilAnswered(() => this.#lossy.queue(job.queue).cancel(job.key))
    this.#ledger.note(job, `cancel is answered ${answer}`)
  }

  async #untilAnswered(call: () => Promise<boolean>): Promise<boolean | 'unknown'> {
    for (let isRepeat = false; ; isRepeat = true) {
      try {
        return (await call()) || (isRepeat && 'unknown')
      } catch (error) {
        if ((error as { outcome?: string }).outcome !== 'unknown') throw error
        await this.#tasks.sleep(1)
      }
    }
  }
}
