/**
 * `queue`: members add jobs with ids, keys, delays and priorities, work on them, remove some, pause the queue, and leave
 * or die, and join again. queue-model.ts judges each attempt. The seed chooses the queue's limits.
 *
 * Liveness: after the faults the queue drains. Each stored job is then done or failed, and clearing those frees all bytes.
 */
import { CoordinationError, type Session } from 'conclave'
import {
  join,
  type AddAllError,
  type AddOptions,
  type App,
  type ListedJob,
  type Queue,
  type QueueJob,
  type QueueJobState,
} from 'conclave/recipes'
import {
  QueueModel,
  type Attempt,
  type Ending,
  type JobData,
  type ModelJob,
  type Rules,
} from '../queue-model.ts'
import type { Member, Recipe, Run } from '../recipe.ts'

const drainMs = 90_000
/** Longer than a run. */
const keepMs = 3_600_000

/** What all members of a run share. */
interface World {
  readonly run: Run
  readonly rules: Rules
  readonly model: QueueModel
}

interface Joined {
  readonly app: App
  readonly queue: Queue<JobData, number>
  /** Ends the app as a crash does: it gets no further session, and its jobs never return. */
  readonly kill: () => Promise<void>
}

export const recipe: Recipe = (run) => {
  let world: World | undefined
  let addingCount = 0

  return {
    work: async (member) => {
      const { id, clock, random, quiet } = member
      world ??= worldOf(run, member)
      addingCount += 1
      let joined = await joinAs(world, member)
      while (!quiet.aborted) {
        await clock.sleep(random.integer(1, 3_000))
        await add(world, member, joined.queue)
        if (random.chance(0.1)) await operate(world, member, joined.queue)
        if (random.chance(0.93)) continue
        // The model cannot tell whether a job that returns in the instant of a close has seen the abort.
        await clock.sleep(random.integer(0, 50) + 0.5)
        const isKilled = random.chance(0.4)
        run.note(`member ${id} ${isKilled ? 'dies' : 'leaves'}`)
        world.model.onWorkerLost()
        const limits = { timeoutMs: 60_000, graceMs: random.pick([0, 3_000]) }
        await (isKilled ? joined.kill() : joined.app.close(limits)).catch(ignore)
        joined = await joinAs(world, member)
      }
      addingCount -= 1
      while (addingCount > 0) await run.clock.sleep(100)
      await drain(world, joined.queue)
      await joined.app.close({ timeoutMs: 60_000 })
    },
    check: async (session) => {
      await using app = await join(async () => session, '/app', { clock: run.clock })
      await checkEnds(world!, app.queue('jobs'))
    },
  }
}

function worldOf(run: Run, { random }: Member): World {
  const rules = {
    maxRunning: random.pick([undefined, undefined, 2, 5]),
    rate: random.pick([undefined, undefined, { limit: 10, windowMs: 1_000 }]),
    concurrency: random.pick([1, 3, 10]),
    workerCount: 3,
    attempts: random.pick([2, 4]),
  }
  run.note(`rules: ${JSON.stringify(rules)}`)
  return { run, rules, model: new QueueModel(run, rules) }
}

async function joinAs(world: World, member: Member): Promise<Joined> {
  const { run, rules, model } = world
  const { id, clock, entropy } = member
  let session: Session
  let isDead = false
  const connect = async (): Promise<Session> => {
    session = await member.connect()
    if (isDead) await session.close().finally(never)
    session.on('state', () => model.onWorkerLost())
    return session
  }
  const app = await join(connect, '/app', { clock, entropy, onError: ignore })
  const { maxRunning, rate, concurrency, attempts } = rules
  const queue = app.queue<JobData, number>('jobs', { maxRunning, rate })
  const perform = async (job: QueueJob<JobData>): Promise<number> => {
    const attempt: Attempt = { job, worker: app, certain: session.certain() }
    run.note(
      `member ${id} starts job ${job.data.serial}, attempt ${job.attempt}, token ${job.token}`,
    )
    model.onStarted(attempt)
    const ending = await act(member, job).catch((): Ending => 'stopped')
    if (isDead) await never()
    model.onEnded(attempt, ending)
    run.note(`member ${id} ends job ${job.data.serial}: ${attempt.ending}`)
    job.signal.throwIfAborted()
    if (ending === 'returned') return -job.data.serial - 1
    if (ending === 'later') throw job.later(300)
    throw ending === 'fatal' ? job.fatal('it is hopeless') : new Error('it has failed')
  }
  queue.work(perform, { concurrency, retry: { attempts, backoffMs: 100, maxBackoffMs: 400 } })
  const kill = (): Promise<void> => {
    isDead = true
    return session.close({ timeoutMs: 20_000 })
  }
  return { app, queue, kill }
}

