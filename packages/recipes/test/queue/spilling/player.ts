/** Performs the steps of a script on one queue, and returns their answers in a form that has no places and no times. */
import type {
  AddAllError,
  AddedJob,
  ListedJob,
  Queue,
  QueueCounts,
  QueueJob,
} from 'conclave/recipes'
import { parsePlace } from '../../../src/queue/format/layout.ts'
import { codeOf } from '../helpers.ts'
import {
  epochMs,
  groups,
  without,
  type Addition,
  type JobData,
  type Step,
  type Target,
} from './script.ts'
import type { Process, World } from './world.ts'

const ballast = { count: 9, padding: 'b'.repeat(500_000), delayMs: 5_000 * epochMs }
/** With this as `maxBytes`, the last job of the ballast opens the tail. */
export const ballastBytes = 4 * 1024 * 1024
/** Each crash in a row delays a job by five minutes. */
const settlingMs = 1_200_000

/** What the functions of a round's jobs have done. */
export class Runs {
  /** By serial, in the order of their ends. A job that has run again after a crash counts once. */
  readonly ended = new Map<number, unknown>()

  readonly perform = async (job: QueueJob<JobData>): Promise<unknown> => {
    const { serial, does } = job.data
    const signal = does === 'wait' && (await job.waitFor('go', { timeoutMs: 1_000 * epochMs }))
    this.ended.getOrInsert(serial, signal && signal.value)
    // A stack would make the sizes differ.
    if (does === 'fail') throw job.fatal('no')
    return serial
  }
}

export class Player {
  readonly #world: World
  readonly #runs: Runs
  /** It makes the calls that wait, and never crashes. */
  readonly #observer: Process
  readonly #callers: Process[]
  /** The ids that adds have returned, and for each its name in answers and the step that has added its job. */
  readonly #ids: string[] = []
  readonly #known = new Map<string, { readonly name: string; readonly step: number }>()
  readonly #keys = new Map<number, string>()
  /** The outcomes of `run` and `watch`, by their steps. */
  readonly #waits = new Map<number, unknown>()
  #stepCount = 0
  #hasRetried = false
  #hasCaps = false

  constructor(world: World, runs: Runs, observer: Process, callers: Process[]) {
    this.#world = world
    this.#runs = runs
    this.#observer = observer
    this.#callers = callers
  }

