/** `conclave queues`: counts and lists the jobs of work queues, groups their errors, retries and removes them, and pauses or deletes a queue. */
import type { ListedJob, Overview, QueueControl, QueueState } from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { wallMs } from '../../frame/clock.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { whileResponsive } from '../../frame/silence.ts'
import {
  jsonLine,
  onOneLine,
  printable,
  shellWord,
  tableOf,
  timeText,
} from '../../text/printable.ts'
import { withAclOf } from '../owners/app-path.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { errorText } from './job-tables.ts'
import { findItem, incompleteScanSuffix, readOverview } from './read-overview.ts'

const states = ['waiting', 'delayed', 'running', 'failed', 'done'] as const
const queueFlags = {
  state: {
    value: 'STATE',
    about: `with list or clear: only the jobs that are ${states.join(', ')}`,
  },
  error: {
    value: 'ID',
    about: 'with list, retry-all or clear: only the jobs of this line of queues errors',
  },
  newest: { about: 'with list: the newest jobs first' },
  'older-than-ms': {
    value: 'N',
    about: 'with clear: only the jobs that ended, or else were added, at least N ms ago',
  },
  'drop-jobs': { about: 'with delete: deletes the jobs of the queue too' },
} as const
const verbsOfFlags: Readonly<Record<keyof typeof queueFlags, readonly string[]>> = {
  state: ['list', 'clear'],
  error: ['list', 'retry-all', 'clear'],
  newest: ['list'],
  'older-than-ms': ['clear'],
  'drop-jobs': ['delete'],
}

type QueuesInvocation = Invocation<typeof queueFlags>
type Run = (invocation: QueuesInvocation, path: string) => Promise<number | undefined>

const verbs = new Map<string, readonly [form: string, run: Run]>([
  ['list', ['list QUEUE', listJobs]],
  ['errors', ['errors QUEUE', listErrors]],
  ['get', ['get QUEUE ID', get]],
  ['retry', ['retry QUEUE ID', changeJob('retry', 'retried', 'failed or delayed job')]],
  ['retry-all', ['retry-all QUEUE', retryAll]],
  ['remove', ['remove QUEUE ID', changeJob('remove', 'removed', 'job')]],
  ['clear', ['clear QUEUE', clear]],
  ['pause', ['pause QUEUE', changeQueue('pause', 'paused')]],
  ['resume', ['resume QUEUE', changeQueue('resume', 'resumed')]],
  ['delete', ['delete QUEUE', deleteQueue]],
])
const queueKind = { what: 'queue', command: 'queues', listOf: (found: Overview) => found.queues }
const jobsPerPage = 1_000

export const queues = defineCommand({
  name: 'queues',
  about: 'Lists work queues or their jobs, retries or removes jobs, or pauses or deletes a queue',
  form: '[list|errors|get|retry|retry-all|remove|clear|pause|resume|delete] [QUEUE] [ID]',
  flags: queueFlags,
  details: `Without a verb, it counts the jobs of the queues below a path, those in trouble first. QUEUE is the path of a queue, or
its name if no other queue has it. list shows jobs with their steps and errors; only get shows a job's data.
errors counts the jobs that have failed or wait for a retry by their errors, the most frequent first.
retry gives a failed job all its attempts again, or makes a delayed or sleeping one due. remove also aborts a job that is running.
retry-all retries every failed job, and clear removes every job in the state that --state names.
delete refuses a queue that has a worker, and without --drop-jobs one that has jobs.
The exit code of get, retry and remove is 1 if there is no such job.`,
  examples: [
    'queues',
    'queues list mails --state failed',
    'queues errors mails',
    'queues get mails order-7',
    'queues retry mails order-7',
    'queues clear mails --state failed',
    'queues pause /shop/queues/mails',
    `queues --json | jq -r 'select(.condition != "ok") | .path'`,
  ],
  isWriting: true,
  async run(invocation) {
    const { values, flags } = invocation
    const [first = '/', given = ''] = values
    const [form, run] = first.startsWith('/') ? ['/PATH'] : (verbs.get(first) ?? [])
    if (form === undefined) {
      const known = [...verbs.keys()]
      throw new UsageError(
        `write queues /PATH, or queues ${known.join('|')} QUEUE${suggestion(first, known)}`,
      )
    }
    for (const [flag, allowed] of Object.entries(verbsOfFlags)) {
      const value = flags[flag as keyof typeof queueFlags]
      if (value !== undefined && value !== false && !allowed.includes(first))
        throw new UsageError(`--${flag} goes only with queues ${allowed.join(', ')}`)
    }
    if (values.length > 0 && values.length !== form.split(' ').length)
      throw new UsageError(`write queues ${form}`)
    if (run === undefined) return listQueues(invocation, pathFrom(first))
    return run(invocation, (await findItem(invocation, given, queueKind)).path)
  },
})

