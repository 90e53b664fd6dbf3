/**
 * Members work on the groups of one queue, and take turns to change its limits and pauses. Safety: no job starts against a rule
 * that was acknowledged before its claim. Liveness: neither the pause nor the backlog of one group holds up another.
 */
import { join, type App, type Queue, type QueueJob, type QueueRate } from 'conclave/recipes'
import { BlockingClock } from '../blocking-clock.ts'
import { LimitModel, type Rules } from '../queue/limit-model.ts'
import { entropyOf, type Member, type Recipe, type Run, type Workload } from '../recipe.ts'

/** `a` and `dd` share a lane. */
const groups = ['a', 'dd', 'c/b']
/** One of these changes with each rule. */
const rulesPaths = ['/app/queues/q', '/app/queues/q/jobs/rules']
const roundCount = 3
const forever = { timeoutMs: Infinity }
/** No row of crashes fails a job. */
const retry = { attempts: 1_000, crashes: 1_000 }
/** At most `passingCount` jobs of this backlog end while one of another group is unfinished. */
const backlog = { count: 7, passingCount: 4, jobMs: 100 }

export const recipe: Recipe = Object.assign(begin, { speedup: 25 })

function begin(run: Run): Workload {
  const scene: Scene = { run, model: new LimitModel(run), unfinished: new Map(), jobCount: 0 }
  const processes = Promise.withResolvers<void>()
  const joined: Process[] = []
  let operating: Promise<void> | undefined
  return {
    work: async (member) => {
      const process = await Process.join(scene, member)
      if (joined.push(process) === 3) processes.resolve()
      await processes.promise
      await (operating ??= operate(scene, joined, member))
      await process.close()
    },
  }
}

interface Scene {
  readonly run: Run
  readonly model: LimitModel
  /** The group of each job whose function has not returned yet, by its id. */
  readonly unfinished: Map<string, string>
  jobCount: number
}

async function operate(
  scene: Scene,
  processes: Process[],
  { random, quiet }: Member,
): Promise<void> {
  const { run, model, unfinished } = scene
  const until = async (isReached: () => boolean): Promise<void> => {
    while (!isReached()) await run.clock.sleep(100)
  }
  const any = (): Process => random.pick(processes)
  for (let round = 0; round < roundCount && !quiet.aborted; round += 1) {
    // The changes meet running jobs, and the claims that follow them.
    const group = random.pick(groups)
    if (unfinished.size < 12) {
      const some = Array.from({ length: random.integer(5, 9) }, () =>
        random.chance(0.8) ? group : random.pick(groups),
      )
      await any().add(
        some,
        random.pick([
          [5, 20],
          [5, 20, 40],
          [20, 300],
        ]),
      )
    }
    for (let count = random.integer(1, 3); count > 0; count -= 1) {
      await run.clock.sleep(random.pick([1, 10, 40]))
      await any().changeSomething(group)
    }
    await any().add([group, group], [20])
    await run.clock.sleep(random.integer(50, 600), quiet).catch(() => undefined)
  }
  await until(() => quiet.aborted)
  run.note('the groups that are not paused must finish')
  await until(() => unfinished.values().every((group) => model.rules.paused[group]))
  for (const group of groups) if (model.rules.paused[group]) await any().pause(group, false)
  await until(() => unfinished.size === 0)

  run.note('a backlog must let another group pass')
  const [large, small] = random.pick([
    ['a', 'dd'],
    ['dd', 'c/b'],
  ] as const)
  await any().limitGroup(small, { maxRunning: 1 })
  await any().limitQueue({ maxRunning: 1, rate: false })
  // Until then, the claims of lost workers may count against the limits.
  while ((await any().queue.counts(forever)).running > 0) await run.clock.sleep(1_000)
  await any().add(Array<string>(backlog.count).fill(large), [backlog.jobMs])
  await any().add([small], [5])
  const countBefore = unfinished.size - 1
  await until(() => !unfinished.values().some((group) => group === small))
  run.require(
    countBefore - unfinished.size <= backlog.passingCount,
    `group ${small} does not starve behind ${large}`,
  )
}

/** One member. The data of a job is its duration in ms. */
class Process {
  readonly queue: Queue<number>
  readonly #scene: Scene
  readonly #member: Member
  readonly #app: App
  readonly #clock: BlockingClock