/** Most jobs take no time, so that workers claim ahead. A few outlast a session that is cut off. */
async function act({ clock, random, quiet }: Member, job: QueueJob<JobData>): Promise<Ending> {
  if (random.chance(0.1)) job.progress('half')
  if (random.chance(0.03)) await job.update(job.data).catch(ignore)
  if (random.chance(0.3)) await clock.sleep(random.integer(1, 300), job.signal)
  if (random.chance(0.02))
    await clock.sleep(20_000, AbortSignal.any([job.signal, quiet])).catch(ignore)
  return random.chance(0.8)
    ? 'returned'
    : random.pick(['threw', 'threw', 'later', 'fatal'] as const)
}

function dataOf(serial: number): JobData {
  return { serial, padding: ' '.repeat(400) }
}

function optionsOf({ random }: Member): AddOptions {
  return {
    key: random.chance(0.3) ? random.pick(['a', 'b', 'c', 'd']) : undefined,
    priority: random.chance(0.2) ? random.integer(-1, 1) : undefined,
    delayMs: random.chance(0.1) ? random.integer(200, 2_000) : undefined,
    retry: random.chance(0.1) ? { attempts: 1 } : undefined,
  }
}

async function add(world: World, member: Member, queue: Joined['queue']): Promise<void> {
  const { run, model } = world
  const { id, random } = member
  const kind = random.pick(['one', 'several', 'several', 'named', 'repeated', 'replacing'] as const)
  const draw = (): AddOptions => optionsOf(member)
  const jobs = model.onAdding(
    {
      one: () => [draw()],
      several: () => Array.from({ length: random.chance(0.12) ? 36 : random.integer(2, 5) }, draw),
      named: () => [{ ...draw(), id: `job ${model.jobs.length}`, keepMs }],
      // The delay keeps it from failing, and so from giving up its id, before the second add.
      repeated: () => [{ id: `job ${model.jobs.length}`, delayMs: keepMs }],
      replacing: () => [{ id: `latest of ${id}`, replace: true, delayMs: random.pick([0, 1_000]) }],
    }[kind](),
  )
  const list = jobs.map(({ serial, options }) => ({ ...options, data: dataOf(serial) }))
  const [first] = jobs as [ModelJob]
  run.note(
    `member ${id} adds ${JSON.stringify(jobs.map(({ serial, options }) => ({ ...options, serial })))}`,
  )
  try {
    const added = await (kind === 'several'
      ? queue.addAll(list)
      : Promise.all([queue.add(dataOf(first.serial), first.options)]))
    for (const [at, job] of jobs.entries())
      Object.assign(job, { fate: 'stored', id: added[at]!.id })
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error
    const { added = [] } = error as Partial<AddAllError>
    const rest = error.outcome === 'unknown' ? 'unknown' : 'refused'
    for (const [at, job] of jobs.entries()) job.fate = at < added.length ? 'stored' : rest
  }
  run.note(`job ${first.serial} is ${first.fate}`)
  if (kind === 'repeated') await addAgain(run, first, queue)
}

