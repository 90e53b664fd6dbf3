/** Checks the options of `peer.session`, and fills in the defaults. */
import type { Timing } from '@conclave/core/internal'
import { checkCall, durationOption, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import { onWaitOption, type WaitOptions } from './wait-options.ts'

/** Options of `peer.session`. */
export interface SessionOptions extends WaitOptions {
  /**
   * Time without a heartbeat until the session expires, in ms. The minimum is three times `timing.silentPeerMs`,
   * normally 3,000 (9,000 for an inline peer); the maximum is 60,000. Default: 10,000.
   */
  readonly sessionTimeoutMs?: number | undefined
  /**
   * Opens a session that only reads and watches. Only its peer knows it: it opens without a leader, and never
   * expires. While there is no quorum, it reads old data; `sync()` and linearizable reads wait. Default:
   * false.
   */
  readonly readOnly?: boolean | undefined
  /** Ignores all ACLs. For tools and repairs. Default: false. */
  readonly superuser?: boolean | undefined
}

const sessionKeys = ['sessionTimeoutMs', 'readOnly', 'superuser', 'signal', 'timeoutMs', 'onWait']

export const maxSessionTimeoutMs = 60_000
const defaultSessionTimeoutMs = 10_000

/** Returns the session timeout in ms. Throws `BAD_OPTION` if it is out of range. */
export function resolveSessionTimeout(given: unknown, timing: Timing): number {
  const minMs = minSessionTimeoutMs(timing)
  if (given === undefined) return Math.max(minMs, defaultSessionTimeoutMs)
  const what = 'ms, at least three times timing.silentPeerMs, so that sessions survive an election'
  return durationOption(given, 'sessionTimeoutMs', minMs, maxSessionTimeoutMs, what)
}

/** Checks the options of `peer.session`. Returns the session timeout in ms. */
export function resolveSessionOptions(given: unknown, timing: Timing): number {
  if (given === undefined) return resolveSessionTimeout(undefined, timing)
  const bag = requireBag(given, 'the argument of session()')
  refuseUnknownKeys(bag, sessionKeys)
  checkCall(bag)
  onWaitOption(bag['onWait'])
  return resolveSessionTimeout(bag['sessionTimeoutMs'], timing)
}

/** Returns the shortest session timeout in ms: a session must survive an election. */
export function minSessionTimeoutMs(timing: Timing): number {
  return 3 * timing.silentPeerMs
}