async function listQueues(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const { countQueues, queueConditions } = await import('conclave/internal')
  const found = await readOverview(invocation, path)
  const reader = await ensemble.reader()
  const paths = found.queues.map((one) => one.path)
  const counted = await whileResponsive(reader, limits, (signal) =>
    countQueues(reader, paths, wallMs(), { signal }),
  )
  const all = counted.map((queue) => {
    const conditions = queueConditions(queue)
    return { ...queue, condition: conditions[0], conditions }
  })
  const heading = [
    'QUEUE',
    'CONDITION',
    'WAITING',
    'OLDEST',
    'DELAYED',
    'RETRYING',
    'RUNNING',
    'FAILED',
    'WORKERS',
    'USED',
  ]
  if (isJson) await screen.write(all.map(jsonLine).join(''))
  else if (all.length === 0) screen.note(`no queues${incompleteScanSuffix(found)}`)
  else await screen.write(tableOf(all.map(rowOfQueue), heading))
}

function rowOfQueue(queue: QueueState & { readonly conditions: string[] }): readonly string[] {
  const { path, conditions, waiting, oldestWaitingMs, delayed, retrying, running, failed } = queue
  const oldest = oldestWaitingMs === undefined ? '-' : `${(oldestWaitingMs / 1_000).toFixed(0)} s`
  const used = `${((100 * queue.bytes) / queue.maxBytes).toFixed(0)} %`
  const counts = [waiting, oldest, delayed, retrying, running, failed, queue.workers]
  return [path, conditions.join(), ...counts, used].map(String)
}

function stateOf({ flags }: QueuesInvocation): (typeof states)[number] | undefined {
  const state = states.find((one) => one === flags.state)
  if (state === flags.state) return state
  throw new UsageError(
    onOneLine(`--state is ${String(flags.state)}: write one of ${states.join(', ')}`),
  )
}

async function listJobs(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, flags, screen, isJson } = invocation
  const [state, error] = [stateOf(invocation), flags.error]
  const order = flags.newest ? 'newest' : 'oldest'
  const queue = await controlOf(invocation, path, 'read')
  let after: string | undefined
  do {
    const { jobs, next } = await queue.list({
      ...limits,
      state,
      error,
      order,
      after,
      limit: jobsPerPage,
    })
    const heading =
      after === undefined
        ? [
            'ID',
            'STATE',
            'ATTEMPTS',
            'ADDED',
            'DUE',
            'STARTED',
            'ENDED',
            'KEY',
            'GROUP',
            'STEP',
            'ERROR',
          ]
        : undefined
    if (isJson) await screen.write(jobs.map(lineOfJob).join(''))
    else if (jobs.length > 0) await screen.write(tableOf(jobs.map(rowOfJob), heading))
    else if (after === undefined) screen.note(state === undefined ? 'no jobs' : `no ${state} jobs`)
    after = next
  } while (after !== undefined)
}

async function listErrors(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, screen, isJson } = invocation
  const groups = await (await controlOf(invocation, path, 'read')).errors(limits)
  const rows = groups.map(({ id, failed, retrying, error }) =>
    [id, failed, retrying, errorText(error)].map(String),
  )
  if (isJson) await screen.write(groups.map(jsonLine).join(''))
  else if (groups.length === 0) screen.note('no job has failed or waits for a retry')
  else await screen.write(tableOf(rows, ['ID', 'FAILED', 'RETRYING', 'ERROR']))
}

function lineOfJob(job: ListedJob): string {
  return jsonLine({ ...job, progress: printable(job.progress) })
}

function rowOfJob({
  id,
  state,
  attempts,
  addedAt,
  dueAt,
  startedAt,
  endedAt,
  key,
  group,
  step,
  error,
  onFailed,
}: ListedJob): readonly string[] {
  const times = [addedAt, dueAt, startedAt, endedAt].map((time) => timeText(time?.getTime()))
  const shown = onFailed === undefined ? state : `${state}, onFailed ${onFailed}`
  const at = step === undefined ? '-' : `${step.type} ${step.name}`
  return [id, shown, String(attempts), ...times, key ?? '-', group ?? '-', at, errorText(error)]
}

