/** Handles the dashboard's form submissions, which change a znode, or control a job or a queue. Each opens its own session. */
import { CoordinationError } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { JobControl, PlanControl } from '@conclave/recipes'
import { readJob } from './job-page.ts'
import { znodeHref } from './links.ts'
import type { Field, Outcome } from './outcome.ts'
import type { QueueChanges } from './queue-changes.ts'
import type { TreeReader } from './tree-reader.ts'
import { bytesOf } from './znode-value.ts'

const timeoutMs = 10_000
const messages = {
  runNow: 'A run is requested.',
  pause: 'The job is paused.',
  resume: 'The job is resumed.',
}

/** Performs the change. Rejects if it is refused. */
export async function change(
  tree: TreeReader,
  queues: QueueChanges,
  form: URLSearchParams,
): Promise<Outcome> {
  const field: Field = (name) => {
    const value = form.get(name)
    if (value !== null) return value
    throw new CoordinationError(
      'BAD_ARGUMENT',
      `the form has no field ${name}: load the page again`,
    )
  }
  return queues.perform(form, field) ?? changeZnode(tree, form, field)
}

/** Changes a znode, or controls the scheduled job at one. */
async function changeZnode(
  tree: TreeReader,
  form: URLSearchParams,
  field: Field,
): Promise<Outcome> {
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
        return { message: messages[action] }
      }
      // Check that this is a scheduled job, because the record of a `once` call looks the same.
      await readJob(session, path)
      await new JobControl(session, path)[action](call)
      return { message: messages[action] }
    case 'set':
      await session.set(path, value(), { ...call, version: version() })
      return { next: znodeHref(path) }
    case 'create': {
      const name = field('name')
      if (name.includes('/')) {
        throw new CoordinationError(
          'BAD_ARGUMENT',
          'the name has a slash: create one znode at a time',
        )
      }
      const created = await session.create(childPath(path, name), value(), call)
      return { next: znodeHref(created.path) }
    }
    case 'delete':
      await session.delete(path, { ...call, version: version() })
      return { next: znodeHref(path.slice(0, path.lastIndexOf('/')) || '/') }
    default:
      throw new CoordinationError(
        'BAD_ARGUMENT',
        'the form has no known action: load the page again',
      )
  }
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
