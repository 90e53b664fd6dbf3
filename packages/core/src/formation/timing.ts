/**
 * Every time of formation, in ms. Those that follow from others are derived. Options have the rest: `replaceAfterMs`, and
 * the heartbeats of agreement.
 */

// How often a peer polls.

/** Time between two rounds of decisions, unless something happens. */
export const decideMs = 100
/** Time between two lookups: while a peer has no leader, leaves or expects a change, and otherwise. */
export const lookupMs = { searching: 1_000, settled: 5_000 }
/** Time between two probes of an address: while something is asked of that peer, during a search or a doubt, and otherwise. */
export const probeMs = {
  urgent: decideMs,
  searching: 500,
  slowestSearch: 3_000,
  settled: lookupMs.settled,
}
/** The time between the probes of a search grows by this for each replica, so that many replicas that start together do not only probe. */
export const searchMsPerReplica = 50
/** The status reports a lookup that takes longer. Its answer still counts. */
export const slowLookupMs = lookupMs.settled

// How long a finding counts.

/** An announcement is forgotten after this time, which outlasts one lost probe. */
export const rememberMs = 2 * probeMs.settled + 2_000
/** An answer of discovery may be a sample, so what it has listed counts this long. */
export const listingMs = 2 * lookupMs.settled
/** A lookup and a probe that are further apart may concern different replicas at one address. */
export const sightingMs = lookupMs.searching
/** During a search, a probe that began earlier says nothing about the present. */
export const freshProbeMs = probeMs.slowestSearch + 1_000
/** A request to the leader counts this long. A peer repeats it with every urgent probe. */
export const freshRequestMs = 20 * probeMs.urgent

// Beginning and joining.

/** All peers must agree for this long before a bootstrap, so that discovery can catch up with replicas that start. */
export const agreementMs = 2 * lookupMs.searching
/** An election may take this long. An announcement that is older says nothing about the present. */
export const leaderlessMs = 3_000
/** A leader usually reaches a newcomer within this time. */
export const reachMs = 3 * probeMs.searching
/** A learner has caught up if it has what was committed this long ago, at most twice as long. */
export const lagMs = 500

// Moving votes.

/** A voter that leaves waits for a member that has been silent for less than this. */
export const awaitedMs = 2_000
/** A voter whose address is vacant is dead after this time. Within it, another process that shares it usually takes over. */
export const deadMs = 1_000
/** A vote moves to another zone only when the observer has been synced this long, and as long after the last such move. */
export const stabilizationMs = 60_000

// Leaving.

/** The time of `close()`, unless its caller gives another. A voter may have to wait until its successor has caught up. */
export const defaultCloseMs = 10_000
/**
 * The last fifth of that time, but at most this much, is for handing over the leadership. In the fifth before it, the leader
 * stops waiting for an observer that could take the vote, and does what it can without one.
 */
export const maxReserveMs = defaultCloseMs / 5
/** With this overtime, the last voters close after 25 s, within the 30 s that Kubernetes gives a pod by default. */
export const defaultOvertimeMs = 25_000 - (defaultCloseMs - maxReserveMs)
/** The time that is left to a voter in overtime once a successor votes: it must still give its own vote away. */
export const afterSuccessorMs = 2 * maxReserveMs
/** An older version does not say when its time is nearly over. It has the default time. */
export const olderNearDeadlineMs = defaultCloseMs - 2 * maxReserveMs
/** Replicas that begin to close within this time of each other are a full stop, and no reason to shrink. */
export const fullStopMs = 1_000
/**
 * A leader that leaves keeps its vote this long if there are observers. Replicas that are stopped together say so at
 * slightly different times, and a successor that leaves too would cost a second election.
 */
export const lingerMs = fullStopMs / 2
/** After a departure, the leader looks for successors this long and this often: one answer may be a sample. */
export const successorLookups = { forMs: 4 * decideMs, everyMs: decideMs }

// Starting again without volumes.

/** The replicas agree for this long before they start their ensemble again. It outlasts the DNS cache of Kubernetes. */
export const restartHoldMs = 30_000
/** The hold of a closing survivor. It leaves 5 s of the default time of `close()` for the recovery and the hand-over. */
export const closingHoldMs = 20_000
/** A peer that had a leader this recently was not away for a whole hold. The margin is for adjustments of the wall clock. */
export const briefStopMs = closingHoldMs - 2_000
/** While a peer has a leader, it stores the time this often. */
export const noteLedMs = 3_000
/** They agree this much longer than the longest session timeout, too. */
export const sessionMarginMs = 2_000
/** A peer that has not synced takes its files back when their successor has had no leader for two elections. */
export const takeBackMs = 2 * leaderlessMs
