/** The function of the workers. It acts out each job's habit, and tells the model of each start and end. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { QueueJob } from 'conclave/recipes'
import type { Attempt, Ending, ModelJob } from './model.ts'
import type { JobResult, QueueProcess } from './process.ts'
import { ignore, type JobData } from './world.ts'

const enteredJob = new AsyncLocalStorage<number>()

/** Most jobs return at once, and without a promise, so that workers prefetch. */
export function perform(
  process: QueueProcess,
  job: QueueJob<JobData>,
): JobResult | Promise<JobResult> {
  if (process.isDead) return never()
  const { world, member, clock, session } = process
  const { run, model } = world
  const { serial } = job.data
  if (serial < 0) return world.workflows.perform(process, job)
  const startMs = clock.monotonic()
  const attempt: Attempt = { job, worker: process, certain: session.certain(), startMs }
  run.note(`member ${member.id} starts job ${serial}, attempt ${job.attempt}, token ${job.token}`)
  const entered = enteredJob.getStore()
  run.require(entered === undefined, `job ${serial} does not see what job ${entered} has entered`)
  enteredJob.enterWith(serial)
  model.onStarted(attempt)
  const acted = act(process, job, model.jobs[serial]!)
  if (typeof acted !== 'string')
    return acted.then((ending) => end(process, attempt, ending, { serial }))
  return end(process, attempt, acted, Object.assign(process.scratch, { serial }))
}

function end(
  process: QueueProcess,
  attempt: Attempt,
  ending: Ending,
  result: JobResult,
): JobResult | Promise<never> {
  if (process.isDead) return never()
  const { run, model, rules } = process.world
  const { job } = attempt
  run.note(`member ${process.member.id} ends job ${job.data.serial}: ${ending}`)
  model.onEnded(attempt, ending)
  switch (ending) {
    case 'returned': {
      const { id, keepMs } = model.jobs[job.data.serial]!.options
      if (rules.maxBytes === undefined || id === undefined || keepMs === undefined) return result
      return { ...result, padding: ' '.repeat(rules.maxBytes / 5) }
    }
    case 'stopped':
      throw job.signal.reason
    case 'later':
      throw job.later(300)
    case 'fatal':
      throw job.fatal('it is hopeless')
    case 'threw':
      throw new Error('it has failed')
  }
}

function act(
  process: QueueProcess,
  job: QueueJob<JobData>,
  known: ModelJob,
): Ending | Promise<Ending> {
  const { world, member, clock } = process
  const { random, quiet } = member
  const ending = random.chance(0.8)
    ? 'returned'
    : random.pick(['threw', 'threw', 'later', 'fatal'] as const)
  const count = known.attempts.length
  if (random.chance(0.1)) job.progress('half')
  switch (world.tamed.aborted ? 'quick' : known.habit) {
    case 'quick':
      return random.chance(0.04) ? saveSteps(process, job, known).then(() => ending) : ending
    case 'slow':
      return clock
        .sleep(random.integer(1, 300))
        .then(() => (job.signal.aborted ? 'stopped' : ending))
    case 'long':
      return runLong(process, job, known, ending)
    case 'stubborn':
      return ignoreSignal(process, random.pick([8_000, 45_000]), ending)
    case 'computing':
      clock.block(random.pick([150, 150, 900]))
      return ending
    case 'freezing':
      if (count === 1 && !quiet.aborted) clock.block(12_000)
      if (random.chance(0.5)) return ignoreSignal(process, 35_000, ending)
      return random.chance(0.5) ? ending : runLong(process, job, known, ending)
    case 'doomed':
      return count === 1 ? 'fatal' : ending
    case 'deadly':
      if (count === 1 || count === 3) process.kill()
      return count === 2 ? 'later' : 'returned'
  }
}

async function saveSteps(
  { world }: QueueProcess,
  job: QueueJob<JobData>,
  known: ModelJob,
): Promise<void> {
  const { step: first } = job.data
  for (const step of [first + 1, first + 2]) {
    const saving = job.update({ ...job.data, step: job.data.step + 1 })
    if (!(await saving.then(() => true, ignore))) return
    world.run.require(job.data.step === step, `job ${known.serial} sees the data of its update`)
    known.savedStep = step
  }
}

async function ignoreSignal(
  { world, clock }: QueueProcess,
  ms: number,
  ending: Ending,
): Promise<Ending> {
  await clock.sleep(ms, world.tamed).catch(ignore)
  return ending
}

/** If the loss of the session cuts the attempt short, `onError` has to hear of that. */
async function runLong(
  process: QueueProcess,
  job: QueueJob<JobData>,
  known: ModelJob,
  ending: Ending,
): Promise<Ending> {
  const { world, member, clock } = process
  await clock.sleep(20_000, AbortSignal.any([job.signal, member.quiet])).catch(ignore)
  if (!job.signal.aborted) return ending
  const reportCount = process.reports.length
  const checkReport = (): void => {
    const isTold = process.reports.slice(reportCount).includes(`job ${job.id} of queue jobs`)
    world.run.require(
      isTold || process.isLeaving || known.mayBeGone,
      `job ${known.serial} is not interrupted in silence`,
    )
  }
  clock.sleep(1).then(checkReport, ignore)
  return 'stopped'
}

export function never(): Promise<never> {
  return new Promise(ignore)
}
