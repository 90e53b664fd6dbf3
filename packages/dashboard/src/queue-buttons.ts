/**
 * Renders the buttons of queues, groups and jobs, with their questions. queue-changes.ts performs their actions. Ids and
 * groups are sent as JSON, because a browser changes the line breaks and NULs of a field.
 */
import type { JobErrorGroup, ListedJob, QueueJobState } from '@conclave/recipes'
import { actionButton } from './action-button.ts'
import type { JobScope } from './links.ts'
import { named, type Content, type Markup } from './markup.ts'
import { counted, errorText } from './words.ts'

export function fieldsOfScope({ path, group }: JobScope): Record<string, string> {
  return { znode: path, ...(group !== undefined && { group: JSON.stringify(group) }) }
}

/** The page can be seconds old, so these tell whether the job is still as it was shown. */
export function fieldsOfJob(
  path: string,
  { id, state, addedAt, endedAt }: ListedJob,
): Record<string, string> {
  const times = { added: String(addedAt.getTime()), ended: String(endedAt?.getTime() ?? '') }
  return { znode: path, id: JSON.stringify(id), state, ...times }
}

export function pauseButton(scope: JobScope, isPaused: boolean, look?: 'quiet'): Markup {
  const [words, action] = isPaused ? ['Resume', 'resumeQueue'] : ['Pause', 'pauseQueue']
  return actionButton(words, action, fieldsOfScope(scope), look && { look })
}

/** With `alike`, it retries only the jobs of that group of errors. */
export function retryAllButton(
  words: string,
  scope: JobScope,
  failedCount: number,
  alike?: JobErrorGroup,
): Content {
  const jobs = `${counted(failedCount, 'failed job')}${ofGroup(scope)}`
  const question = [
    alike === undefined
      ? `Retry ${jobs}, whatever the error?`
      : `Retry ${jobs} with an error like this example?\n${errorText(alike.error, 200)}`,
    'Each runs again, after its saved steps. Children, cancelled jobs, and jobs whose steps onFailed may have undone stay failed.',
  ].join('\n\n')
  const fields = { ...fieldsOfScope(scope), ...(alike && { error: alike.id }) }
  return failedCount > 0 && actionButton(words, 'retryAll', fields, { look: 'quiet', question })
}

/** `count` jobs were in this state at `countedMs`. */
export function clearButton(
  scope: JobScope,
  state: QueueJobState,
  count: number,
  countedMs: number,
): Content {
  const isFinished = state === 'failed' || state === 'done'
  const question = [
    `Remove ${counted(count, `${state} job`)}${ofGroup(scope)}?\n\nEach is deleted for good, with its data and its saved steps, and no catch or onFailed runs.`,
    state === 'running' ? 'Its signal aborts.' : '',
    `Jobs that have ${isFinished ? 'ended' : 'been added'} since this count stay.`,
  ].join(' ')
  const [fields, look] = [{ ...fieldsOfScope(scope), state }, 'quiet danger' as const]
  return count > 0 && actionButton(`Clear ${state}`, 'clear', fields, { look, question, countedMs })
}

/** `sleeps` names the open sleeps, as far as the page knows them. */
export function retryButton(path: string, job: ListedJob, sleeps: readonly string[]): Content {
  const question = retryQuestionOf(job, sleeps)
  if (question === undefined) return undefined
  const words = job.state === 'failed' ? 'Retry' : 'Run now'
  return actionButton(words, 'retryJob', fieldsOfJob(path, job), { look: 'quiet', question })
}

function retryQuestionOf(
  { id, state, step, error, attempts, onFailed }: ListedJob,
  sleeps: readonly string[],
): string | undefined {
  if (state === 'failed') {
    const hook = (onFailed ?? 'due') === 'due' ? '' : ' Its onFailed may have undone them.'
    return `Retry the failed job ${named(id)}?\n\nIt runs again with all its attempts. Steps that it has saved do not run again.${hook}`
  }
  if (state !== 'delayed') return undefined
  const run = `Run the job ${named(id)} now?\n\n`
  if (error !== undefined && attempts > 0) return `${run}Its next attempt begins without its wait.`
  if (step?.type === 'sleep' || sleeps.length > 0) {
    const names = sleeps.length > 0 ? sleeps : [step?.name ?? '']
    return `${run}That ends every sleep that it is in (${names.map(named).join(', ')}), and the job goes on as if the time had passed.`
  }
  // Nothing can stand in for a signal, or for children.
  return (step?.type ?? 'step') === 'step' ? `${run}It does not wait until it is due.` : undefined
}

export function cancelButton(path: string, job: ListedJob): Markup {
  const question = `Cancel the job ${named(job.id)}?\n\nIts children are cancelled, and a step that is running finishes. Then its open calls reject with CANCELLED, so its code can compensate. If it does not catch that, it fails.`
  const manner = { look: 'quiet danger', question } as const
  return actionButton('Cancel job', 'cancelJob', fieldsOfJob(path, job), manner)
}

export function removeButton(path: string, job: ListedJob): Markup {
  const steps =
    job.step === undefined
      ? ''
      : ' and its saved steps. No catch or onFailed runs, so nothing is compensated'
  const question = `Remove the ${job.state} job ${named(job.id)}?\n\nIt is deleted for good, with its data${steps}.`
  const manner = { look: 'quiet danger', question } as const
  return actionButton('Remove', 'removeJob', fieldsOfJob(path, job), manner)
}

/** Returns ` of the group acme`, or nothing. */
export function ofGroup({ group }: JobScope): string {
  return group === undefined ? '' : ` of the group ${named(group)}`
}
