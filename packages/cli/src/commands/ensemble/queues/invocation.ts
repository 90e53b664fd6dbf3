/** The flags of `conclave queues`, and what all its verbs share. */
import type { QueueControl } from 'conclave/recipes'
import { UsageError } from '../../../configuration/usage.ts'
import type { Invocation } from '../../../frame/command.ts'
import { exitCodes } from '../../../frame/exit-codes.ts'
import { jsonLine, onOneLine, shellWord } from '../../../text/printable.ts'
import { withAclOf } from '../../owners/app-path.ts'

const states = ['waiting', 'delayed', 'running', 'failed', 'done'] as const
export const queueFlags = {
  group: {
    value: 'NAME',
    about: 'with list, counts, errors, retry-all, clear, pause, resume or limits: only this group',
  },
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
  'max-running': { value: 'N', about: 'with limits: the jobs that may run at a time, or none' },
  rate: { value: 'N/MS', about: 'with limits: N jobs may start in any MS ms, or none' },
  'max-bytes': { value: 'N', about: 'with limits: the size from which jobs are refused' },
  reset: { about: 'with limits and --group: returns the group to perGroup' },
  'signal-id': { value: 'ID', about: 'with signal: lets the signals of one name queue up' },
} as const
export const verbsOfFlags: Readonly<Record<keyof typeof queueFlags, readonly string[]>> = {
  group: ['list', 'counts', 'errors', 'retry-all', 'clear', 'pause', 'resume', 'limits'],
  state: ['list', 'clear'],
  error: ['list', 'retry-all', 'clear'],
  newest: ['list'],
  'older-than-ms': ['clear'],
  'drop-jobs': ['delete'],
  'max-running': ['limits'],
  rate: ['limits'],
  'max-bytes': ['limits'],
  reset: ['limits'],
  'signal-id': ['signal'],
}

export type QueuesInvocation = Invocation<typeof queueFlags>
export type Run = (invocation: QueuesInvocation, path: string) => Promise<number | undefined>

export function stateOf({ flags }: QueuesInvocation): (typeof states)[number] | undefined {
  const state = states.find((one) => one === flags.state)
  if (state === flags.state) return state
  throw new UsageError(
    onOneLine(`--state is ${String(flags.state)}: write one of ${states.join(', ')}`),
  )
}

/** Returns the option `group`. Calls refuse an explicit `undefined`. */
export function groupOf({ flags: { group } }: QueuesInvocation): { readonly group?: string } {
  return group === undefined ? {} : { group }
}

/** The znodes that a write creates get the ACL of the queue. */
export async function controlOf(
  { ensemble, limits }: QueuesInvocation,
  path: string,
  access: 'read' | 'write',
): Promise<QueueControl> {
  const session = await ensemble.session()
  const { attachedTailTable, attachTailTable, openQueue } = await import('conclave/internal')
  const acting = access === 'write' ? await withAclOf(session, path, limits) : session
  attachTailTable(acting, attachedTailTable(session))
  return openQueue(acting, path, limits)
}

/** Reports a change of a queue, or of its group. */
export async function writeResult(
  invocation: QueuesInvocation,
  path: string,
  result: string,
): Promise<undefined> {
  const { screen, isJson, flags } = invocation
  const subject = flags.group === undefined ? path : `group ${flags.group} of ${path}`
  const text = `${result} ${onOneLine(subject)}\n`
  await screen.write(isJson ? jsonLine({ path, ...groupOf(invocation), result }) : text)
}

export function refuse({ screen }: QueuesInvocation, reason: string): number {
  screen.note(onOneLine(`conclave: ${reason}`))
  return exitCodes.refused
}

export function refuseMissing(invocation: QueuesInvocation, what: string): number {
  const [, queue = '', id = ''] = invocation.values
  const hint = `conclave queues list ${shellWord(queue)} lists the jobs`
  return refuse(invocation, `there is no ${what} ${id}; ${hint}`)
}
