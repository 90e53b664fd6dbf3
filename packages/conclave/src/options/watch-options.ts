/** Checks the options of `watch`, and fills in the defaults. */
import { isZxid, type Limits, type Zxid } from '@conclave/core/internal'
import type { Depth, WatchOptions } from '@conclave/core'
import { badOption, checkCallOptions, flagOption, integerOption } from '@conclave/runtime'
import { checkPath, depthOf } from './call-arguments.ts'

/** `WatchOptions`, checked. */
export interface CheckedWatch {
  readonly depth: Depth
  /** Where the watch starts: with the existing znodes, after a zxid, or now. */
  readonly from: 'initial' | Zxid | undefined
  readonly bounds: WatchBounds
  readonly signal: AbortSignal | undefined
}

const watchKeys = ['signal', 'depth', 'initial', 'since', 'highWaterMark']
const defaultHighWaterMark = 1_024
const maxHighWaterMark = 2 ** 24

/** Checks the arguments of `watch`. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
export function checkWatch(
  path: string,
  options: WatchOptions | undefined,
  limits: Limits,
): CheckedWatch {
  const bag = checkCallOptions(options, watchKeys)
  checkPath(path, limits)
  const depth = depthOf(bag['depth']) ?? 'node'
  const wantsInitial = flagOption(bag['initial'], 'initial')
  const since = sinceOption(bag['since'], wantsInitial)
  const highWaterMark =
    bag['highWaterMark'] === undefined
      ? defaultHighWaterMark
      : integerOption(bag['highWaterMark'], 'highWaterMark', {
          min: 1,
          max: maxHighWaterMark,
          what: 'the number of changes that may wait',
        })
  return {
    depth,
    from: wantsInitial ? 'initial' : since,
    bounds: { changes: highWaterMark, bytes: limits.maxWatchBytes },
    signal: options?.signal,
  }
}

/** Checks the zxid after which a watch starts. */
function sinceOption(value: unknown, wantsInitial: boolean): Zxid | undefined {
  if (value === undefined) return undefined
  if (!isZxid(value))
    throw badOption('since', value, 'expected the zxid of a change, a scan or sync()')
  if (!wantsInitial) return value
  throw badOption('since', value, 'it cannot be used with initial; leave one of them out')
}

/** The maximum size of a watch's queue. */
export interface WatchBounds {
  readonly changes: number
  /** The data of all queued changes together. */
  readonly bytes: number
}
