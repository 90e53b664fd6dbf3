/** The activities of the applications and their frequency, drawn for each run. */
import type { Timing } from '@conclave/core/internal'
import { millisecondUs, type Random, type Microseconds } from '@conclave/sim'
import type { ActivityType } from './activities.ts'

/** The kinds of activities that every client can have. */
export const activityTypes = [
  'create',
  'set',
  'delete',
  'transaction',
  'sync',
  'read',
  'watch',
  'unwatch',
  'abort',
  'close',
] as const satisfies readonly ActivityType[]

export interface WorkloadProfile {
  /** Number of applications. Each has at most one session, on a peer of its choice. */
  readonly clientCount: number
  /** Mean time between two activities of a client. */
  readonly thinkUs: Microseconds
  /** Maximum number of pending calls of a session. */
  readonly pipelining: number
  /** The relative weight of each activity. */
  readonly weights: Readonly<Record<ActivityType, number>>
  /** Number of names in each directory. With few names, clients conflict often. */
  readonly names: number
  readonly sessionTimeoutMs: number
  /** Some sessions are read-only. They still get writes to perform, which must be refused. */
  readonly readOnly: boolean
  /** Each application has its own identity, and some znodes have ACLs. */
  readonly lists: boolean
  /** Sessions can move to another peer, after a failure of their peer or without a reason. */
  readonly roaming: boolean
  /** Each read makes its peer keep a read lease, as a linearizable one does. */
  readonly leases: boolean
}

const usualWeights: Readonly<Record<ActivityType, number>> = {
  create: 10,
  set: 12,
  delete: 6,
  transaction: 4,
  sync: 3,
  read: 8,
  watch: 1,
  unwatch: 1,
  abort: 1,
  close: 1,
}

/**
 * Draws a random workload profile. The caller draws the omitted fields, from separate random streams. Each activity
 * except `create` and `set` is disabled in some runs.
 */
export function drawWorkload(
  random: Random,
  timing: Timing,
): Omit<WorkloadProfile, 'readOnly' | 'lists' | 'roaming' | 'leases'> {
  const weights = Object.fromEntries(
    activityTypes.map((activity) => {
      const kept = activity === 'create' || activity === 'set' || random.chance(0.8)
      return [activity, kept ? usualWeights[activity] : 0]
    }),
  ) as Record<ActivityType, number>
  return {
    clientCount: random.integer(2, 8),
    thinkUs: random.pick([100, 300, 1_000, 3_000]) * millisecondUs,
    pipelining: random.pick([1, 4, 16]),
    weights,
    names: random.pick([2, 5, 20]),
    sessionTimeoutMs: timing.silentPeerMs * random.pick([3, 5, 10]),
  }
}
