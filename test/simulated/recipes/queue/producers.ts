/** The ways in which members add jobs. Each tells the model before its call, and afterwards what it has learned. */
import { CoordinationError } from 'conclave'
import type { AddAllError, AddOptions } from 'conclave/recipes'
import type { ModelJob } from './model.ts'
import type { QueueProcess } from './process.ts'
import { ignore, type Habit, type JobData } from './world.ts'

/** Longer than a run, even if its clocks jump. */
export const dayMs = 86_400_000

export type Order = Omit<AddOptions, 'tx'> & { readonly habit: Habit }

export function produce(process: QueueProcess): Promise<unknown> {
  const ways = [
    addOne,
    addSeveral,
    process.world.rules.groups === undefined ? addSeveral : addBehindBacklog,
    addNamed,
    addAwaited,
    addRepeatedly,
    addReplacing,
    addByPriority,
    addWorkflows,
  ]
  return process.member.random.pick(ways)(process)
}

/** Adds the jobs in one call. */
export async function add(process: QueueProcess, orders: readonly Order[]): Promise<ModelJob[]> {
  const jobs = announce(process, orders)
  await store(process, jobs)
  return jobs
}

export function dataOf({ serial, habit }: ModelJob): JobData {
  return { serial, habit, step: 0, padding: ' '.repeat(400) }
}

/** Adds a job with one of the run's rare habits, if it has any. */
export function addOne(process: QueueProcess): Promise<unknown> {
  const { world, member } = process
  const rare = world.rules.habits.filter((one) => one !== 'computing')
  if (rare.length === 0) return add(process, [orderOf(process)])
  const habit = member.random.pick(rare)
  const crashes = habit === 'deadly' ? 2 : member.random.pick([1, 3, 3])
  const retry = { attempts: member.random.pick([1, 3]), crashes }
  return add(process, [{ habit, group: groupOf(process), retry }])
}

function addSeveral(process: QueueProcess): Promise<unknown> {
  const { random } = process.member
  const length = random.chance(0.1) ? 36 : random.integer(2, 5)
  return add(
    process,
    Array.from({ length }, () => orderOf(process)),
  )
}

/** One group gets a backlog, and behind it a new group gets one job. */
function addBehindBacklog(process: QueueProcess): Promise<unknown> {
  const { world, member } = process
  if (member.random.chance(0.5)) return addSeveral(process)
  const group = groupOf(process) ?? 'large'
  const backlog = Array.from({ length: 12 }, (): Order => ({ habit: 'slow', group }))
  const jobs = announce(process, [...backlog, { habit: 'quick', group: newId(process) }])
  world.model.groups.onBacklog(jobs)
  return store(process, jobs)
}

export function groupOf({
  world: { rules },
  member: { random },
}: QueueProcess): string | undefined {
  return rules.groups && random.chance(0.8) ? random.pick(rules.groups.names) : undefined
}

function addNamed(process: QueueProcess): Promise<unknown> {
  return add(process, [{ ...orderOf(process), id: newId(process), keepMs: dayMs }])
}

/** Several calls of `run` at once, so that their jobs end together. It does not wait for them. */
async function addAwaited(process: QueueProcess): Promise<void> {
  const order = { habit: 'quick', keepMs: dayMs } as const
  for (const job of announce(process, [order, order, order])) {
    job.fate = 'unknown'
    const check = ({ serial }: { serial: number }): void =>
      process.world.run.require(
        serial === job.serial,
        `job ${job.serial} has the result of job ${serial}`,
      )
    process.queue.run(dataOf(job), { ...job.options, timeoutMs: 10_000 }).then(check, ignore)
  }
}

