/**
 * `conclave jobs`: lists, runs, pauses and removes scheduled jobs, and shows their history. It also handles
 * the stored schedules of `app.schedules`, each identified by a key.
 */
import type {
  JobControl,
  JobState,
  Overview,
  Place,
  PlanControl,
  StoredPlan,
} from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
import { wallMs } from '../../frame/clock.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { shellWord, jsonLine, onOneLine, printable } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { historyText, jobsText, storedSchedulesText } from './job-tables.ts'
import { incompleteScanSuffix, findItem, readOverview } from './read-overview.ts'

const operations = {
  run: { method: 'runNow', done: 'requested' },
  pause: { method: 'pause', done: 'paused' },
  resume: { method: 'resume', done: 'resumed' },
} as const
const verbs = [...Object.keys(operations), 'remove', 'history', 'plans']
/** Schedules are printed page by page, because there can be many. */
const schedulesPerPage = 1_000
const jobKind = { what: 'job', command: 'jobs', listOf: scheduledIn, hintFor }

export const jobs = defineCommand({
  name: 'jobs',
  about: 'Lists scheduled jobs, runs, pauses or removes one, or shows its history',
  form: '[run|pause|resume|remove|history|plans] [PATH]',
  flags: {
    key: {
      value: 'KEY',
      about: 'operate this stored schedule; PATH is then that of a function of app.schedules',
    },
  },
  details: `Without a verb, it lists the jobs below PATH, those in trouble first. With a verb, PATH is that of a job, or its name if no
other job has it. run only stores the request: a process that schedules the job begins the run, also if the job is paused.
remove deletes the record of a job that no process schedules any more.
plans lists the stored schedules of a function of app.schedules.`,
  examples: [
    'jobs',
    'jobs run invoices',
    'jobs pause /shop/jobs/invoices',
    'jobs history invoices',
    'jobs remove old-report',
    'jobs plans tenant-report',
    'jobs run tenant-report --key acme',
    `jobs --json | jq -r 'select(.condition != "ok") | .path'`,
  ],
  isWriting: true,
  async run(invocation) {
    const { values, flags, limits, screen, isJson } = invocation
    const [verb = '/', given] = values
    if (flags.key !== undefined && (given === undefined || verb === 'plans')) {
      throw new UsageError('--key goes with run, pause, resume, remove and history')
    }
    if (given === undefined && verb.startsWith('/')) return list(invocation, pathFrom(verb))
    if (given === undefined || !verbs.includes(verb)) {
      const similar = verbs.includes(verb) ? '' : suggestion(verb, verbs)
      throw new UsageError(`write jobs /PATH, or jobs ${verbs.join('|')} JOB${similar}`)
    }
    if (verb === 'plans') return listStored(invocation, given)
    const control = await controlOf(invocation, given, flags.key)
    const { path } = control
    if (verb === 'remove') return remove(invocation, control)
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

/** Returns the handle for operating a job, or a stored schedule if `key` is given. Throws if it does not exist. */
async function controlOf(
  invocation: Invocation,
  given: string,
  key: string | undefined,
): Promise<JobControl | PlanControl> {
  const recipes = await import('conclave/recipes')
  if (key === undefined) {
    const { path } = await findItem(invocation, given, jobKind)
    return new recipes.JobControl(await invocation.ensemble.session(), path)
  }
  const { path } = await findSchedules(invocation, given)
  const control = new recipes.PlanControl(await invocation.ensemble.session(), path, key)
  if ((await control.get(invocation.limits)) !== undefined) return control
  throw new UsageError(
    onOneLine(`${path} has no schedule ${key}; conclave jobs plans ${shellWord(path)} lists them`),
  )
}

function findSchedules(invocation: Invocation, given: string): Promise<Place> {
  const what = 'function with stored schedules'
  return findItem(invocation, given, { what, command: 'jobs', listOf: (one) => one.schedules })
}

async function list(invocation: Invocation, path: string): Promise<undefined> {
  const { screen, isJson } = invocation
  const { jobCondition, troubledFirst } = await import('conclave/internal')
  const found = await readOverview(invocation, path)
  const nowMs = wallMs()
  const listed = troubledFirst(scheduledIn(found), nowMs).map((job) => {
    return { ...job, condition: jobCondition(job, nowMs) }
  })
  const stored = found.schedules.map((one) => {
    return { ...one, kind: 'schedules', condition: jobCondition(one, nowMs) }
  })
  const text = jobsText(listed, stored) || `there are no jobs${incompleteScanSuffix(found)}\n`
  await screen.write(isJson ? [...listed, ...stored].map(jsonLine).join('') : text)
  return undefined
}

async function listStored(invocation: Invocation, given: string): Promise<undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const { path } = await findSchedules(invocation, given)
  const { listPlans } = await import('conclave/recipes')
  const session = await ensemble.session()
  let after: string | undefined
  do {
    const { plans: schedules, next } = await listPlans(session, path, {
      ...limits,
      after,
      limit: schedulesPerPage,
    })
    await screen.write(
      isJson
        ? schedules.map(scheduleLine).join('')
        : storedSchedulesText(schedules, after === undefined),
    )
    after = next
  } while (after !== undefined)
  return undefined
}

function scheduleLine(schedule: StoredPlan): string {
  const { data } = schedule
  return jsonLine(data === undefined ? schedule : { ...schedule, data: printable(data) })
}

/** Deletes a stored schedule, or a job's record and history. A process that still schedules the job recreates them. */
async function remove(
  invocation: Invocation,
  control: JobControl | PlanControl,
): Promise<number | undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const { path } = control
  const session = await ensemble.session()
  // Starting a run bumps the version, so the conditional delete cannot race with a new run.
  const { version } = (await session.get(path, { ...limits, read: 'linearizable' })).stat
  const running = (await control.history(limits)).find(({ state }) => state === 'running')
  if (running !== undefined) {
    screen.note(
      onOneLine(`conclave: ${running.by} is running ${path}: wait, or stop it in the service`),
    )
    return exitCodes.refused
  }
  await session.delete(path, { ...limits, version, recursive: true })
  await screen.write(
    isJson ? jsonLine({ path, result: 'removed' }) : `removed ${onOneLine(path)}\n`,
  )
  return undefined
}

function hintFor({ schedules }: Overview, given: string): string | undefined {
  if (!schedules.some(({ name, path }) => name === given || path === given)) return undefined
  return `${given} has stored schedules: name one with --key; conclave jobs plans ${shellWord(given)} lists them`
}

function scheduledIn({ jobs: all }: Overview): readonly JobState[] {
  return all.filter(({ kind }) => kind === 'schedule')
}
