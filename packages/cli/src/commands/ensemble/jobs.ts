/** `conclave jobs`: lists the jobs of `schedule`, starts and pauses one, and shows its history; lists stored plans. */
import type { JobState, Overview, Place } from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
import { wallMs } from '../../frame/clock.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { historyText, jobsText, plansText } from './job-tables.ts'
import { asFarAsRead, readOverview } from './read-overview.ts'

const operations = {
  run: { method: 'runNow', done: 'requested' },
  pause: { method: 'pause', done: 'paused' },
  resume: { method: 'resume', done: 'resumed' },
} as const
const verbs = [...Object.keys(operations), 'remove', 'history', 'plans']
/** Plans are printed page by page, because there can be many. */
const plansPerPage = 1_000

export const jobs = defineCommand({
  name: 'jobs',
  about: 'Lists scheduled jobs, runs, pauses or removes one, or shows its history',
  form: '[run|pause|resume|remove|history|plans] [PATH]',
  details: `Without a verb, it lists the jobs below PATH, those in trouble first. With a verb, PATH is that of a job, or its name if no
other job has it. run only stores the request: a process that schedules the job begins the run, also if the job is paused.
remove deletes the record of a job that no process schedules any more.
plans lists the stored plans of a function of app.schedules.`,
  examples: [
    'jobs',
    'jobs run invoices',
    'jobs pause /shop/jobs/invoices',
    'jobs history invoices',
    'jobs remove old-report',
    'jobs plans tenant-report',
    `jobs --json | jq -r 'select(.condition != "ok") | .path'`,
  ],
  isWriting: true,
  async run(invocation) {
    const { values, ensemble, limits, screen, isJson } = invocation
    const [verb = '/', given] = values
    if (given === undefined && verb.startsWith('/')) return list(invocation, pathFrom(verb))
    if (given === undefined || !verbs.includes(verb)) {
      const similar = verbs.includes(verb) ? '' : suggestion(verb, verbs)
      throw new UsageError(`write jobs /PATH, or jobs ${verbs.join('|')} JOB${similar}`)
    }
    if (verb === 'plans') return listStored(invocation, given)
    const path = await findPath(invocation, given, 'job', scheduledIn)
    if (verb === 'remove') return remove(invocation, path)
    const { JobControl } = await import('conclave/recipes')
    const control = new JobControl(await ensemble.session(), path)
    if (verb === 'history') {
      const records = await control.history(limits)
      await screen.write(isJson ? records.map(jsonLine).join('') : historyText(records))
    } else {
      const { method, done } = operations[verb as keyof typeof operations]
      await control[method](limits)
      await screen.write(isJson ? jsonLine({ path, result: done }) : `${done} ${onOneLine(path)}\n`)
    }
    return undefined
  },
})

async function list(invocation: Invocation, path: string): Promise<undefined> {
  const { screen, isJson } = invocation
  const { jobCondition, troubledFirst } = await import('conclave/recipes')
  const found = await readOverview(invocation, path)
  const nowMs = wallMs()
  const listed = troubledFirst(scheduledIn(found), nowMs).map((job) => {
    return { ...job, condition: jobCondition(job, nowMs) }
  })
  const stored = found.schedules.map((one) => {
    return { ...one, kind: 'schedules', condition: one.failedCount > 0 ? 'failed' : 'ok' }
  })
  const text = jobsText(listed, stored) || `there are no jobs${asFarAsRead(found)}\n`
  await screen.write(isJson ? [...listed, ...stored].map(jsonLine).join('') : text)
  return undefined
}

async function listStored(invocation: Invocation, given: string): Promise<undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const path = await findPath(
    invocation,
    given,
    'function with stored plans',
    (one) => one.schedules,
  )
  const { listPlans } = await import('conclave/recipes')
  const session = await ensemble.session()
  let after: string | undefined
  do {
    const { plans, next } = await listPlans(session, path, {
      ...limits,
      after,
      limit: plansPerPage,
    })
    await screen.write(
      isJson ? plans.map(jsonLine).join('') : plansText(plans, after === undefined),
    )
    after = next
  } while (after !== undefined)
  return undefined
}

/** Deletes the record and the history of a job. A process that still schedules it creates them again. */
async function remove(invocation: Invocation, path: string): Promise<number | undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const session = await ensemble.session()
  // The version changes when a run begins.
  const { version } = (await session.get(path, { ...limits, read: 'linearizable' })).stat
  const job = (await readOverview(invocation, path)).jobs.find((one) => one.path === path)
  if (job?.state === 'running') {
    screen.note(
      onOneLine(`conclave: ${job.by} is running ${path}: stop the job in the service first`),
    )
    return exitCodes.refused
  }
  await session.delete(path, { ...limits, version, recursive: true })
  await screen.write(
    isJson ? jsonLine({ path, result: 'removed' }) : `removed ${onOneLine(path)}\n`,
  )
  return undefined
}

function scheduledIn({ jobs: all }: Overview): readonly JobState[] {
  return all.filter(({ kind }) => kind === 'schedule')
}

/** Returns the path of the `what` with this path or name. Throws unless there is exactly one. */
async function findPath(
  invocation: Invocation,
  given: string,
  what: string,
  listOf: (found: Overview) => readonly Place[],
): Promise<string> {
  const isPath = given.startsWith('/')
  const wanted = isPath ? pathFrom(given) : given
  const found = await readOverview(invocation, isPath ? wanted : '/')
  const all = listOf(found)
  const paths = all
    .filter((one) => (isPath ? one.path : one.name) === wanted)
    .map(({ path }) => path)
  const [path, other] = paths
  if (path === undefined) {
    const similar = suggestion(
      given,
      all.map(({ name }) => name),
    )
    throw new UsageError(
      onOneLine(
        `there is no ${what} ${given}${asFarAsRead(found)}${similar}; conclave jobs lists them`,
      ),
    )
  }
  if (isPath || (other === undefined && found.isComplete)) return path
  throw new UsageError(
    onOneLine(
      `more than one ${what} can have the name ${given}; pass its path: ${paths.join(', ')}`,
    ),
  )
}
