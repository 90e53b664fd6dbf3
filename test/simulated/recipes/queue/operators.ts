/** What operators do to a queue, while its workers and the other members continue. */
import type { ListedJob, QueueJobState } from 'conclave/recipes'
import type { QueueProcess } from './process.ts'
import { add, dayMs, newId } from './producers.ts'
import { ignore } from './world.ts'

const call = { timeoutMs: 5_000 }

export function operate(process: QueueProcess): Promise<void> {
  const ways = [pause, removeRecent, restartRunning, retryFailed, raceWithReplacements]
  return process.member.random.pick(ways)(process)
}

/** Deploys a worker during a job that ignores its signal, and that one crash would fail. */
export async function deployDuringJob(process: QueueProcess): Promise<void> {
  const { run, processes } = process.world
  const [job] = await add(process, [{ habit: 'stubborn', retry: { attempts: 3, crashes: 1 } }])
  await run.clock.sleep(500)
  const worker = processes.values().find((one) => one === job?.attempts[0]?.worker)
  if (worker?.isLeaving === false) await worker.close(0)
}

/** Returns the jobs in a state, by their serials. */
export async function jobsIn(
  queue: QueueProcess['queue'],
  state: QueueJobState,
  isWanted: (job: ListedJob) => boolean = () => true,
): Promise<Map<number, ListedJob>> {
  const found = new Map<number, ListedJob>()
  let after: string | undefined
  do {
    const page = await queue.list({ state, after, limit: 25, ...call })
    for (const { id } of page.jobs.filter(isWanted)) {
      const job = await queue.get(id, call)
      if (job?.state === state && isWanted(job)) found.set(job.data.serial, job)
    }
    after = page.next
  } while (after !== undefined)
  return found
}

async function pause({ world, member, clock, queue }: QueueProcess): Promise<void> {
  world.run.note(`member ${member.id} pauses`)
  await queue.pause(call).catch(ignore)
  await clock.sleep(member.random.integer(1, 1_000))
  await queue.resume(call).catch(ignore)
}

async function removeRecent(process: QueueProcess): Promise<void> {
  const { id, options } = process.member.random.pick(process.world.model.jobs.slice(-20))
  if (id !== undefined && options.replace !== true) await remove(process, id)
}

/** Cancels a job that is likely to be running, and adds its id again at once. */
async function restartRunning(process: QueueProcess): Promise<void> {
  const order = { habit: 'slow', id: newId(process) } as const
  await add(process, [order])
  await process.clock.sleep(process.member.random.integer(1, 100))
  await remove(process, order.id)
  await add(process, [order])
}

/** Retries a recent failed job. Sometimes a new job takes its id first. */
async function retryFailed(process: QueueProcess): Promise<void> {
  const { world, member, clock, queue } = process
  await add(process, [{ habit: 'doomed', id: newId(process) }])
  await clock.sleep(member.random.integer(1, 100))
  const failed = await jobsIn(queue, 'failed').catch(ignore)
  // The others are workflows that were cancelled.
  const serials = [...(failed?.keys() ?? [])].filter((serial) => serial >= 0)
  if (serials.length === 0) return
  const job = world.model.jobs[member.random.pick(serials.slice(-2))]!
  const { id, replace } = job.options
  if (id !== undefined && replace !== true && member.random.chance(0.7))
    await add(process, [{ habit: member.random.pick(['quick', 'slow'] as const), id }])
  const listed = (await jobsIn(queue, 'failed').catch(ignore))?.get(job.serial)
  if (listed === undefined) return
  world.run.note(`member ${member.id} retries job ${job.serial} as ${listed.id}`)
  const onAnswered = world.model.onOperating('retry', (job.id ??= listed.id))
  await queue.retry(listed.id, call).then(onAnswered, ignore)
}

/** The window of this race is a part of one commit, so it gets several tries. */
async function raceWithReplacements(process: QueueProcess): Promise<void> {
  for (let count = 0; count < 5 && !process.member.quiet.aborted; count += 1)
    await removeWhileReplaced(process)
}

/** One process debounces a job, and another reads and removes it. That job is there all the time. */
async function removeWhileReplaced(process: QueueProcess): Promise<void> {
  const { world, member, clock } = process
  const { restoreCount } = world.model
  const order = { habit: 'quick', id: newId(process), replace: true, delayMs: dayMs } as const
  const [first] = await add(process, [order])
  const other = world.processes.get((member.id % world.processes.size) + 1) ?? process
  const debounce = async (): Promise<void> => {
    for (let count = 0; count < 3; count += 1) await add(process, [order])
  }
  const race = async (): Promise<void> => {
    await clock.sleep(member.random.integer(1, 30) / 10)
    const isFound = await other.queue.get(order.id, call).then(Boolean, ignore)
    const isRemoved = await remove(other, order.id)
    if (first?.fate !== 'stored' || world.model.restoreCount > restoreCount) return
    world.run.require(isFound !== false, `get finds ${order.id} while it is being replaced`)
    world.run.require(isRemoved !== false, `remove finds ${order.id} while it is being replaced`)
  }
  await Promise.all([debounce(), race()])
  await remove(process, order.id)
}

/** Returns `undefined` if the call rejects. */
async function remove(
  { world, member, queue }: QueueProcess,
  id: string,
): Promise<boolean | undefined> {
  world.run.note(`member ${member.id} removes ${id}`)
  const onAnswered = world.model.onOperating('remove', id)
  const isRemoved = await queue.remove(id, call).catch(ignore)
  if (isRemoved !== undefined) onAnswered()
  return isRemoved
}
