/** `conclave queues`: inspects and operates work queues, their groups and their jobs. */
import type { Overview } from 'conclave/recipes'
import { suggestion, UsageError } from '../../../configuration/usage.ts'
import { defineCommand } from '../../../frame/command.ts'
import { pathFrom } from '../../znodes/walk-flags.ts'
import { findItem } from '../read-overview.ts'
import { changeJob, clear, deleteQueue, retryAll, sendSignal, setPaused } from './changes.ts'
import { counts, listErrors, listGroups, listQueues } from './counts.ts'
import { queueFlags, verbsOfFlags, type Run } from './invocation.ts'
import { get, listCalls, listJobs, watch } from './jobs.ts'
import { limits } from './limits.ts'

const verbs = new Map<string, readonly [form: string, run: Run]>([
  ['counts', ['counts QUEUE', counts]],
  ['groups', ['groups QUEUE', listGroups]],
  ['errors', ['errors QUEUE', listErrors]],
  ['list', ['list QUEUE', listJobs]],
  ['get', ['get QUEUE ID', get]],
  ['calls', ['calls QUEUE ID', listCalls]],
  ['watch', ['watch QUEUE ID', watch]],
  ['signal', ['signal QUEUE ID NAME [VALUE]', sendSignal]],
  ['cancel', ['cancel QUEUE ID', changeJob('cancel', 'cancelled', 'unfinished job')]],
  ['retry', ['retry QUEUE ID', changeJob('retry', 'retried', 'failed or delayed job')]],
  ['retry-all', ['retry-all QUEUE', retryAll]],
  ['remove', ['remove QUEUE ID', changeJob('remove', 'removed', 'job')]],
  ['clear', ['clear QUEUE', clear]],
  ['pause', ['pause QUEUE', setPaused('pause')]],
  ['resume', ['resume QUEUE', setPaused('resume')]],
  ['limits', ['limits QUEUE', limits]],
  ['delete', ['delete QUEUE', deleteQueue]],
])
const queueKind = { what: 'queue', command: 'queues', listOf: (found: Overview) => found.queues }

export const queues = defineCommand({
  name: 'queues',
  about: 'Shows and operates work queues, their groups and their jobs',
  form: `[${[...verbs.keys()].join('|')}] [QUEUE] [ID] [NAME] [VALUE]`,
  flags: queueFlags,
  details: `Without a verb, it counts the jobs of the queues below a path, those in trouble first. QUEUE is the path of a queue, or
its name if no other queue has it. counts counts one queue or group.
groups lists the 100 largest groups, and all that are paused or have their own limits.
errors counts the jobs that have failed or wait for a retry by their errors, the most frequent first, with an example of each.
list shows jobs with their steps and errors, and calls a job's steps, sleeps, waits, children, signals and parent.
Only get and watch show a job's data. watch prints a line for each change, until the job has ended.
signal sends a job the signal NAME, with a VALUE in JSON. cancel lets a job compensate; remove deletes it, and aborts it if it runs.
retry gives a failed job all its attempts again, or makes a delayed or sleeping one due.
retry-all retries every failed job, and clear removes every job in the state that --state names.
limits shows the limits, and changes those that its flags name. With --group, the flags replace all limits of that group.
delete refuses a queue that has a worker, and without --drop-jobs one that has jobs.
The exit code of a verb with an ID is 1 if there is no such job, if the job refuses it, or if a watched job fails.`,
  examples: [
    'queues',
    'queues list mails --state failed',
    'queues errors mails',
    'queues groups sync',
    'queues limits sync --group acme --max-running 4 --rate 50/1000',
    'queues clear sync --group acme --state waiting',
    'queues calls orders order-7',
    `queues signal orders order-7 approved '"ada"'`,
    'queues retry mails order-7',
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
    const words = form.split(' ')
    const leastCount = words.filter((word) => !word.startsWith('[')).length
    if (values.length > 0 && (values.length < leastCount || values.length > words.length))
      throw new UsageError(`write queues ${form}`)
    if (run === undefined) return listQueues(invocation, pathFrom(first))
    return run(invocation, (await findItem(invocation, given, queueKind)).path)
  },
})
