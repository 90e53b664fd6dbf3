/** The verbs of `conclave queues` that count: queues, the groups of one, or its errors. */
import type { QueueCounts } from 'conclave/recipes'
import { wallMs } from '../../../frame/clock.ts'
import { whileResponsive } from '../../../frame/silence.ts'
import { jsonLine, tableOf } from '../../../text/printable.ts'
import { errorText } from '../job-tables.ts'
import { incompleteScanSuffix, readOverview } from '../read-overview.ts'
import { controlOf, groupOf, type QueuesInvocation } from './invocation.ts'
import { limitsText } from './limits.ts'

const countsHeading = 'CONDITION WAITING OLDEST DELAYED RETRYING RUNNING FAILED WORKERS USED'.split(
  ' ',
)

export async function listQueues(invocation: QueuesInvocation, path: string): Promise<undefined> {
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
  const rows = all.map((queue) => [queue.path, ...cellsOf(queue)])
  if (isJson) await screen.write(all.map(jsonLine).join(''))
  else if (all.length === 0) screen.note(`no queues${incompleteScanSuffix(found)}`)
  else await screen.write(tableOf(rows, ['QUEUE', ...countsHeading]))
}

export async function counts(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, flags, screen, isJson } = invocation
  const { queueConditions } = await import('conclave/internal')
  const queue = await controlOf(invocation, path, 'read')
  const found = await queue.counts({ ...limits, ...groupOf(invocation) })
  const conditions = queueConditions(found)
  const all = { path, ...groupOf(invocation), ...found, condition: conditions[0], conditions }
  const heading = [flags.group === undefined ? 'QUEUE' : 'GROUP', ...countsHeading]
  await screen.write(
    isJson ? jsonLine(all) : tableOf([[flags.group ?? path, ...cellsOf(all)]], heading),
  )
}

function cellsOf(queue: QueueCounts & { readonly conditions: string[] }): readonly string[] {
  const { conditions, waiting, oldestWaitingMs, delayed, retrying, running, failed } = queue
  const used = `${((100 * queue.bytes) / queue.maxBytes).toFixed(0)} %`
  const figures = [waiting, ageText(oldestWaitingMs), delayed, retrying, running, failed]
  return [conditions.join(), ...figures, queue.workers, used].map(String)
}

function ageText(ms: number | undefined): string {
  return ms === undefined ? '-' : `${(ms / 1_000).toFixed(0)} s`
}

export async function listGroups(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { ensemble, limits, screen, isJson } = invocation
  const { surveyQueue } = await import('conclave/internal')
  const reader = await ensemble.reader()
  const survey = await whileResponsive(reader, limits, (signal) =>
    surveyQueue(reader, path, wallMs(), { signal }),
  )
  const groups = survey?.groups ?? []
  const rows = groups.map((group) => {
    const { name, waiting, oldestWaitingMs, delayed, running, failed, isPaused } = group
    const figures = [waiting, ageText(oldestWaitingMs), delayed, running, failed].map(String)
    const source = group.hasOwnLimits ? 'own' : 'perGroup'
    return [name, ...figures, isPaused ? 'yes' : 'no', `${source}: ${limitsText(group.limits)}`]
  })
  const heading = ['GROUP', 'WAITING', 'OLDEST', 'DELAYED', 'RUNNING', 'FAILED', 'PAUSED', 'LIMITS']
  if (isJson) await screen.write(groups.map(jsonLine).join(''))
  else if (groups.length === 0) screen.note('no groups')
  else await screen.write(tableOf(rows, heading))
}

export async function listErrors(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { limits, screen, isJson } = invocation
  const queue = await controlOf(invocation, path, 'read')
  const groups = await queue.errors({ ...limits, ...groupOf(invocation) })
  const rows = groups.map(({ id, failed, retrying, error }) =>
    [id, failed, retrying, errorText(error)].map(String),
  )
  if (isJson) await screen.write(groups.map(jsonLine).join(''))
  else if (groups.length === 0) screen.note('no job has failed or waits for a retry')
  else await screen.write(tableOf(rows, ['ID', 'FAILED', 'RETRYING', 'EXAMPLE']))
}
