/** The verbs of `conclave queues` that show jobs. */
import type { WorkflowCall } from 'conclave/internal'
import type { ListedJob, StoredJob } from 'conclave/recipes'
import { wallMs } from '../../../frame/clock.ts'
import { whileWaiting } from '../../../frame/silence.ts'
import { jsonLine, onOneLine, printable, tableOf, timeText } from '../../../text/printable.ts'
import { errorText } from '../job-tables.ts'
import {
  controlOf,
  groupOf,
  refuse,
  refuseMissing,
  stateOf,
  type QueuesInvocation,
} from './invocation.ts'

const jobsPerPage = 1_000
const jobsHeading = 'ID STATE ATTEMPTS ADDED DUE STARTED ENDED KEY GROUP STEP ERROR'.split(' ')
const callsHeading = ['CALL', 'NAME', 'STATE', 'BEGAN', 'DUE', 'ENDED', 'DETAILS']

export async function listJobs(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, flags, screen, isJson } = invocation
  const [state, error] = [stateOf(invocation), flags.error]
  const order = flags.newest ? 'newest' : 'oldest'
  const queue = await controlOf(invocation, path, 'read')
  let after: string | undefined
  do {
    const { jobs, next } = await queue.list({
      ...limits,
      ...groupOf(invocation),
      state,
      error,
      order,
      after,
      limit: jobsPerPage,
    })
    const heading = after === undefined ? jobsHeading : undefined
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

function lineWithData(job: StoredJob): string {
  return lineOfJob({ ...job, ...{ data: printable(job.data), result: printable(job.result) } })
}

export async function get(invocation: QueuesInvocation, path: string): Promise<number | undefined> {
  const { values, limits, screen } = invocation
  const job = await (await controlOf(invocation, path, 'read')).get(values[2] ?? '', limits)
  if (job === undefined) return refuseMissing(invocation, 'job')
  await screen.write(lineWithData(job))
  return undefined
}

export async function watch(
  invocation: QueuesInvocation,
  path: string,
): Promise<number | undefined> {
  const { values, ensemble, screen } = invocation
  const id = values[2] ?? ''
  const queue = await controlOf(invocation, path, 'read')
  let last: StoredJob | undefined
  try {
    await whileWaiting(await ensemble.session(), invocation, async (signal) => {
      for await (last of queue.watch(id, { signal })) await screen.write(lineWithData(last))
    })
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== 'NO_NODE') throw error
    return last ? refuse(invocation, `job ${id} was removed`) : refuseMissing(invocation, 'job')
  }
  return last?.state === 'failed' ? refuse(invocation, `job ${id} has failed`) : undefined
}

export async function listCalls(
  invocation: QueuesInvocation,
  path: string,
): Promise<number | undefined> {
  const { values, ensemble, limits, screen, isJson } = invocation
  const { findWorkflow } = await import('conclave/internal')
  const session = await ensemble.session()
  await session.sync(limits)
  const found = await findWorkflow(session, { path, id: values[2] ?? '', nowMs: wallMs() }, limits)
  if (found === undefined) return refuseMissing(invocation, 'job')
  const { job, calls, signals, parent, isCancelled } = found
  const facts = [
    `${job.id} is ${job.state}`,
    isCancelled ? 'was cancelled' : [],
    parent === 'gone' ? 'is a child of a job that is gone' : [],
    typeof parent === 'object' ? `is a child of ${parent.id} in ${parent.path}` : [],
  ]
  const rows = [
    ...calls.flatMap(rowsOfCall),
    ...signals.map(({ name, id, sentAt, isTaken }) => {
      const [state, details] = [isTaken ? 'taken' : 'unread', id === undefined ? '' : `id ${id}`]
      return ['signal', name, state, timeText(sentAt.getTime()), '-', '-', details]
    }),
  ]
  const table = rows.length === 0 ? 'it has no saved calls\n' : tableOf(rows, callsHeading)
  await screen.write(
    isJson ? jsonLine(found) : `${onOneLine(facts.flat().join(', and '))}\n${table}`,
  )
  return undefined
}

/** Returns the row of a call, and one for each of its children. */
function rowsOfCall(call: WorkflowCall): string[][] {
  const { type, name = '?', state, attempts, error, signal, children } = call
  const times = (...dates: (Date | undefined)[]): string[] =>
    dates.map((date) => timeText(date?.getTime()))
  const details = [
    children && `${String(children.count)} in ${children.path}`,
    signal && `signal ${signal}`,
    attempts && `failed attempts: ${String(attempts)}`,
    errorText(error),
  ]
  const own = times(call.startedAt, call.dueAt, call.endedAt)
  return [
    [type, name, state, ...own, details.filter(Boolean).join('; ')],
    ...(children?.added ?? []).map((child) => [
      'child',
      child.id ?? `no. ${String(child.number + 1)}`,
      child.state,
      ...times(child.startedAt, undefined, child.endedAt),
      errorText(child.error),
    ]),
  ]
}