  static async join(scene: Scene, member: Member): Promise<Process> {
    const clock = new BlockingClock(scene.run, member)
    const app = await join(() => member.connect(), '/app', {
      clock,
      entropy: entropyOf(member.random),
      onError: (error) => scene.run.note(`member ${member.id} reports ${String(error)}`),
    })
    return new Process(scene, member, app, clock)
  }

  constructor(scene: Scene, member: Member, app: App, clock: BlockingClock) {
    this.#scene = scene
    this.#member = member
    this.#app = app
    this.#clock = clock
    this.queue = app.queue<number>('q')
    if (member.id < 3 || member.random.chance(0.3))
      this.queue.work((job) => this.#perform(job), {
        concurrency: member.random.pick([2, 4]),
        retry,
      })
  }

  async add(some: readonly string[], durationsMs: readonly number[]): Promise<void> {
    const jobs = some.map((group) => ({
      id: String((this.#scene.jobCount += 1)),
      group,
      data: this.#member.random.pick(durationsMs),
    }))
    for (const { id, group } of jobs) this.#scene.unfinished.set(id, group)
    await this.#insist(() => this.queue.addAll(jobs, forever))
  }

  changeSomething(group: string): Promise<void> {
    const { random } = this.#member
    const maxRunning = random.integer(1, 2)
    const rate: QueueRate = { limit: random.integer(2, 4), windowMs: 300 }
    const limits = random.pick([
      false,
      { maxRunning },
      { maxRunning },
      { rate },
      { maxRunning, rate },
    ] as const)
    const ofQueue = {
      maxRunning: random.pick([Infinity, Infinity, maxRunning]),
      rate: random.chance(0.2) && rate,
    }
    return random.pick([
      () => this.limitGroup(group, limits),
      () => this.limitGroup(group, limits),
      () => this.limitQueue(ofQueue),
      () =>
        this.#change({ perGroup: limits }, () =>
          this.queue.setLimits({ perGroup: limits }, forever),
        ),
      () => this.pause(group, this.#scene.model.rules.paused[group] !== true),
    ])()
  }

  limitQueue(queue: Rules['queue']): Promise<void> {
    return this.#change({ queue }, () => this.queue.setLimits(queue, forever))
  }

  limitGroup(group: string, limits: Rules['perGroup']): Promise<void> {
    const own = { ...this.#scene.model.rules.own, [group]: limits }
    return this.#change({ own }, () => this.queue.setLimits(limits, { group, ...forever }))
  }

  pause(group: string, isPaused: boolean): Promise<void> {
    const paused = { ...this.#scene.model.rules.paused, [group]: isPaused }
    return this.#change({ paused }, () =>
      this.queue[isPaused ? 'pause' : 'resume']({ group, ...forever }),
    )
  }

  close(): Promise<void> {
    return this.#app.close({ graceMs: 0 })
  }

  #change(changed: Partial<Rules>, store: () => Promise<void>): Promise<void> {
    return this.#scene.model.change(changed, async () => {
      await this.#insist(store)
      const stats = await this.#insist(async () => {
        const session = await this.#app.session()
        return Promise.all(rulesPaths.map((path) => session.exists(path, { read: 'linearizable' })))
      })
      return Math.max(...stats.map((stat) => stat?.mzxid ?? 0))
    })
  }

  /** Repeats a call whose outcome is unknown. */
  async #insist<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        const { code = '', outcome } = error as { code?: string; outcome?: string }
        if (outcome !== 'unknown' && !/^(TIMEOUT|SESSION_)/.test(code)) throw error
      }
    }
  }

  async #perform({ id, group = '', data, token, signal }: QueueJob<number>): Promise<void> {
    const { run, model, unfinished } = this.#scene
    const { random, quiet, isBlocked } = this.#member
    const start = {
      group,
      zxid: Number(token),
      startMs: this.#clock.monotonic(),
      mayBeLost: () => signal.aborted || isBlocked(),
    }
    run.note(`member ${this.#member.id} starts job ${id} of ${group}, claimed at zxid ${token}`)
    model.onStarted(start)
    if (!quiet.aborted && random.chance(0.03)) this.#clock.block(random.pick([30, 150, 400]))
    await this.#clock.sleep(data)
    model.onEnded(start)
    unfinished.delete(id)
    run.note(`job ${id} ends`)
  }
}
