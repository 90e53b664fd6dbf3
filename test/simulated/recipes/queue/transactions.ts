/**
 * Jobs that members add in transactions, through an outbox table in memory. The model knows such a job as refused until its
 * commit, and as stored from then on. So a row that runs early, twice or never fails the run.
 */
import { CoordinationError } from 'conclave'
import type { QueueProcess } from './process.ts'
import { announce, dataOf, dayMs, groupOf, newId, type Order } from './producers.ts'
import { ignore } from './world.ts'

export async function addInTransaction(process: QueueProcess): Promise<void> {
  const { world, member, clock, queue } = process
  const { random } = member
  const { restoreCount } = world.model
  const transaction = world.database.table.begin()
  const jobs = announce(process, ordersOf(process))
  for (const job of jobs) job.fate = 'refused'
  const list = jobs.map((job) => ({ ...job.options, data: dataOf(job) }))
  const added = await queue.addAll(list, { tx: transaction.tx }).catch((error: unknown) => {
    if (!(error instanceof CoordinationError)) throw error
  })
  await clock.sleep(random.pick([1, 20, 300]))
  const isOpen = !process.isDead && world.model.restoreCount === restoreCount
  if (added === undefined || !isOpen || random.chance(0.15)) return
  transaction.commit()
  world.run.note(`job ${jobs[0]!.serial} is committed`)
  for (const [at, job] of jobs.entries()) [job.fate, job.id] = ['stored', added[at]!.id]
  if (!member.quiet.aborted && !process.isLeaving && random.chance(world.rules.killChance / 4))
    process.kill()

  const kept = jobs.find(({ options }) => options.keepMs !== undefined)
  if (kept === undefined) return
  const other = random.pick([...world.processes.values()])
  const isFound = await other.queue.get(kept.id!, { timeoutMs: 2_000 }).then(Boolean, ignore)
  const mayBeMissing = kept.mayBeGone || world.model.restoreCount > restoreCount
  world.run.require(isFound !== false || mayBeMissing, `get finds job ${kept.serial} at once`)
}

/** Their keys are their own, because a job without `tx` may overtake a committed row. */
function ordersOf(process: QueueProcess): Order[] {
  const { random } = process.member
  if (random.chance(0.3)) return [{ habit: 'quick', id: newId(process), keepMs: dayMs }]
  return Array.from({ length: random.integer(1, 5) }, () => ({
    habit: 'quick',
    group: groupOf(process),
    key: random.chance(0.3) ? random.pick(['committed a', 'committed b']) : undefined,
  }))
}
