/** The times and sizes of the archive's rules, and the inequalities between them. */
import { assert } from '../../../assert.ts'
import { readLeaseMs } from '../../../limits.ts'
import { sessionMarginMs } from '../../support/timing.ts'

/** The interval of uploads in the background, and of the renewals of a claim, or of a head in a bucket. */
export const renewMs = 10_000
/** How long a head must stay unchanged before a claim, unless it names a shorter hold, and the claimant keeps its sessions. */
export const headHoldMs = 30_000
/** The longest lease. It outlasts one request that hangs. */
export const leaseMs = 18_000
/** A claimant that ends the sessions waits this long, and for the longest of them, which counts as at least `usualSessionMs`. */
export const claimAfterMs = 20_000
export const usualSessionMs = 10_000
/** A leader of several members confirms sessions for this long beyond its lease, which outlasts the failover of a database. */
export const sessionGraceMs = 60_000
/** With less than this left of the lease, a renewal waits only for the first append since the last renewal. */
export const lowLeaseMs = 5_000
/** After a slow renewal, the next one waits this long for the writes that have waited meanwhile to reach a quorum. */
export const appendTurnMs = 250
/** The appends that may follow each other at any rate, if their average rate is limited. */
export const maxAppendBurst = 1_000
/** An empty replica that cannot reach a living service waits this much longer, so that the service's replicas go first. */
export const strayHoldMs = 60_000
/** If the wall clock gains more on the monotonic one, the machine may have slept, and the lease ends. */
export const maxClockJumpMs = 1_000
/** The least time between two writes of the head for new members or for saves. R2 and Google allow one write a second to a key. */
export const headGapMs = 1_100
/** The interval at which a peer that waits reads the head, and after which a leader that waits repeats a request. */
export const pollMs = 2_000
/** The delay after a failure while the ensemble serves. */
export const retryMs = 5_000
/** The interval at which a leader looks whether the head of another service is still there. */
export const foreignPollMs = 60_000
/** The interval at which a leader looks whether objects of its chain were deleted, as a bucket's rule of expiry does. */
export const checkChainMs = 120_000
/** How long the last leader waits for that check before it stops. */
export const lastCheckMs = 1_000
/** A peer that has not read the head for this long was paused, and begins its hold again. */
export const maxPollGapMs = 15_000
/** Requests that fail for this long are an outage, which resets a hold. */
export const outageMs = 10_000
/** After a shorter failure, a claim needs this long without one, in which an owner can renew the head. */
export const afterFailureMs = renewMs
/** An open head that has not changed for this long has missed a renewal, so a takeover may follow. */
export const overdueMs = renewMs + pollMs
/** A leader whose requests have failed for `afterMs` looks for a successor, but hands over only once in `everyMs`. */
export const reliefMs = { afterMs: 30_000, everyMs: 600_000 }
/** The same if commits wait for the archive. */
export const urgentReliefMs = { afterMs: 2_000, everyMs: 60_000 }
/** How long the first leader after a start waits for the head before it serves, in case it has been replaced. */
export const firstLookMs = 1_000
/** How long a voter of a pair lacks its quorum before it asks for the casting vote. The leader goes first, so a partition moves no leadership. */
export const askAfterMs = { leader: 250, other: 1_250 }
/** A voter that has just stalled asks this much later. It may be about to be killed, and the other is more likely healthy. */
export const afterStallMs = 2_500
/** The time limit of its requests for that vote, until one has failed. */
export const firstAskMs = 2_000
/** The interval of a serving leader's decisions. */
const calmMs = 500
/** The same while a peer waits for a save. */
export const busyMs = 20
/** While none waits, the decisions may be this late, so that they share the wake-up of a heartbeat. */
export const calmSlackMs = 100
/** Errors and the status name the storage once a save has taken this long. It is below the 4 s of a call. */
export const slowSaveMs = 2_000
/** An outage begins no sooner than this after a request has last succeeded. */
export const silenceMs = 4_000
/** A failure causes a warning if it lasts this long, or if nothing has worked yet. It is repeated after `rewarnMs`. */
export const warnAfterMs = 30_000
export const rewarnMs = 600_000

