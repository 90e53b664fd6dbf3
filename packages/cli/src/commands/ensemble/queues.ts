/** `conclave queues`: counts and lists the jobs of work queues, retries and removes them, and pauses or deletes a queue. */
import type { ListedJob, Overview, QueueControl, QueueState } from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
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
  'drop-jobs': { about: 'with delete: deletes the jobs of the queue too' },
} as const

type QueuesInvocation = Invocation<typeof queueFlags>
type Run = (invocation: QueuesInvocation, path: string) => Promise<number | undefined>

const verbs = new Map<string, readonly [form: string, run: Run]>([
  ['list', ['list QUEUE', listJobs]],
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
const retriesAtOnce = 100

export const queues = defineCommand({
  name: 'queues',
  about: 'Lists work queues or their jobs, retries or removes jobs, or pauses or deletes a queue',
  form: '[list|get|retry|retry-all|remove|clear|pause|resume|delete] [QUEUE] [ID]',
  flags: queueFlags,
  details: `Without a verb, it counts the jobs of the queues below a path, those in trouble first. QUEUE is the path of a queue, or
its name if no other queue has it. list shows jobs with their steps and errors; only get shows a job's data.
retry gives a failed job all its attempts again, or makes a delayed or sleeping one due. remove also aborts a job that is running.
retry-all retries every failed job, and clear removes every job in the state that --state names.
delete refuses a queue that has a worker, and without --drop-jobs one that has jobs.
The exit code of get, retry and remove is 1 if there is no such job.`,
  examples: [
    'queues',
    'queues list mails --state failed',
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
    if (flags.state !== undefined && first !== 'list' && first !== 'clear')
      throw new UsageError(
        '--state goes only with queues list and clear; retry-all retries all failed jobs',
      )
    if (flags['drop-jobs'] && first !== 'delete')
      throw new UsageError('--drop-jobs goes only with queues delete')
    if (values.length > 0 && values.length !== form.split(' ').length)
      throw new UsageError(`write queues ${form}`)
    if (run === undefined) return listQueues(invocation, pathFrom(first))
    return run(invocation, (await findItem(invocation, given, queueKind)).path)
  },
})

async function listQueues(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const { countQueues, queueCondition } = await import('conclave/internal')
  const found = await readOverview(invocation, path)
  const reader = await ensemble.reader()
  const paths = found.queues.map((one) => one.path)
  const counted = await whileResponsive(reader, limits, (signal) =>
    countQueues(reader, paths, wallMs(), { signal }),
  )
  const all = counted.map((queue) => ({ ...queue, condition: queueCondition(queue) }))
  const heading = [
    'QUEUE',
    'CONDITION',
    'WAITING',
    'OLDEST',
    'DELAYED',
    'RUNNING',
    'FAILED',
    'WORKERS',
    'USED',
  ]
  if (isJson) await screen.write(all.map(jsonLine).join(''))
  else if (all.length === 0) screen.note(`no queues${incompleteScanSuffix(found)}`)
  else await screen.write(tableOf(all.map(rowOfQueue), heading))
}

function rowOfQueue(queue: QueueState & { readonly condition: string }): readonly string[] {
  const { path, condition, waiting, oldestWaitingMs, delayed, running, failed, workers } = queue
  const oldest = oldestWaitingMs === undefined ? '-' : `${(oldestWaitingMs / 1_000).toFixed(0)} s`
  const used = `${((100 * queue.bytes) / queue.maxBytes).toFixed(0)} %`
  return [path, condition, waiting, oldest, delayed, running, failed, workers, used].map(String)
}

function stateOf({ flags }: QueuesInvocation): (typeof states)[number] | undefined {
  const state = states.find((one) => one === flags.state)
  if (state === flags.state) return state
  throw new UsageError(
    onOneLine(`--state is ${String(flags.state)}: write one of ${states.join(', ')}`),
  )
}

async function listJobs(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, screen, isJson } = invocation
  const state = stateOf(invocation)
  const queue = await controlOf(invocation, path, 'read')
  let after: string | undefined
  do {
    const { jobs, next } = await queue.list({ ...limits, state, after, limit: jobsPerPage })
    const heading =
      after === undefined
        ? ['ID', 'STATE', 'ATTEMPTS', 'ADDED', 'DUE', 'KEY', 'GROUP', 'STEP', 'ERROR']
        : undefined
    if (isJson) await screen.write(jobs.map(lineOfJob).join(''))
    else if (jobs.length > 0) await screen.write(tableOf(jobs.map(rowOfJob), heading))
    else if (after === undefined) screen.note(state === undefined ? 'no jobs' : `no ${state} jobs`)
    after = next
  } while (after !== undefined)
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
  key,
  group,
  step,
  error,
  onFailed,
}: ListedJob): readonly string[] {
  const [added, due] = [timeText(addedAt.getTime()), timeText(dueAt?.getTime())]
  const shown = onFailed === undefined ? state : `${state}, onFailed ${onFailed}`
  const at = step === undefined ? '-' : `${step.type} ${step.name}`
  return [id, shown, String(attempts), added, due, key ?? '-', group ?? '-', at, errorText(error)]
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
    return `a newer job has the id of the failed job ${job.id}; retry it once that job is gone`
  if (job?.state !== 'delayed' || job.step?.type !== 'waitFor') return undefined
  return `job ${job.id} waits for the signal ${job.step.name}; let the service send it, or remove the job`
}

async function retryAll(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits } = invocation
  const queue = await controlOf(invocation, path, 'write')
  // A job that fails again would appear on a later page, so all ids are read first.
  const ids: string[] = []
  let after: string | undefined
  do {
    const { jobs, next } = await queue.list({
      ...limits,
      state: 'failed',
      after,
      limit: jobsPerPage,
    })
    ids.push(...jobs.map(({ id }) => id))
    after = next
  } while (after !== undefined)
  let count = 0
  for (let at = 0; at < ids.length; at += retriesAtOnce) {
    const some = ids.slice(at, at + retriesAtOnce).map((id) => queue.retry(id, limits))
    count += (await Promise.all(some)).filter(Boolean).length
  }
  await writeCount(invocation, path, 'retried', count)
}

async function clear(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const state = stateOf(invocation)
  if (state === undefined) throw new UsageError('write queues clear QUEUE --state STATE')
  const queue = await controlOf(invocation, path, 'write')
  await writeCount(invocation, path, 'removed', await queue.clear({ ...invocation.limits, state }))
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
