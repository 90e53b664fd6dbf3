/** Performs the actions of the buttons and forms of queues, groups and jobs. Each opens its own session. */
import { CoordinationError, type Session } from '@conclave/core'
import {
  findWorkflow,
  openQueue,
  type QueueGroupLimits,
  type QueueJobState,
  type Workflow,
} from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import type { BulkChanges } from './bulk-changes.ts'
import { workflowHref } from './links.ts'
import { named, visible } from './markup.ts'
import type { Field, Outcome } from './outcome.ts'
import type { TreeReader } from './tree-reader.ts'
import { counted } from './words.ts'

const call = { timeoutMs: 10_000 }

/** What an action works with. */
interface Context {
  readonly path: string
  readonly field: Field
  /** Has the key only for a group, because bulk calls refuse an explicit `undefined`. */
  readonly inGroup: { readonly group?: string }
  readonly error: string | null
  readonly session: Session
  readonly queue: Awaited<ReturnType<typeof openQueue>>
  readonly clock: Clock
}

const actions = new Map<string, (context: Context) => Promise<Outcome>>([
  ['pauseQueue', (context) => setPaused(context, 'pause')],
  ['resumeQueue', (context) => setPaused(context, 'resume')],
  ['setLimits', (context) => setLimits(context, limitsIn(context.field))],
  ['resetLimits', (context) => setLimits(context, false)],
  ['retryJob', (context) => changeJob(context, 'retry')],
  ['removeJob', (context) => changeJob(context, 'remove')],
  ['cancelJob', cancelJob],
  ['signalJob', signalJob],
])
const bulkActions = new Map([
  ['retryAll', { verb: 'retried', perform: retryAll }],
  ['clear', { verb: 'removed', perform: clear }],
])

export class QueueChanges {
  readonly #clock: Clock
  readonly #tree: TreeReader
  readonly #bulk: BulkChanges
  readonly #onChange: (path: string) => void

  constructor(clock: Clock, tree: TreeReader, bulk: BulkChanges, onChange: (path: string) => void) {
    this.#clock = clock
    this.#tree = tree
    this.#bulk = bulk
    this.#onChange = onChange
  }

  /** Returns `undefined` if the form's action is not one of a queue. */
  perform(form: URLSearchParams, field: Field): Promise<Outcome> | undefined {
    const [action, bulk] = [actions.get(field('action')), bulkActions.get(field('action'))]
    if (bulk === undefined) return action && this.#inQueue(form, field, action)
    return this.#bulk.run(field('znode'), bulk.verb, () => this.#inQueue(form, field, bulk.perform))
  }

  async #inQueue<T>(
    form: URLSearchParams,
    field: Field,
    action: (context: Context) => Promise<T>,
  ): Promise<T> {
    const [path, error, clock] = [field('znode'), form.get('error'), this.#clock]
    const inGroup = form.has('group') ? { group: nameIn(field, 'group') } : {}
    await using session = await this.#tree.open({ readOnly: false, ...call })
    const queue = await openQueue(session, path, call)
    try {
      return await action({ path, field, inGroup, error, session, queue, clock })
    } finally {
      this.#onChange(path)
    }
  }
}

function nameIn(field: Field, key: string): string {
  return String(JSON.parse(field(key)))
}

function shown(name: string): string {
  return visible(named(name))
}

function refusal(message: string): CoordinationError {
  return new CoordinationError('BAD_ARGUMENT', message)
}

async function setPaused(
  { queue, inGroup }: Context,
  method: 'pause' | 'resume',
): Promise<Outcome> {
  await queue[method]({ ...call, ...inGroup })
  const subject = inGroup.group === undefined ? 'The queue' : `The group ${shown(inGroup.group)}`
  return { message: `${subject} is ${method}d.` }
}

/** An empty field means no limit, even if `perGroup` has one. `setLimits` checks the numbers. */
function limitsIn(field: Field): QueueGroupLimits {
  const [maxRunning, limit, seconds, maxKiB] = ['maxRunning', 'limit', 'seconds', 'maxKiB'].map(
    (name) => (field(name).trim() === '' ? undefined : Number(field(name))),
  )
  if (limit !== undefined && seconds === undefined)
    throw refusal('Say in how many seconds so many jobs may start.')
  return {
    maxRunning: maxRunning ?? Infinity,
    ...(limit !== undefined && { rate: { limit, windowMs: Math.round(1_000 * (seconds ?? 0)) } }),
    ...(maxKiB !== undefined && { maxBytes: Math.round(1_024 * maxKiB) }),
  }
}

