/** The verbs of `conclave queues` that change jobs, or pause or delete a queue. */
import { UsageError } from '../../../configuration/usage.ts'
import { wholeNumber } from '../../../frame/arguments.ts'
import { wallMs } from '../../../frame/clock.ts'
import { whileResponsive } from '../../../frame/silence.ts'
import { jsonLine, onOneLine } from '../../../text/printable.ts'
import {
  controlOf,
  groupOf,
  refuse,
  refuseMissing,
  stateOf,
  writeResult,
  type QueuesInvocation,
  type Run,
} from './invocation.ts'

/** `what` names the jobs that the method applies to. */
export function changeJob(
  method: 'retry' | 'remove' | 'cancel',
  result: string,
  what: string,
): Run {
  return async (invocation, path) => {
    const id = invocation.values[2] ?? ''
    const queue = await controlOf(invocation, path, 'write')
    if (await queue[method](id, invocation.limits)) return writeJob(invocation, path, id, result)
    const reason = method === 'retry' ? await obstacleToRetry(invocation, path, id) : undefined
    return reason === undefined ? refuseMissing(invocation, what) : refuse(invocation, reason)
  }
}

/** Explains why `retry` has returned false for a job that is failed or delayed. */
async function obstacleToRetry(
  { ensemble, limits }: QueuesInvocation,
  path: string,
  id: string,
): Promise<string | undefined> {
  const { findWorkflow } = await import('conclave/internal')
  const session = await ensemble.session()
  const { job, parent } = (await findWorkflow(session, { path, id, nowMs: wallMs() }, limits)) ?? {}
  if (job?.state === 'failed') {
    if (parent === undefined)
      return `a newer job has the id of the failed job ${id}; retry it once that job is gone`
    return parent === 'gone'
      ? `the failed job ${id} is a child, and its parent is gone; remove it`
      : `the failed job ${id} is a child; retry its parent ${parent.id} in ${parent.path}`
  }
  if (job?.state !== 'delayed') return undefined
  if (job.step?.type === 'run')
    return `job ${id} waits for the children of ${job.step.name}; queues calls lists them`
  if (job.step?.type !== 'waitFor') return undefined
  return `job ${id} waits for the signal ${job.step.name}; send it with queues signal, or cancel the job`
}

export async function sendSignal(
  invocation: QueuesInvocation,
  path: string,
): Promise<number | undefined> {
  const { values, flags, limits } = invocation
  const [, , id = '', name = '', text] = values
  const value = text === undefined ? undefined : valueIn(text)
  const queue = await controlOf(invocation, path, 'write')
  if (await queue.signal(id, name, value, { ...limits, id: flags['signal-id'] }))
    return writeJob(invocation, path, id, 'signalled')
  if ((await queue.get(id, limits)) === undefined) return refuseMissing(invocation, 'job')
  const reasons = 'it is done, that wait has timed out, or it has another value for this name'
  return refuse(invocation, `job ${id} has refused the signal ${name}: ${reasons}`)
}

function valueIn(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new UsageError(`the value is no JSON: write a text in double quotes, such as '"ada"'`)
  }
}

async function writeJob(
  { screen, isJson }: QueuesInvocation,
  path: string,
  id: string,
  result: string,
): Promise<undefined> {
  await screen.write(isJson ? jsonLine({ path, id, result }) : `${result} ${onOneLine(id)}\n`)
}

export async function retryAll(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { ensemble, limits, flags } = invocation
  const queue = await controlOf(invocation, path, 'write')
  const count = await whileResponsive(await ensemble.session(), limits, (signal) =>
    queue.retryAll({
      signal,
      ...groupOf(invocation),
      ...(flags.error !== undefined && { error: flags.error }),
    }),
  )
  await writeCount(invocation, path, 'retried', count)
}

export async function clear(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const state = stateOf(invocation)
  if (state === undefined) throw new UsageError('write queues clear QUEUE --state STATE')
  const { limits, flags } = invocation
  const olderThanMs = wholeNumber(flags['older-than-ms'], '--older-than-ms')
  const queue = await controlOf(invocation, path, 'write')
  const options = {
    ...limits,
    ...groupOf(invocation),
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

export function setPaused(method: 'pause' | 'resume'): Run {
  return async (invocation, path) => {
    const queue = await controlOf(invocation, path, 'write')
    await queue[method]({ ...invocation.limits, ...groupOf(invocation) })
    return writeResult(invocation, path, `${method}d`)
  }
}

export async function deleteQueue(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const queue = await controlOf(invocation, path, 'write')
  await queue.delete({ ...invocation.limits, dropJobs: invocation.flags['drop-jobs'] })
  return writeResult(invocation, path, 'deleted')
}