/** Repeats an add with its id, as the manual advises after the outcome `unknown`. Then lets the job run. */
async function addAgain(run: Run, job: ModelJob, queue: Joined['queue']): Promise<void> {
  const wasStored = job.fate === 'stored'
  job.fate = wasStored ? 'stored' : 'unknown'
  const added = await queue.add(dataOf(job.serial), job.options).catch(ignore)
  if (added === undefined) return
  run.require(!(wasStored && added.isNew), `job ${job.serial} is added once`)
  Object.assign(job, { fate: 'stored', id: added.id, isHurried: true })
  await queue.retry(added.id, { timeoutMs: 10_000 }).catch(ignore)
}

/** Does what an operator would. */
async function operate(world: World, member: Member, queue: Joined['queue']): Promise<void> {
  const { run, model } = world
  const { clock, random } = member
  const call = { timeoutMs: 10_000 }
  const job = random.pick(model.jobs.slice(-20))
  if (random.chance(0.3)) {
    run.note(`member ${member.id} pauses`)
    await queue.pause(call).catch(ignore)
    await clock.sleep(random.integer(1, 1_000))
    await queue.resume(call).catch(ignore)
  } else if (job.id !== undefined && job.options.replace !== true) {
    run.note(`member ${member.id} removes job ${job.serial}`)
    Object.assign(job, { mayBeGone: true, mayBeRemoved: true })
    await queue.remove(job.id, call).catch(ignore)
  }
}

/** Waits until no job is left to run. It hurries those with a long delay, as after the second death of their worker. */
async function drain({ run, model }: World, queue: Joined['queue']): Promise<void> {
  const untilMs = run.clock.now() + drainMs
  for (;;) {
    try {
      const counts = await queue.counts()
      if (counts.waiting + counts.delayed + counts.running === 0) return
      run.require(run.clock.now() < untilMs, `the queue drains: ${JSON.stringify(counts)}`)
      if (counts.isPaused) await queue.resume()
      for (const [serial, { id, dueAt }] of await jobsIn(queue, 'delayed')) {
        if (dueAt === undefined || dueAt.getTime() < run.clock.now() + 30_000) continue
        model.jobs[serial]!.isHurried = true
        await queue.retry(id)
      }
    } catch (error) {
      // A session can still expire just after the faults.
      if (!(error instanceof CoordinationError)) throw error
    }
    await run.clock.sleep(1_000)
  }
}

/** Returns the jobs in a state, by their serials. */
async function jobsIn(
  queue: Joined['queue'],
  state: QueueJobState,
): Promise<Map<number, ListedJob>> {
  const found = new Map<number, ListedJob>()
  let after: string | undefined
  do {
    const page = await queue.list({ state, after, limit: 25 })
    for (const { id } of page.jobs) {
      const job = await queue.get(id)
      if (job?.state === state) found.set(job.data.serial, job)
    }
    after = page.next
  } while (after !== undefined)
  return found
}

async function checkEnds({ run, model }: World, queue: Joined['queue']): Promise<void> {
  const failed = await jobsIn(queue, 'failed')
  model.checkEnds(failed)
  for (const { serial, options, fate, mayBeGone } of model.jobs) {
    if (options.keepMs === undefined || fate !== 'stored' || mayBeGone || failed.has(serial))
      continue
    const kept = await queue.get(options.id!)
    run.require(kept?.result === -serial - 1, `job ${serial} is kept with its result`)
    run.require(!(await queue.add(dataOf(serial), options)).isNew, `job ${serial} keeps its id`)
  }
  const clearedCount = await queue.clear({ state: 'failed' })
  run.require(clearedCount === failed.size, `${failed.size} jobs have failed, not ${clearedCount}`)
  await queue.clear({ state: 'done' })
  // A job that was removed from a dead worker stays stored until another worker has noticed that death.
  queue.work(({ data }) => {
    run.require(false, `job ${data.serial} does not run after the queue has drained`)
    return 0
  })
  await run.clock.sleep(25_000)
  const { bytes } = await queue.counts()
  run.require(bytes === 0, `an empty queue has 0 bytes, not ${bytes}`)
}

function never(): Promise<never> {
  return new Promise(ignore)
}

function ignore(): undefined {
  return undefined
}
