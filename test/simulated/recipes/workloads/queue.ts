/**
 * `queue`: members add jobs, work on them, and act as operators, while their processes are deployed or killed. The seed chooses
 * the limits, and the habits of the jobs. The parts are in ../queue, where model.ts judges each attempt.
 *
 * Liveness: after the faults the queue drains. Each stored job is then done or failed, and clearing those frees all bytes.
 */
import { CoordinationError } from 'conclave'
import { join, type ListedJob } from 'conclave/recipes'
import { BlockingClock } from '../blocking-clock.ts'
import { Database } from '../queue/database.ts'
import { mayBeMissing, QueueModel } from '../queue/model.ts'
import { deployDuringJob, jobsIn, operate } from '../queue/operators.ts'
import { QueueProcess, recoveryMs } from '../queue/process.ts'
import { addOne, dataOf, dayMs, produce } from '../queue/producers.ts'
import { addInTransaction } from '../queue/transactions.ts'
import { Workflows } from '../queue/workflows.ts'
import { drawRules, ignore, type World } from '../queue/world.ts'
import { type Member, type Recipe, type Run, type Workload } from '../recipe.ts'

/** From the end of the faults until `World.tamed`. */
const tameMs = 15_000
const drainMs = 100_000

export const recipe: Recipe = Object.assign(begin, {
  disasters: ['clock jumps', 'restore'] as const,
})

function begin(run: Run): Workload {
  let world: World | undefined
  let addingCount = 0
  const drained = new AbortController()

  return {
    work: async (member) => {
      const { id, random, quiet } = member
      const shared = (world ??= worldOf(run, member))
      const clock = new BlockingClock(run, member)
      const use = async (): Promise<void> => {
        for (let isFirst = true; !quiet.aborted;) {
          await clock.sleep(random.integer(1, 3_000))
          const process = shared.processes.get(id)
          if (process === undefined || process.isLeaving) continue
          // Most habits need much of the run to show their effects.
          await (isFirst ? addOne : produce)(process)
          isFirst = false
          if (random.chance(0.25)) await operate(process)
          else if (random.chance(0.4)) await addInTransaction(process)
        }
        addingCount -= 1
        if (id !== 1) return
        if (shared.rules.habits.includes('stubborn')) {
          // During faults, any deploy may count as a crash.
          await clock.sleep(recoveryMs)
          await deployDuringJob(shared.processes.get(id)!)
        }
        await drain(shared, () => addingCount > 0)
        drained.abort()
      }
      addingCount += 1
      await Promise.all([use(), keepRunning(shared, member, clock, drained.signal)])
    },
    onDisaster: (step) => {
      world?.model.onDisaster(step)
      world?.workflows.onDisaster(step)
      world?.database.onDisaster(step)
    },
    check: async (session) => {
      await using app = await join(async () => session, '/app', { clock: run.clock })
      await checkEnds(world!, app.queue('jobs'))
    },
  }
}

function worldOf(run: Run, { random, quiet }: Member): World {
  const rules = drawRules(random)
  run.note(`rules: ${JSON.stringify(rules)}`)
  const taming = new AbortController()
  quiet.addEventListener(
    'abort',
    () => void run.clock.sleep(tameMs).then(() => taming.abort(), ignore),
  )
  const model = new QueueModel(run, rules)
  const [workflows, database] = [new Workflows(run), new Database()]
  return { run, rules, model, workflows, database, processes: new Map(), tamed: taming.signal }
}

/** Starts one process of the member after the other, until the queue has drained. */
async function keepRunning(
  world: World,
  member: Member,
  clock: BlockingClock,
  drained: AbortSignal,
): Promise<void> {
  const { lifetime, killChance } = world.rules
  const { id, random, quiet } = member
  while (!drained.aborted) {
    const process = new QueueProcess(world, member, clock)
    await process.start()
    world.processes.set(id, process)
    const over = AbortSignal.any([process.alive, drained])
    const lifeMs = random.integer(2_000, lifetime === 'short' ? 12_000 : 80_000)
    await clock.sleep(lifeMs, over).catch(ignore)
    if (lifetime === 'endless' || (lifetime === 'varied' && quiet.aborted))
      await clock.sleep(dayMs, over).catch(ignore)
    if (process.isDead) await clock.sleep(random.integer(1, 1_000))
    else if (!quiet.aborted && random.chance(killChance)) process.kill()
    else await process.close(random.pick([0, 3_000]))
  }
}

/** Waits until no job is left to run. It hurries those with a long delay, as after the second crash of their worker. */
async function drain(world: World, isAdding: () => boolean): Promise<void> {
  const { run, model, workflows, database, processes } = world
  const untilMs = run.elapsedMs() + drainMs
  const call = { timeoutMs: 2_000 }
  const isFarOff = ({ dueAt }: ListedJob): boolean =>
    (dueAt?.getTime() ?? 0) > run.clock.now() + 30_000
  while (isAdding()) await run.clock.sleep(100)
  for (;;) {
    await run.clock.sleep(2_000)
    const process = processes.get(1)!
    const { queue } = process
    try {
      const rowCount = database.table.rows.length
      const counts = { ...(await queue.counts(call)), rowCount }
      if (rowCount + counts.waiting + counts.delayed + counts.running === 0) return
      run.require(run.elapsedMs() < untilMs, `the queue drains: ${JSON.stringify(counts)}`)
      if (counts.isPaused) await queue.resume(call)
      for (const [serial, job] of await jobsIn(queue, 'delayed', isFarOff)) {
        if (serial < 0) await workflows.hurry(process, serial, job)
        else {
          model.onHurrying(model.jobs[serial]!)
          await queue.retry(job.id, call)
        }
      }
    } catch (error) {
      // The process can end, and a session can still expire just after the faults.
      if (!(error instanceof CoordinationError)) throw error
    }
  }
}

async function checkEnds(world: World, queue: QueueProcess['queue']): Promise<void> {
  const { run, model, workflows } = world
  const failed = await jobsIn(queue, 'failed')
  model.checkEnds(failed)
  workflows.checkEnds()
  for (const job of model.jobs) {
    const { serial, options, fate, mayBeRewound } = job
    const isKept = options.keepMs !== undefined && fate === 'stored' && !failed.has(serial)
    if (!isKept || mayBeMissing(job) || mayBeRewound) continue
    const kept = await queue.get(options.id!)
    const isEvicted = kept === undefined && world.rules.maxBytes !== undefined
    run.require(
      isEvicted || kept?.result?.serial === serial,
      `job ${serial} is kept with its result`,
    )
    run.require(!(await queue.add(dataOf(job), options)).isNew, `job ${serial} keeps its id`)
  }
  const clearedCount = await queue.clear({ state: 'failed' })
  run.require(clearedCount === failed.size, `${failed.size} jobs have failed, not ${clearedCount}`)
  await queue.clear({ state: 'done' })
  // A job that was removed from a dead worker stays stored until another worker has noticed that death.
  queue.work(({ data }) => {
    run.require(false, `job ${data.serial} does not run after the queue has drained`)
    return data
  })
  const untilMs = run.elapsedMs() + 25_000
  for (let bytes; (bytes = (await queue.counts()).bytes) !== 0;) {
    run.require(run.elapsedMs() < untilMs, `an empty queue has 0 bytes, not ${bytes}`)
    await run.clock.sleep(1_000)
  }
}