  /** `isExpected` tells whether the answer is that of the other queue, so that workers get the time that their faults need. */
  async play(step: Step, isExpected: (answer: unknown) => boolean): Promise<unknown> {
    const [world, at] = [this.#world, (this.#stepCount += 1) % this.#callers.length]
    if (world.strikes(0.05)) {
      this.#callers[at]!.crash()
      this.#callers[at] = await world.start()
    }
    // An outage would leave the answer of these steps open.
    if (['clear', 'retryAll', 'delete', 'run', 'watch', 'survey'].includes(step.type))
      await world.outlastOutage()
    else if (world.strikes(0.04)) world.beginOutage()
    const freezing = world.strikes(0.03) ? world.freezePeer() : undefined
    const [answer] = await Promise.all([
      this.#answer(step, this.#callers[at]!.queue, isExpected),
      freezing,
    ])
    await world.group.advance(step.type === 'toggle workers' ? 1_000 : 10)
    return answer
  }

  async #answer(
    step: Step,
    queue: Queue<JobData>,
    isExpected: (answer: unknown) => boolean,
  ): Promise<unknown> {
    const world = this.#world
    const inGroup = 'group' in step ? { group: step.group } : {}
    switch (step.type) {
      case 'add':
        return this.#addAll(queue, [step.job])
      case 'addAll':
        return this.#addAll(queue, step.jobs)
      case 'race':
        return this.#race(step.jobs)
      case 'run':
        this.#noteKey(step.job)
        return this.#wait(this.#observer.queue.run(step.job.data, without(step.job, 'data')))
      case 'watch':
        return this.#watch(this.#idOf(step.target))
      case 'get':
        return this.#get(queue, this.#idOf(step.target))
      case 'signal':
        return this.#world.repeated(() =>
          queue.signal(this.#idOf(step.target), 'go', this.#stepCount),
        )
      case 'retry':
        this.#hasRetried = true
        return this.#world.repeated(() => queue.retry(this.#idOf(step.target)))
      case 'remove':
      case 'cancel':
        return this.#world.repeated(() => queue[step.type as 'remove'](this.#idOf(step.target)))
      case 'retryAll':
        this.#hasRetried = true
        return queue.retryAll()
      case 'counts':
        return countsOf(
          await this.#world.repeated(() => queue.counts(inGroup)),
          'group' in step && !this.#hasRetried,
        )
      case 'survey':
        return this.#survey()
      case 'list':
        return this.#list(queue, step)
      case 'clear':
        return queue.clear({ state: step.state, ...inGroup })
      case 'pause':
      case 'resume':
        return this.#world.repeated(() => queue[step.type](inGroup))
      case 'cap':
        this.#hasCaps = true
        return this.#world.repeated(() =>
          queue.setLimits(step.maxBytes !== false && { maxBytes: step.maxBytes }, {
            group: step.group,
          }),
        )
      case 'delete':
        return this.#delete(queue)
      case 'toggle workers':
        return world.hasWorkers && this.#stepCount % 2 === 0
          ? world.stopWorkers()
          : world.startWorkers()
      case 'work':
        return this.#work(queue, step.jobs, isExpected)
      case 'next epoch':
        await world.stopWorkers()
        return world.group.advance(epochMs)
      case 'ballast':
        return this.#addBallast(queue)
    }
  }

  #idOf(target: Target): string {
    return typeof target === 'string' ? target : (this.#ids[target % this.#ids.length] ?? 'none')
  }

  #nameOf(id: string): string {
    return this.#known.get(id)?.name ?? (parsePlace(id) === undefined ? id : 'generated')
  }

  #noteKey({ data, key }: Addition): void {
    if (key !== undefined) this.#keys.set(data.serial, key)
  }

  /** Returns whether each job was new, and the code of the error that has refused the rest. */
  async #addAll(queue: Queue<JobData>, jobs: readonly Addition[]): Promise<unknown[]> {
    const added: AddedJob[] = []
    const addRest = async (): Promise<void> => {
      try {
        while (added.length < jobs.length)
          added.push(...(await queue.addAll(this.#nextPartOf(jobs.slice(added.length)))))
      } catch (error) {
        added.push(...(error as AddAllError).added)
        throw error
      }
    }
    const refusal = await this.#world.repeated(addRest).catch(codeOf)
    for (const [at, { id, isNew }] of added.entries()) {
      const job = jobs[at]!
      this.#noteKey(job)
      this.#ids.push(id)
      if (isNew || job.replace === true)
        this.#known.set(id, { name: job.id ?? `#${job.data.serial}`, step: this.#stepCount })
    }
    return [...added.map(({ isNew }) => isNew), refusal]
  }

  /** A job that is replaced counts against its cap until the end of that write, and the queues divide a list differently. */
  #nextPartOf(jobs: readonly Addition[]): readonly Addition[] {
    const at = this.#hasCaps ? jobs.findIndex(({ id }) => id !== undefined) : -1
    return at === -1 ? jobs : jobs.slice(0, at + 1)
  }

  /** Returns how often each job was new. */
  async #race(jobs: readonly Addition[]): Promise<number[]> {
    const addEach = ({ queue }: Process, at: number): Promise<AddedJob>[] =>
      (at % 2 === 0 ? jobs : jobs.toReversed()).map(async (job, count) => {
        await this.#world.group.clock.sleep(count % 8)
        return this.#world.repeated(() => queue.add(job.data, without(job, 'data')))
      })
    const added = await Promise.all(this.#callers.flatMap(addEach))
    for (const { id } of added) this.#known.set(id, { name: id, step: this.#stepCount })
    return jobs.map((job) => added.filter(({ id, isNew }) => isNew && id === job.id).length)
  }

  async #addBallast(queue: Queue<JobData>): Promise<unknown> {
    // It would give way to the ballast.
    await queue.clear({ state: 'done' })
    const { count, padding, delayMs } = ballast
    const data = { serial: 0, does: 'return', padding } as const
    const jobs = Array.from({ length: count }, (_, at) => ({
      data,
      id: `ballast${at}`,
      group: 'ballast',
      delayMs,
    }))
    const ids = this.#ids.length
    const answer = await this.#addAll(queue, jobs)
    this.#ids.length = ids
    return answer
  }

  /** Gives the call the time to be stored. Its outcome is part of the answer of the next work. */
  async #wait(outcome: Promise<unknown>): Promise<void> {
    const step = this.#stepCount
    void outcome.catch(codeOf).then((found) => this.#waits.set(step, found))
    await this.#world.group.advance(3_000)
  }

  async #watch(id: string): Promise<unknown> {
    const { queue } = this.#observer
    const job = await this.#get(queue, id)
    const states = async (): Promise<unknown> => {
      const all = await Array.fromAsync(queue.watch(id))
      return [all[0]?.state, all.at(-1)?.state, all.at(-1)?.result]
    }
    // The end of an awaited job can be watched for a minute.
    if (job !== undefined) await this.#wait(states())
    return job
  }

  async #get(queue: Queue<JobData>, id: string): Promise<unknown> {
    const job = await this.#world.repeated(() => queue.get(id))
    return job && { ...this.#shown(job), data: job.data, result: job.result }
  }

  #shown({ id, state, key, group, priority, attempts, step, error, addedAt, dueAt }: ListedJob) {
    const epochs =
      state === 'delayed' && !step && Math.round((2 * (+dueAt! - +addedAt)) / epochMs) / 2
    const failure = state === 'failed' && (error?.code ?? error?.message)
    return {
      id: this.#nameOf(id),
      state,
      key,
      group,
      priority,
      attempts,
      step: step?.name,
      epochs,
      failure,
    }
  }

  /** The jobs of one call can be in any order, and so can those that were retried together. */
  async #list(
    queue: Queue<JobData>,
    { group, state, order, limit }: Extract<Step, { type: 'list' }>,
  ) {
    const options = { state, order, limit, ...(group !== undefined && { group }) }
    const jobs: ListedJob[] = []
    for (let after: string | undefined; ;) {
      const from = after
      const page = await this.#world.repeated(() => queue.list({ ...options, after: from }))
      jobs.push(...page.jobs)
      if ((after = page.next) === undefined) break
    }
    const steps = this.#hasRetried ? [] : jobs.flatMap(({ id }) => this.#known.get(id)?.step ?? [])
    return {
      steps: [...new Set(steps)],
      jobs: jobs.map((job) => JSON.stringify(this.#shown(job))).sort(),
    }
  }

  /** Counts as the metrics do, and each group. */
  async #survey(): Promise<unknown> {
    const { app, queue } = this.#observer
    const all = (await this.#world.repeated(() => app.queues())).map((counts) =>
      countsOf(counts, false),
    )
    const each = groups.map((group) => this.#world.repeated(() => queue.counts({ group })))
    return [
      ...all,
      ...(await Promise.all(each)).map((counts) => countsOf(counts, !this.#hasRetried)),
    ]
  }

  async #delete(queue: Queue<JobData>): Promise<unknown> {
    await this.#world.stopWorkers()
    const answers = [await queue.delete().catch(String), await queue.delete({ dropJobs: true })]
    await queue.pause()
    // The receipts have gone too. Without its own, a process cannot learn the outcome of a write.
    for (const { queue: own } of [this.#observer, ...this.#callers]) {
      const add = () => own.add({ serial: 0, does: 'return', padding: '' }, { id: 'first' })
      while ((await add().catch(codeOf)) === 'RESULT_LOST');
      await own.remove('first')
    }
    return answers
  }

  async #work(
    queue: Queue<JobData>,
    jobs: readonly Addition[],
    isExpected: (answer: unknown) => boolean,
  ) {
    const world = this.#world
    await world.startWorkers()
    await this.#world.repeated(() => queue.resume())
    const added: unknown[] = []
    for (const job of jobs) added.push(await this.#addAll(queue, [job]))
    const outcome = async () => {
      const serials = [...this.#runs.ended.keys()]
      const byKey = Map.groupBy(serials, (serial) => this.#keys.get(serial))
      byKey.delete(undefined)
      return {
        added,
        ended: this.#runs.ended
          .entries()
          .toArray()
          .sort(([a], [b]) => a - b),
        keys: byKey,
        waits: Object.fromEntries(this.#waits),
        counts: countsOf(await this.#world.repeated(() => queue.counts()), false),
      }
    }
    let answer: unknown
    for (let waitedMs = 0; waitedMs < settlingMs; waitedMs += 2_000 + waitedMs / 2) {
      await world.startWorkers()
      await world.group.advance(2_000 + waitedMs / 2)
      if (isExpected((answer = await outcome()))) break
    }
    await this.#world.repeated(() => queue.pause())
    return answer
  }
}

/** The queue's size depends on which jobs share their batches. That of a group does not, until a retry has made a place an id. */
function countsOf(counts: QueueCounts, withBytes: boolean): object {
  const { waiting, delayed, awaitingSignal, running, failed, done, waitingGroups, largestGroup } =
    counts
  const oldest =
    counts.oldestWaitingMs !== undefined && Math.round((2 * counts.oldestWaitingMs) / epochMs)
  const bytes = withBytes && counts.bytes
  return {
    waiting,
    delayed,
    awaitingSignal,
    running,
    failed,
    done,
    waitingGroups,
    largestGroup,
    oldest,
    bytes,
  }
}
