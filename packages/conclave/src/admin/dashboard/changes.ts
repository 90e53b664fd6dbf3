/** Handles the dashboard's form submissions, which change a znode, or control a job or a queue. Each opens its own session. */
import { CoordinationError } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { JobControl, openQueue, PlanControl, type QueueControl } from '@conclave/recipes'
import { readJob } from './job-page.ts'
import { jobHref, queueHref, schedulesHref, znodeHref } from './links.ts'
import type { TreeReader } from './tree-reader.ts'
import { bytesOf } from './znode-value.ts'

const timeoutMs = 10_000

/** Performs the change and returns the address of the page to show next. Rejects if it is refused. */
export async function change(tree: TreeReader, form: URLSearchParams): Promise<string> {
  const field = (name: string): string => {
    const value = form.get(name)
    if (value !== null) return value
    throw new CoordinationError(
      'BAD_ARGUMENT',
      `the form has no field ${name}: load the page again`,
    )
  }
  const path = field('znode')
  const call = { timeoutMs }
  const value = (): Uint8Array =>
    bytesOf(field('value'), form.get('format') === 'hex' ? 'hex' : 'text')
  const version = (): number => {
    const given = field('version')
    // Accept only digits: -1, for example, would match every version.
    if (/^\d+$/.test(given)) return Number(given)
    throw new CoordinationError('BAD_ARGUMENT', 'the version is no number: load the page again')
  }
  await using session = await tree.open({ readOnly: false, timeoutMs })
  const action = field('action')
  switch (action) {
    case 'runNow':
    case 'pause':
    case 'resume':
      if (form.has('key')) {
        await new PlanControl(session, path, field('key'))[action](call)
        return schedulesHref(path, { key: field('key') })
      }
      // Check that this is a scheduled job, because the record of a `once` call looks the same.
      await readJob(session, path)
      await new JobControl(session, path)[action](call)
      return jobHref(path)
    case 'pauseQueue':
    case 'resumeQueue':
    case 'retryJob':
    case 'removeJob':
      return await changeQueue(await openQueue(session, path, call), action, field)
    case 'set':
      await session.set(path, value(), { ...call, version: version() })
      return znodeHref(path)
    case 'create': {
      const name = field('name')
      if (name.includes('/')) {
        throw new CoordinationError(
          'BAD_ARGUMENT',
          'the name has a slash: create one znode at a time',
        )
      }
      const created = await session.create(childPath(path, name), value(), call)
      return znodeHref(created.path)
    }
    case 'delete':
      await session.delete(path, { ...call, version: version() })
      return znodeHref(path.slice(0, path.lastIndexOf('/')) || '/')
    default:
      throw new CoordinationError(
        'BAD_ARGUMENT',
        'the form has no known action: load the page again',
      )
  }
}

async function changeQueue(
  queue: QueueControl,
  action: 'pauseQueue' | 'resumeQueue' | 'retryJob' | 'removeJob',
  field: (name: string) => string,
): Promise<string> {
  const call = { timeoutMs }
  if (action === 'pauseQueue' || action === 'resumeQueue') {
    await (action === 'pauseQueue' ? queue.pause(call) : queue.resume(call))
    return queueHref(field('znode'))
  }
  const [id, state] = [JSON.parse(field('id')) as string, field('state')]
  // The page can be seconds old. Meanwhile the job may have started, or a new one may have taken its id.
  const isAsShown = async (): Promise<boolean> => (await queue.get(id, call))?.state === state
  const isDone =
    (await isAsShown()) &&
    (await (action === 'retryJob' ? queue.retry(id, call) : queue.remove(id, call)))
  if (isDone) return queueHref(field('znode'), { state })
  const refusal =
    state === 'failed'
      ? 'A newer job has the id of this one. Retry it once that job is gone.'
      : 'This job waits for a signal by now.'
  const problem =
    action === 'retryJob' && (await isAsShown()) ? refusal : `This job is no longer ${state}.`
  throw new CoordinationError('BAD_ARGUMENT', problem)
}

/** Returns the error message to show in the form. */
export function changeProblem(error: unknown): string {
  if (!(error instanceof CoordinationError)) return String(error)
  switch (error.code) {
    case 'BAD_VERSION':
      return 'Somebody else has changed this znode. Load the page again to see the new value.'
    case 'NO_NODE':
      return 'This znode no longer exists.'
    case 'NODE_EXISTS':
      return 'A znode with this name exists already.'
    case 'NOT_EMPTY':
      return 'This znode has children. Delete them first.'
    default:
      return error.message
  }
}