async function setLimits(
  { queue, field }: Context,
  limits: QueueGroupLimits | false,
): Promise<Outcome> {
  const group = nameIn(field, 'group')
  await queue.setLimits(limits, { ...call, group })
  const state = limits === false ? 'follows perGroup again' : 'has its new limits'
  return { message: `The group ${shown(group)} ${state}.` }
}

async function retryAll({ queue, inGroup, error }: Context): Promise<string> {
  const count = await queue.retryAll({ ...inGroup, ...(error !== null && { error }) })
  if (count > 0) return `${counted(count, 'job is', 'jobs are')} retried.`
  return 'No job is retried: they are no longer failed, newer jobs have their ids, they are children or were cancelled, or onFailed may have undone their steps.'
}

async function clear({ queue, inGroup, field, clock }: Context): Promise<string> {
  const state = field('state') as QueueJobState
  const olderThanMs = Math.max(0, Math.floor(clock.wallMs() - Number(field('counted'))))
  const count = await queue.clear({ ...inGroup, state, olderThanMs })
  return `${counted(count, 'job is', 'jobs are')} removed.`
}

/** Returns the job of the form, unless it has gone or another has taken its id. */
async function findShown({ session, path, field, clock }: Context): Promise<Workflow | undefined> {
  const id = nameIn(field, 'id')
  const found = await findWorkflow(session, { path, id, nowMs: clock.wallMs() }, call)
  return found?.job.addedAt.getTime() === Number(field('added')) ? found : undefined
}

async function changeJob(context: Context, method: 'retry' | 'remove'): Promise<Outcome> {
  const { path, field, queue } = context
  const [id, state] = [nameIn(field, 'id'), field('state') as QueueJobState]
  const endedMs = field('ended') === '' ? undefined : Number(field('ended'))
  const job = `Job ${shown(id)}`
  if (
    await queue.changeSeen(method, { id, state, addedMs: Number(field('added')), endedMs }, call)
  ) {
    if (method === 'remove') return { message: `${job} is removed.` }
    const message = `${job} is ${state === 'failed' ? 'retried' : 'due now'}.`
    return { message, link: { href: workflowHref(path, id), words: 'Show it' } }
  }
  const found = await findShown(context)
  const reason =
    found?.job.state !== state
      ? `is no longer ${state}`
      : found.job.endedAt?.getTime() === endedMs
        ? obstacleToRetry(found)
        : 'has been retried, and has ended again'
  throw refusal(`${job} ${reason}, so nothing was changed.`)
}

function obstacleToRetry({ job, parent }: Workflow): string {
  if (job.state !== 'failed')
    return `waits for ${job.step?.type === 'run' ? 'its children' : 'a signal'} by now`
  if (parent === undefined) return 'cannot be retried while a newer job has its id'
  return parent === 'gone'
    ? 'is a child, and its parent is gone'
    : `is a child, and only a retry of its parent ${shown(parent.id)} continues it`
}

async function cancelJob({ field, queue }: Context): Promise<Outcome> {
  const id = nameIn(field, 'id')
  if (!(await queue.cancelSeen({ id, addedMs: Number(field('added')) }, call)))
    throw refusal(`Job ${shown(id)} has ended, so nothing was changed.`)
  return { message: `Job ${shown(id)} is cancelled.` }
}

async function signalJob(context: Context): Promise<Outcome> {
  const { field, queue } = context
  const [id, typed, value] = [nameIn(field, 'id'), field('name'), valueIn(field('value'))]
  const found = await findShown(context)
  if (found === undefined) throw refusal(`Job ${shown(id)} has ended, so nothing was sent.`)
  // The form offers the names as the page shows them, because a field cannot hold every character.
  const waits = found.calls.filter(({ type }) => type === 'waitFor')
  const name = waits.find((wait) => shown(wait.name ?? '') === typed)?.name ?? typed
  const seen = { id, addedMs: Number(field('added')) }
  if (await queue.signalSeen(seen, name, value, { ...call, id: field('signalId') || undefined }))
    return { message: `Job ${shown(id)} has the signal ${shown(name)}.` }
  throw refusal(
    `The signal ${shown(name)} was refused: the job is done, that wait has timed out, or the job has another value for this name.`,
  )
}

function valueIn(text: string): unknown {
  try {
    return text.trim() === '' ? undefined : JSON.parse(text)
  } catch {
    throw refusal('The value is no JSON. Put a text into double quotes.')
  }
}
