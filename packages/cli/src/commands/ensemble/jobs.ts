/** `conclave jobs`: lists the jobs of `schedule`, starts and pauses one, and shows its history; lists stored plans. */
import type { JobState, Overview, Place } from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
import { wallMs } from '../../frame/clock.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { whileAnswered } from '../../frame/silence.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { historyText, jobsText, plansText } from './job-tables.ts'

const operations = {
  run: { method: 'runNow', done: 'requested' },
  pause: { method: 'pause', done: 'paused' },
  resume: { method: 'resume', done: 'resumed' },
} as const
const verbs = [...Object.keys(operations), 'history', 'plans']
/** Plans are printed page by page, because there can be many. */
const plansPerPage = 1_000

export const jobs = defineCommand({
  name: 'jobs',
  about: 'Lists scheduled jobs, runs or pauses one, or shows its history',
  form: '[run|pause|resume|history|plans] [PATH]',
  details: `Without a verb, it lists the jobs below PATH, those in trouble first. With a verb, PATH is that of a job, or its name if no
other job has it. run only stores the request: a process that schedules the job begins the run, also if the job is paused.
plans lists the stored plans of a function of app.schedules.`,
  examples: [
    'jobs',
    'jobs run invoices',
    'jobs pause /shop/jobs/invoices',
    'jobs history invoices',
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
  const found = await read(invocation, path)
  const nowMs = wallMs()
  const listed = troubledFirst(scheduledIn(found), nowMs).map((job) => {
    return { ...job, condition: jobCondition(job, nowMs) }
  })
  const stored = found.schedules.map((one) => {
    return { ...one, kind: 'schedules', condition: one.failedCount > 0 ? 'failed' : 'ok' }
  })
  await screen.write(
    isJson ? [...listed, ...stored].map(jsonLine).join('') : jobsText(listed, stored),
  )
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

async function read({ ensemble, limits, screen }: Invocation, path: string): Promise<Overview> {
  const reader = await ensemble.reader()
  const { overview } = await import('conclave/recipes')
  const found = await whileAnswered(reader, limits, (signal) => overview(reader, { path, signal }))
  if (!found.isComplete) {
    screen.note(`read only ${String(found.znodeCount)} znodes: pass a path for the others`)
  }
  return found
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
  const found = await read(invocation, isPath ? wanted : '/')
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
      onOneLine(`there is no ${what} ${given}${similar}; conclave jobs lists them`),
    )
  }
  if (isPath || (other === undefined && found.isComplete)) return path
  throw new UsageError(
    onOneLine(
      `more than one ${what} can have the name ${given}; pass its path: ${paths.join(', ')}`,
    ),
  )
}
