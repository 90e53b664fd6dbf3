/**
 * The intervals and timeouts of formation (finding, joining and leaving an ensemble), in ms. `replaceAfterMs` and Zab's
 * heartbeats are options instead.
 *
 * A lookup asks discovery (DNS, for example) for the replicas' addresses. A probe is a short connection to one address,
 * in which two peers exchange announcements of their state. A peer "searches" while it has no leader. A voter's
 * "successor" is the new replica that takes over its vote.
 */
import { assert } from '../../assert.ts'

// Polling intervals.

/** Time between two rounds of decisions, unless something happens. */
export const decideMs = 100
/**
 * The lookup interval. `searching` applies while a peer has no leader, is leaving, or expects a change. `sparing` is for
 * requests to a registry that are not urgent, and stays below `listingMs`.
 */
export const lookupMs = { searching: 1_000, settled: 5_000, sparing: 9_000 }
/** A peer that has waited this long for the same reason makes fewer requests to its archive. */
export const longWaitMs = 60_000
/**
 * The probe interval for one address. `urgent` applies while a request to that peer is pending, and `searching` during
 * a search or while its reachability is unknown.
 */
export const probeMs = {
  urgent: decideMs,
  searching: 500,
  slowestSearch: 3_000,
  settled: lookupMs.settled,
}
/**
 * The probe interval of a search grows by this much for each replica, to limit load: 20 replicas probe every 1,000 ms.
 */
export const searchMsPerReplica = 50
/** The status reports a lookup that takes longer. Its answer still counts. */
export const slowLookupMs = lookupMs.settled

// Expiry of lookup and probe results.

/** An announcement is forgotten after this time, which outlasts one lost probe. */
export const rememberMs = 2 * probeMs.settled + 2_000
/** How long an address counts as listed. A lookup may return only a sample of the replicas. */
export const listingMs = 2 * lookupMs.settled
/** A lookup and a probe that are further apart may concern different replicas at one address. */
export const sightingMs = lookupMs.searching
/** During a search, a probe older than this is stale. */
export const freshProbeMs = probeMs.slowestSearch + 1_000
/** A request to the leader expires after this time. A peer repeats its request with every urgent probe. */
export const freshRequestMs = 20 * probeMs.urgent

// Bootstrapping and joining.

/** All peers must agree for this long before a bootstrap, so that discovery can catch up with replicas that start. */
export const agreementMs = 2 * lookupMs.searching
/** How long an empty peer may miss a living owner before it counts as cut off. The network of a new pod may need some seconds. */
export const silentAddressMs = 10_000
/** With a registry: how long a start waits for the first answer of an address. An open head makes it wait much longer. */
export const firstAnswerMs = 500
/** The time allowed for an election. An older announcement is stale. */
export const leaderlessMs = 3_000
/** A leader usually reaches a newcomer within this time. */
export const reachMs = 3 * probeMs.searching
/** A learner counts as caught up if it has everything that was committed one to two of these intervals ago. */
export const lagMs = 500

/**
 * Detours through the database. A peer tries a mailbox once an address has not answered its first probe for `firstAnswer`. It
 * does so often for `eager`, and then rarely. It warns after `warning`, because the network of a new pod may need some seconds.
 */
export const detourMs = { firstAnswer: 300, eager: 10_000, warning: 8_000 }

// Moving votes.

/** A voter that leaves waits for a member that has been silent for less than this. */
export const awaitedMs = 2_000
/**
 * A silent voter counts as dead after this time if it no longer listens at its address. A peer that the processes of
 * one machine share usually restarts in another process sooner.
 */
export const deadMs = 1_000
/** With a registry: a silent voter of three loses its vote after this time, so that the others survive a further loss. */
export const absentMs = 2_000
/** A lost voter that has voted for less than this may have been a script. It counts as missing only until it is removed. */
export const briefVoteMs = 60_000
/** With a registry: a member that has lost its leader has published its entry after this time. */
export const registeredMs = leaderlessMs + 5 * lookupMs.searching
/** An observer that follows for this long without answering a probe is behind a firewall. */
export const unreachedMs = 2 * reachMs
/** To move a vote to another zone, the observer must be synced for this long, and the last move at least this old. */
export const stabilizationMs = 60_000
/** How long a process that has lost its vote in a pair waits for the next, and when earlier losses no longer count. */
export const pairBackoffMs = { first: 2_000, max: 120_000, forgotten: 600_000 }

// Leaving.

/** The default timeout of `close()`. A voter may have to wait until its successor has caught up. */
export const defaultCloseMs = 10_000
/**
 * The last fifth of the close timeout, up to this limit, is reserved for handing over the leadership. The leader stops
 * waiting for a replacement voter another such period earlier: by default, after 6 s of 10 s.
 */
export const maxReserveMs = defaultCloseMs / 5
/**
 * Overtime extends the close timeout of voters that hold the only data, or that the quorum needs. With this default they close after
 * 25 s, within the 30 s that Kubernetes gives a pod.
 */
export const defaultOvertimeMs = 25_000 - (defaultCloseMs - maxReserveMs)
/** The time that a voter in overtime still gets once a successor votes, to hand over its own vote. */
export const afterSuccessorMs = 2 * maxReserveMs
/** Replicas that start closing within this time count as one shutdown of the service, so the voters do not shrink. */
export const fullStopMs = 1_000
/**
 * A leader that leaves keeps its vote this long if there are observers. Replicas that are stopped together announce
 * their departure at slightly different times, and a successor that leaves too would cost a second election.
 */
export const lingerMs = fullStopMs / 2
/**
 * After a departure, the leader looks for successors this long and this often: a lookup may return only a sample. It
 * continues up to `maxMs` while each lookup returns other addresses, because a slow server gives few samples.
 */
export const successorLookups = { forMs: 4 * decideMs, maxMs: 2_000, everyMs: decideMs }

// Automatic recovery with a registry.

/** The hold: how long the replicas must agree before an automatic recovery. */
export const recoveryHoldMs = 30_000
/** The hold while the newest data is shutting down. It leaves 5 s of the default 25 s for recovery and hand-over. */
export const closingHoldMs = 20_000
/** The hold also exceeds the longest session timeout by this margin. */
export const sessionMarginMs = 2_000
/**
 * An unsynced peer restores the files that it set aside once the successor ensemble has had no leader for this long.
 */
export const takeBackMs = 2 * leaderlessMs

/** Asserts what the rules assume of these times, unless one is defined by the other. */
export function assertFormationTimes(): void {
  assert(lookupMs.sparing < listingMs, 'U4: an address stays listed between two lookups')
  assert(
    closingHoldMs + agreementMs < defaultCloseMs + defaultOvertimeMs,
    'F19: the hold of a closing replica ends before its deadline',
  )
}
