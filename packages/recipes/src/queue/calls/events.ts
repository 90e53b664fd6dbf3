/** Implements `signal` and `cancel` of a queue. */
import { hash } from 'node:crypto'
import type { Call } from '@conclave/core'
import { callKeys, checkCallOptions, withCaller } from '@conclave/runtime'
import { jobMark, optionBeside } from '../../support/ownership/owner-fields.ts'
import { checkId, checkName } from '../arguments.ts'
import { signalKeyOf } from '../format/step-log.ts'
import { checkStepName, entryOf } from '../steps/arguments.ts'
import { cancelJob, sendSignal, type Delivery } from '../steps/events.ts'
import type { SignalOptions } from '../types.ts'
import type { Change } from '../writing/change.ts'
import { ifSame } from '../writing/changes.ts'
import { unansweredLimits, type QueueLink } from './queue-link.ts'

/** Names a job. With `addedMs`, another job that has taken its id counts as none. */
export interface Addressee {
  readonly id: string
  readonly addedMs?: number
}

export async function signalJob(
  link: QueueLink,
  job: Addressee,
  { name, value }: { readonly name: string; readonly value: unknown },
  options: SignalOptions | undefined,
): Promise<boolean> {
  const what = `signal() of ${link.state.what}`
  checkId(job.id, what)
  checkStepName(name, what)
  checkCallOptions(options, ['id', ...callKeys])
  const id = optionBeside(jobMark, options ?? {}, 'id')
  if (id !== undefined) checkName(id, 'id')
  link.checkMemory(what)
  const key = signalKeyOf(name, id)
  const entry = entryOf(key, value, `the value for ${what}`)
  const event = hash('sha256', id === undefined ? entry : key, 'base64')
  return deliver(
    link,
    what,
    { ...job, event },
    sendSignal(job.id, { name, id, entry }, what),
    options,
  )
}

export async function cancelById(
  link: QueueLink,
  job: Addressee,
  call: Call | undefined,
): Promise<boolean> {
  const what = `cancel() of ${link.state.what}`
  checkId(job.id, what)
  checkCallOptions(call)
  return deliver(link, what, { ...job, event: 'cancel' }, cancelJob(job.id, what), call)
}

/** A call that has rejected may be stored, and may let its job end before the caller repeats it. That repeat returns true. */
async function deliver(
  link: QueueLink,
  what: string,
  { id: jobId, addedMs, event }: Addressee & { readonly event: string },
  change: Change<Delivery>,
  call: Call | undefined,
): Promise<boolean> {
  const [{ unansweredEvents }, { clock }, key] = [link, link.state, `${event} ${jobId}`]
  const noted: Change<Delivery> = {
    ...(addedMs === undefined ? change : ifSame({ id: jobId, addedMs }, change)),
    onStored(delivery, { isSettled }) {
      if (delivery === true && isSettled) unansweredEvents.set(key, clock.localMs)
    },
  }
  const delivery = await withCaller(link.submitForId(what, jobId, noted, call))
  const isRepeat = clock.localMs < (unansweredEvents.get(key) ?? -Infinity) + unansweredLimits.ms
  if (typeof delivery === 'boolean') return delivery || isRepeat
  // The job cannot tell a repeat without an id from its next signal. This process can, once.
  if (isRepeat && delivery.code === 'BAD_ARGUMENT') return unansweredEvents.delete(key)
  throw delivery
}