/** Asserts what the rules assume of these times. */
export function assertArchiveTimes(): void {
  // oxlint-disable typescript/no-unnecessary-condition
  for (const pace of Object.values(paces)) {
    assert(
      pace.leaseMs + readLeaseMs < pace.holdMs,
      'U1: a lease and its read leases end in a hold',
    )
    assert(pace.renewMs + pace.retryMs < pace.leaseMs, 'U1: a lease outlasts a renewal that fails')
    assert(pace.holdMs <= claimAfterMs, 'U1: a claimant that ends the sessions waits no less')
  }
  assert(sessionMarginMs > 0, 'B3: a claimant waits longer than a session lasts')
  assert(renewMs + outageMs < headHoldMs, 'B3: only an outage keeps an owner silent for a hold')
  assert(pollMs < maxPollGapMs, 'B9: a peer that polls the head does not count as paused')
  assert(renewMs <= afterFailureMs, 'B3: an owner can renew the head between a failure and a claim')
  // oxlint-enable typescript/no-unnecessary-condition
}

/** How eagerly a peer makes requests. */
export interface Pace {
  /** A leader with a lease renews the head after `renewMs`, and serves for `leaseMs`. A claimant waits for `holdMs`. */
  readonly renewMs: number
  readonly leaseMs: number
  readonly holdMs: number
  /** The interval at which a claimant reads the head, and after which a failed upload is repeated while somebody waits for it. */
  readonly pollMs: number
  readonly uploadMs: number
  readonly headGapMs: number
  readonly calmMs: number
  /** The delay after a request for the head has failed while the ensemble serves. */
  readonly retryMs: number
  /** Requests must fail or hang for this long before an outage begins. An idle leader sends the first of them late. */
  readonly outageAfterMs: number
  /** The interval at which a follower checks its access. A bucket charges for each request, and an idle connection to a database closes after 15 s. */
  readonly checkMs: { readonly pair: number; readonly larger: number }
  /** A chain gets a new snapshot after one run for each `bytes` of data, but after at least `min` runs, and at most `max`. */
  readonly runs: { readonly bytes: number; readonly min: number; readonly max: number }
}

const paces = {
  bucket: {
    renewMs,
    leaseMs,
    holdMs: claimAfterMs,
    pollMs,
    uploadMs: renewMs,
    headGapMs,
    calmMs,
    retryMs,
    outageAfterMs: silenceMs,
    checkMs: { pair: 60_000, larger: 600_000 },
    // Each run costs a restore a request, however small it is.
    runs: { bytes: 8 * 1024, min: 100, max: 1_000 },
  },
  database: {
    renewMs: 2_000,
    leaseMs: 10_000,
    holdMs: 12_000,
    pollMs: 500,
    uploadMs: 500,
    headGapMs: 0,
    calmMs: 250,
    retryMs: 1_000,
    outageAfterMs: 2_500,
    checkMs: { pair: 1_000, larger: renewMs },
    // A restore reads many runs at once. So snapshots add at most 1 KiB of WAL to a run, whatever the size of the data.
    runs: { bytes: 1024, min: 2_000, max: Infinity },
  },
}

export function paceOf({ isDatabase }: { readonly isDatabase: boolean }): Pace {
  return paces[isDatabase ? 'database' : 'bucket']
}

/** Returns the delay after a transfer has failed this often in a row. */
export function backoffMs(failureCount: number): number {
  return Math.min(pollMs * 2 ** (failureCount - 1), 120_000)
}

/** The elections that an ensemble may have had since it last reached the archive. */
export const epochsSkippedAfterCrash = 100
/** No such hand-over happens once the ensemble has used this many of them. */
export const maxReliefEpochs = epochsSkippedAfterCrash / 5

/** Bounds the average rate of uploads under a flood of writes: 4 MiB a second, before compression. */
export const maxBytesPerMs = 4_194
/** A chain gets a new snapshot when its runs are larger than both the data and this. */
export const minLogBytes = 4 * 1024 * 1024

/** Returns the number of runs after which it gets one too. */
export function maxRunCountOf(dataBytes: number, { runs }: Pace): number {
  return Math.max(Math.min(dataBytes / runs.bytes, runs.max), runs.min)
}