/** Gives up on an add while it is in flight, and repeats it with its id, as the manual advises. The job may be done by then. */
async function addRepeatedly(process: QueueProcess): Promise<void> {
  const { world, member, clock, queue } = process
  const [job] = announce(process, [{ habit: 'quick', id: newId(process) }]) as [ModelJob]
  job.fate = 'unknown'
  for (const timeoutMs of [1, 10_000, 10_000]) {
    const { restoreCount } = world.model
    if (await queue.add(dataOf(job), { ...job.options, timeoutMs }).catch(ignore)) {
      world.run.note(`job ${job.serial} is stored`)
      job.fate = 'stored'
      job.mayBeLost = world.model.restoreCount > restoreCount
      return
    }
    await clock.sleep(member.random.integer(1, 1_000))
  }
}

/** Replaces a job that is likely to be running, and then looks at the list. */
async function addReplacing(process: QueueProcess): Promise<void> {
  const { world, member, clock, queue } = process
  const id = `latest of ${member.id}`
  await add(process, [{ habit: 'slow', id, replace: true, group: groupOf(process) }])
  await clock.sleep(member.random.integer(1, 100))
  await add(process, [
    { habit: 'slow', id, replace: true, delayMs: member.random.pick([0, 1_000]) },
  ])
  const page = await queue.list({ limit: 1_000, timeoutMs: 2_000 }).catch(ignore)
  const count = page?.jobs.filter((one) => one.id === id).length ?? 0
  world.run.require(count <= 1, `the id "${id}" is listed once, not ${count} times`)
}

/** If this process is the only worker, it knows all of these jobs at once, so their order is exact. */
async function addByPriority(process: QueueProcess): Promise<void> {
  const { rules } = process.world
  const computing = rules.habits.includes('computing') ? process.member.random.integer(0, 7) : -1
  const orders = Array.from({ length: 8 }, (_, at): Order => ({
    habit: at === computing ? 'computing' : 'quick',
    priority: at - 10,
  }))
  const jobs = announce(process, orders)
  if (process.isWorker && rules.workerCount === 1)
    for (const [at, job] of jobs.entries()) job.urgent = jobs.slice(0, at)
  await store(process, jobs)
}

function addWorkflows(process: QueueProcess): Promise<void> {
  return process.world.workflows.add(process)
}

function orderOf(process: QueueProcess): Order {
  const [{ world }, { random }] = [process, process.member]
  const computes = world.rules.habits.includes('computing') && random.chance(0.05)
  return {
    habit: computes ? 'computing' : random.chance(0.3) ? 'slow' : 'quick',
    key: random.chance(0.3) ? random.pick(['a', 'b', 'c', 'd']) : undefined,
    group: groupOf(process),
    priority: random.chance(0.2) ? random.integer(-1, 1) : undefined,
    delayMs: random.chance(0.1) ? random.integer(200, 2_000) : undefined,
    retry: random.chance(0.1) ? { attempts: 1 } : undefined,
  }
}

export function newId({ world }: QueueProcess): string {
  return `job ${world.model.jobs.length}`
}

export function announce({ world, member }: QueueProcess, orders: readonly Order[]): ModelJob[] {
  const jobs = world.model.onAdding(orders)
  const shown = jobs.map(({ serial, habit, options }) => ({ serial, habit, ...options }))
  world.run.note(`member ${member.id} adds ${JSON.stringify(shown)}`)
  return jobs
}

async function store({ world, queue }: QueueProcess, jobs: readonly ModelJob[]): Promise<void> {
  const [first] = jobs as [ModelJob]
  try {
    const added = await (jobs.length > 1
      ? queue.addAll(jobs.map((job) => ({ ...job.options, data: dataOf(job) })))
      : Promise.all([queue.add(dataOf(first), first.options)]))
    for (const [at, job] of jobs.entries()) {
      const { id, isNew } = added[at]!
      world.run.require(id === (job.id ??= id), `job ${job.serial} has the id ${id}`)
      job.fate = isNew || job.options.replace === true ? 'stored' : 'refused'
    }
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error
    const { added = [] } = error as Partial<AddAllError>
    const rest = error.outcome === 'unknown' ? 'unknown' : 'refused'
    for (const [at, job] of jobs.entries()) job.fate = at < added.length ? 'stored' : rest
  }
  world.run.note(`job ${first.serial} is ${first.fate}`)
}
