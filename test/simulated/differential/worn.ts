/**
 * The store of a worn peer: its counters are about to exceed 32 bits, and it has the ephemerals of
 * a session whose application is gone.
 */
import type { ZnodeRecord } from '@conclave/core/internal'

export const wornSession = { id: 2 ** 32 + 7, timeoutMs: 3_000, lastRequestId: 3 }

/** The fields that differ between these znodes. `/` and `/zookeeper` are as in a new tree. */
export type WornZnode = Pick<ZnodeRecord, 'path' | 'version' | 'createCount' | 'aversion'> & {
  readonly isEphemeral: boolean
}

const most = 2 ** 31 - 1

export const wornZnodes: readonly WornZnode[] = [
  { path: '/a', version: most - 1, createCount: most, aversion: most, isEphemeral: false },
  { path: '/a/b', version: -3, createCount: -1, aversion: -3, isEphemeral: false },
  { path: '/b', version: -2, createCount: -2, aversion: -2, isEphemeral: false },
  { path: '/a/e', version: 5, createCount: 0, aversion: 0, isEphemeral: true },
  { path: '/b/e', version: 0, createCount: 0, aversion: 0, isEphemeral: true },
]

/** The zxid that the peer has applied, and the time at which everything was created. */
export const wornZxid = 2 ** 32 + 50
export const wornTimeMs = 999_000
