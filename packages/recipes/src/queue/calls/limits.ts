/** Implements `setLimits`, `pause` and `resume`, for a queue and for one of its groups. */
import { CoordinationError, type Call } from '@conclave/core'
import { callKeys, checkCallOptions, withCaller } from '@conclave/runtime'
import { inSession } from '../../support/calls/sessions.ts'
import { orUnknown } from '../../support/writes/unknown-outcome.ts'
import { checkGroupLimits, checkLimits, groupIn } from '../arguments.ts'
import type { GroupRules } from '../format/group-rules.ts'
import { withOverrides, type Settings } from '../format/settings.ts'
import type { GroupCall, QueueGroupLimits } from '../types.ts'
import { changeRules } from '../writing/rule-changes.ts'
import type { QueueLink } from './queue-link.ts'

export async function setLimits(
  link: QueueLink,
  limits: unknown,
  options: GroupCall | undefined,
): Promise<void> {
  const what = `setLimits() of ${link.state.what}`
  const group = groupIn(checkCallOptions(options, ['group', ...callKeys]))
  if (group !== undefined) {
    const own =
      limits === false ? undefined : checkGroupLimits(limits as QueueGroupLimits, 'limits')
    return setRules(link, what, group, { limits: own }, options)
  }
  const mayBeLimits = typeof limits === 'object' && limits !== null && !('retry' in limits)
  const checked = mayBeLimits ? checkLimits(limits, what) : {}
  if (Object.keys(checked).length === 0) {
    const message = `${what} needs limits such as { maxRunning: 4 }, without retry. Only with the option group can it take false`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  return setSettings(link, what, (stored) => withOverrides(stored, checked), options)
}

export async function setPaused(
  link: QueueLink,
  isPaused: boolean,
  options: GroupCall | undefined,
): Promise<void> {
  const what = `${isPaused ? 'pause' : 'resume'}() of ${link.state.what}`
  const group = groupIn(checkCallOptions(options, ['group', ...callKeys]))
  if (group === undefined)
    return setSettings(link, what, (stored) => ({ ...stored, isPaused }), options)
  return setRules(link, what, group, { isPaused: isPaused || undefined }, options)
}

async function setSettings(
  { state }: QueueLink,
  what: string,
  change: (stored: Settings) => Settings,
  call: Call | undefined,
): Promise<void> {
  const { sessions } = state.host
  await sessions.writing(what, { signal: call?.signal, timeoutMs: call?.timeoutMs }, (signal) =>
    inSession(sessions, signal, (session) =>
      orUnknown(what, state.changeSettings(session, signal, change), signal),
    ),
  )
}

async function setRules(
  link: QueueLink,
  what: string,
  group: string,
  fields: GroupRules,
  call: Call | undefined,
): Promise<void> {
  if (await withCaller(link.submit(what, changeRules(link.state.layout, group, fields), call)))
    return
  const message = `${what} was refused, because the rules of a group would lock out the processes of 0.13.0: call it again once none is left, from a process that may read the app's members. On ZooKeeper, they need 3.6 or later`
  throw new CoordinationError('UNIMPLEMENTED', message)
}