async function get(invocation: QueuesInvocation, path: string): Promise<number | undefined> {
  const {
    values: [, , id = ''],
    limits,
    screen,
  } = invocation
  const job = await (await controlOf(invocation, path, 'read')).get(id, limits)
  if (job === undefined) return refuseMissing(invocation, 'job')
  await screen.write(
    lineOfJob({ ...job, ...{ data: printable(job.data), result: printable(job.result) } }),
  )
  return undefined
}

function changeJob(method: 'retry' | 'remove', result: string, what: string): Run {
  return async (invocation, path) => {
    const {
      values: [, , id = ''],
      limits,
      screen,
      isJson,
    } = invocation
    const queue = await controlOf(invocation, path, 'write')
    if (!(await queue[method](id, limits))) {
      const refusal = method === 'retry' ? refusalOfRetry(await queue.get(id, limits)) : undefined
      if (refusal === undefined) return refuseMissing(invocation, what)
      screen.note(onOneLine(`conclave: ${refusal}`))
      return exitCodes.refused
    }
    await screen.write(isJson ? jsonLine({ path, id, result }) : `${result} ${onOneLine(id)}\n`)
    return undefined
  }
}

/** Explains why `retry` has returned false for a job that is failed or delayed. */
function refusalOfRetry(job: ListedJob | undefined): string | undefined {
  if (job?.state === 'failed')
    return `the failed job ${job.id} is a child, or a newer job has its id; retry its parent, or retry it once that job is gone`
  if (job?.state === 'delayed' && job.step?.type === 'run')
    return `job ${job.id} waits for the children of ${job.step.name}; retry or remove those`
  if (job?.state !== 'delayed' || job.step?.type !== 'waitFor') return undefined
  return `job ${job.id} waits for the signal ${job.step.name}; let the service send it, or remove the job`
}

async function retryAll(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { ensemble, limits, flags } = invocation
  const queue = await controlOf(invocation, path, 'write')
  const count = await whileResponsive(await ensemble.session(), limits, (signal) =>
    queue.retryAll({ signal, ...(flags.error !== undefined && { error: flags.error }) }),
  )
  await writeCount(invocation, path, 'retried', count)
}

async function clear(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const state = stateOf(invocation)
  if (state === undefined) throw new UsageError('write queues clear QUEUE --state STATE')
  const { limits, flags } = invocation
  const olderThanMs = wholeNumber(flags['older-than-ms'], '--older-than-ms')
  const queue = await controlOf(invocation, path, 'write')
  const options = {
    ...limits,
    state,
    ...(flags.error !== undefined && { error: flags.error }),
    ...(olderThanMs !== undefined && { olderThanMs }),
  }
  await writeCount(invocation, path, 'removed', await queue.clear(options))
}

async function writeCount(
  { screen, isJson }: QueuesInvocation,
  path: string,
  result: string,
  count: number,
): Promise<void> {
  const text = `${result} ${String(count)} ${count === 1 ? 'job' : 'jobs'}\n`
  await screen.write(isJson ? jsonLine({ path, result, count }) : text)
}

function changeQueue(method: 'pause' | 'resume', result: string): Run {
  return async (invocation, path) => {
    const { limits, screen, isJson } = invocation
    await (await controlOf(invocation, path, 'write'))[method](limits)
    await screen.write(isJson ? jsonLine({ path, result }) : `${result} ${onOneLine(path)}\n`)
    return undefined
  }
}

async function deleteQueue(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, flags, screen, isJson } = invocation
  const queue = await controlOf(invocation, path, 'write')
  await queue.delete({ ...limits, dropJobs: flags['drop-jobs'] })
  await screen.write(
    isJson ? jsonLine({ path, result: 'deleted' }) : `deleted ${onOneLine(path)}\n`,
  )
  return undefined
}

/** The znodes that a write creates get the ACL of the queue. */
async function controlOf(
  { ensemble, limits }: QueuesInvocation,
  path: string,
  access: 'read' | 'write',
): Promise<QueueControl> {
  const session = await ensemble.session()
  const { openQueue } = await import('conclave/internal')
  return openQueue(
    access === 'write' ? await withAclOf(session, path, limits) : session,
    path,
    limits,
  )
}

function refuseMissing(
  { screen, values: [, queue = '', id] }: QueuesInvocation,
  what: string,
): number {
  screen.note(
    onOneLine(
      `conclave: there is no ${what} ${String(id)}; conclave queues list ${shellWord(queue)} lists the jobs`,
    ),
  )
  return exitCodes.refused
}
