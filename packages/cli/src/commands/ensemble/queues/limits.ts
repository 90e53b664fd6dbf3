/** `conclave queues limits`: shows the limits of a queue or of a group, after it has changed those that its flags name. */
import type { QueueGroupLimits, QueueLimits, QueueRate } from 'conclave/recipes'
import { UsageError } from '../../../configuration/usage.ts'
import { wholeNumber } from '../../../frame/arguments.ts'
import { jsonLine, onOneLine } from '../../../text/printable.ts'
import { controlOf, type QueuesInvocation } from './invocation.ts'

type SharedLimits = Pick<QueueLimits, 'maxRunning' | 'rate' | 'maxBytes'>

export async function limits(invocation: QueuesInvocation, path: string): Promise<undefined> {
  const { group, reset } = invocation.flags
  const given = limitsIn(invocation)
  if (reset && (group === undefined || given !== undefined))
    throw new UsageError('write queues limits QUEUE --group NAME --reset, without other limits')
  if (group === undefined) await limitsOfQueue(invocation, path, given)
  else await limitsOfGroup(invocation, path, group, reset ? false : given && forGroup(given))
}

async function limitsOfQueue(
  invocation: QueuesInvocation,
  path: string,
  given: SharedLimits | undefined,
): Promise<void> {
  const { ensemble, limits: call, screen, isJson } = invocation
  if (given) await (await controlOf(invocation, path, 'write')).setLimits(given, call)
  const { readQueueSettings } = await import('conclave/internal')
  const stored = await readQueueSettings(await ensemble.reader(), path, call)
  const { maxRunning, rate, maxBytes, perGroup = false } = stored ?? {}
  const own = { maxRunning, rate, maxBytes }
  const text = `queue: ${limitsText(own)}\nperGroup: ${limitsText(perGroup)}\n`
  await screen.write(isJson ? jsonLine({ path, limits: { ...own, perGroup } }) : text)
}

async function limitsOfGroup(
  invocation: QueuesInvocation,
  path: string,
  group: string,
  given: QueueGroupLimits | false | undefined,
): Promise<void> {
  const { screen, isJson } = invocation
  const call = { ...invocation.limits, group }
  const queue = await controlOf(invocation, path, given === undefined ? 'read' : 'write')
  if (given !== undefined) await queue.setLimits(given, call)
  const { limits: now, hasOwnLimits } = await queue.counts(call)
  const text = `${hasOwnLimits ? 'own' : 'perGroup'}: ${limitsText(now)}\n`
  await screen.write(isJson ? jsonLine({ path, group, limits: now, hasOwnLimits }) : text)
}

/** Returns `undefined` if no flag names a limit. */
function limitsIn({ flags }: QueuesInvocation): SharedLimits | undefined {
  const { 'max-running': running, rate, 'max-bytes': bytes } = flags
  if ((running ?? rate ?? bytes) === undefined) return undefined
  const maxRunning = running === 'none' ? Infinity : wholeNumber(running, '--max-running', 1)
  return {
    ...(maxRunning !== undefined && { maxRunning }),
    ...(rate !== undefined && { rate: rate !== 'none' && rateIn(rate) }),
    ...(bytes !== undefined && { maxBytes: wholeNumber(bytes, '--max-bytes', 1) }),
  }
}

function rateIn(text: string): QueueRate {
  const [, limit, windowMs] = /^(\d+)\/(\d+)$/.exec(text) ?? []
  if (limit !== undefined) return { limit: Number(limit), windowMs: Number(windowMs) }
  throw new UsageError(onOneLine(`--rate is ${text}: write 50/1000 for 50 jobs a second, or none`))
}

/** The limits of a group are replaced as a whole, so a rate that is lifted is one that is left out. */
function forGroup({
  maxRunning = Infinity,
  rate = false,
  maxBytes,
}: SharedLimits): QueueGroupLimits {
  return { maxRunning, ...(rate && { rate }), ...(maxBytes !== undefined && { maxBytes }) }
}

/** Returns limits as the flags would give them, such as `max-running 4, rate 50/1000`. */
export function limitsText(given: SharedLimits | false): string {
  const { maxRunning = Infinity, rate = false, maxBytes } = given || {}
  const texts = [
    maxRunning === Infinity ? [] : `max-running ${String(maxRunning)}`,
    rate === false ? [] : `rate ${String(rate.limit)}/${String(rate.windowMs)}`,
    maxBytes === undefined ? [] : `max-bytes ${String(maxBytes)}`,
  ]
  return texts.flat().join(', ') || 'none'
}
