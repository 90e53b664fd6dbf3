/**
 * Reads and writes quotas as ZooKeeper's `listquota` and `setquota` do: by znodes below `/zookeeper/quota`. The
 * core enforces them: tree/quotas.ts.
 */
import {
  canHaveQuota,
  CoordinationError,
  findQuota,
  limitsText,
  parentOf,
  quotaPaths,
  usageText,
  type Identity,
  type Limits,
  type QuotaLimits as LimitNumbers,
  type Replica,
  type TreeRequest,
} from '@conclave/core/internal'
import type { Call, QuotaAmount, QuotaReading } from '@conclave/core'
import { integerOption, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import { createRequestOf, deleteRequestOf, setRequestOf } from '../options/write-arguments.ts'

interface Writer {
  readonly limits: Limits
  perform(request: TreeRequest, call: Call | undefined): Promise<unknown>
}

const quotaRoot = '/zookeeper/quota'
const none = -1

/**
 * Returns the checked limits of a quota. Throws `BAD_OPTION`, and `BAD_ARGUMENT` if the path cannot have one.
 */
export function checkQuota(path: string, limits: unknown): LimitNumbers {
  const bag = requireBag(limits, 'the limits of the quota')
  refuseUnknownKeys(bag, ['soft', 'hard'])
  const soft = amountOption(bag['soft'], 'soft')
  const hard = amountOption(bag['hard'], 'hard')
  if (!canHaveQuota(path)) {
    throw refusal(path, 'the root, and what is below /zookeeper, has none')
  }
  return { ...soft, countHardLimit: hard.count, byteHardLimit: hard.bytes }
}

/** Throws `BAD_ARGUMENT` if an ancestor or descendant has a quota. */
export function refuseRelated(path: string, related: string | undefined): void {
  if (related !== undefined) throw refusal(path, `${related} has one: take that back first`)
}

/** Writes a quota, or deletes it if there are no limits. */
export async function writeQuota(
  writer: Writer,
  path: string,
  limits: LimitNumbers,
  call: Call | undefined,
): Promise<void> {
  const { limits: limitsPath, stats: statsPath } = quotaPaths(path)
  if (Object.values(limits).every((limit) => limit === none)) {
    await deleteQuota(writer, [limitsPath, statsPath], call)
    return
  }
  const text = limitsText(limits)
  const create = createRequestOf(limitsPath, text, { parents: true }, writer.limits)
  const created = await unless('NODE_EXISTS', () => writer.perform(create, call))
  if (!created) {
    await writer.perform(setRequestOf(limitsPath, text, undefined, writer.limits), call)
  }
  // Creating the stats znode makes the server count the existing usage.
  const nothing = usageText({ count: 0, bytes: 0 })
  const count = createRequestOf(statsPath, nothing, undefined, writer.limits)
  await unless('NODE_EXISTS', () => writer.perform(count, call))
}

/** Returns a quota, or `undefined` if the path has none. */
export function readQuota(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): QuotaReading | undefined {
  const quota = findQuota(replica, path, identities)
  if (quota?.limits === undefined || quota.limits === null) return undefined
  return quotaReading(quota.limits, quota.usage ?? { count: 0, bytes: 0 })
}

export function quotaReading(limits: LimitNumbers, used: QuotaReading['used']): QuotaReading {
  const { count, bytes, countHardLimit, byteHardLimit } = limits
  return { soft: amount(count, bytes), hard: amount(countHardLimit, byteHardLimit), used }
}

/** Deletes a quota and then its empty parents, as `delquota` does. */
async function deleteQuota(
  writer: Writer,
  parts: readonly string[],
  call: Call | undefined,
): Promise<void> {
  const remove = (path: string): Promise<boolean> =>
    unless('NO_NODE', () => writer.perform(deleteRequestOf(path, undefined, writer.limits), call))
  for (const part of parts) await remove(part)
  for (let at = parentOf(parts[0] as string); at !== quotaRoot; at = parentOf(at)) {
    const above = at
    const isGone = await unless('NOT_EMPTY', () => remove(above))
    if (!isGone) return
  }
}

/** Resolves with false if the call was refused with this code. */
async function unless(
  code: CoordinationError['code'],
  begin: () => Promise<unknown>,
): Promise<boolean> {
  try {
    await begin()
    return true
  } catch (error) {
    if (error instanceof CoordinationError && error.code === code) return false
    throw error
  }
}

function amountOption(value: unknown, key: string): { count: number; bytes: number } {
  if (value === undefined) return { count: none, bytes: none }
  const bag = requireBag(value, `option ${key}`)
  refuseUnknownKeys(bag, ['count', 'bytes'], `${key}.`)
  return {
    count: numberOption(bag['count'], `${key}.count`),
    bytes: numberOption(bag['bytes'], `${key}.bytes`),
  }
}

function numberOption(value: unknown, key: string): number {
  if (value === undefined) return none
  return integerOption(value, key, { min: 0, max: Number.MAX_SAFE_INTEGER, what: 'a limit' })
}

function amount(count: number, bytes: number): QuotaAmount {
  return { ...(count < 0 ? {} : { count }), ...(bytes < 0 ? {} : { bytes }) }
}

function refusal(path: string, why: string): CoordinationError {
  return new CoordinationError('BAD_ARGUMENT', `${path} can have no quota: ${why}`, { path })
}
