/** The list of all invariants. Every run checks exactly these. */
import type { Invariant, Observed } from '../observed/observation.ts'
import { WriteAccounting } from './calls/c1-write-accounting.ts'
import { NoPhantom } from './calls/c10-no-phantom.ts'
import { CurrentReadsAreLatest } from './calls/c12-current-reads.ts'
import { LinearizableWrites } from './calls/c2-linearizable-writes.ts'
import { ReadCorrectness } from './calls/c3-read-correctness.ts'
import { MonotonicReads } from './calls/c4-monotonic-reads.ts'
import { SessionFifo } from './calls/c5-session-fifo.ts'
import { ReadYourWrites } from './calls/c6-read-your-writes.ts'
import { SyncReachesAll } from './calls/c7-sync.ts'
import { ConfirmedReads } from './calls/c8-confirmed-reads.ts'
import { EqualDigests } from './state/d1-digest.ts'
import { RestartEquivalence } from './state/d2-restart-equivalence.ts'
import { ResultStat } from './state/d3-stat.ts'
import { Atomicity } from './state/d4-atomicity.ts'
import { Outcomes } from './state/d5-outcomes.ts'
import { Reaping } from './state/d6-reaper.ts'
import { SequentialNames } from './calls/q1-sequential-names.ts'
import { ExactlyOnce } from './state/r2-exactly-once.ts'
import { ReplicatedNumbers } from './state/r3-replicated-numbers.ts'
import { SessionIds } from './sessions/s1-session-ids.ts'
import { EphemeralOwners } from './sessions/s2-ephemerals.ts'
import { SessionEnd } from './sessions/s3-session-end.ts'
import { Expiry } from './sessions/s4-expiry.ts'
import { EndedIsTold } from './sessions/s6-ended-is-told.ts'
import { OneHost } from './sessions/s7-one-host.ts'
import { LocalDeadline } from './sessions/s8-local-deadline.ts'
import { JustifiedEvents } from './watches/w1-justified.ts'
import { EventBeforeData } from './watches/w4-event-before-data.ts'
import { EventOrder } from './watches/w5-event-order.ts'
import { ResumedWatch } from './watches/w6-resumed-watch.ts'
import { WatchSequence } from './watches/w7-watch-sequence.ts'
import { WatchEnd } from './watches/w8-watch-end.ts'
import { EpochUniqueness } from './zab/z1-epoch-uniqueness.ts'
import { CommittedSurvives } from './zab/z10-committed-survives.ts'
import { LeaderCompleteness } from './zab/z11-leader-completeness.ts'
import { AckIsDurable } from './zab/z12-ack-is-durable.ts'
import { SyncTarget } from './zab/z13-sync-target.ts'
import { IllegalMessage } from './zab/z14-illegal-message.ts'
import { CommitMatch } from './zab/z15-commit-match.ts'
import { ZxidRollover } from './zab/z16-zxid-rollover.ts'
import { StateOrdering } from './zab/z17-state-ordering.ts'
import { Amnesia } from './zab/z19-amnesia.ts'
import { Membership } from './zab/z18-membership.ts'
import { EpochsNeverDecrease } from './zab/z2-epochs-never-decrease.ts'
import { PrefixConsistency } from './zab/z3-prefix-consistency.ts'
import { Integrity } from './zab/z4-integrity.ts'
import { TotalOrder } from './zab/z5-total-order.ts'
import { LocalPrimaryOrder } from './zab/z6-local-primary-order.ts'
import { GlobalPrimaryOrder } from './zab/z7-global-primary-order.ts'
import { PrimaryIntegrity } from './zab/z8-primary-integrity.ts'
import { CommitOnQuorum } from './zab/z9-commit-on-quorum.ts'

/** Creates the checks of one run. */
export function allInvariants(observed: Observed, maxCounter: number): readonly Invariant[] {
  return [
    new EpochUniqueness(),
    new EpochsNeverDecrease(),
    new PrefixConsistency(observed),
    new Integrity(),
    new TotalOrder(),
    new LocalPrimaryOrder(),
    new GlobalPrimaryOrder(),
    new PrimaryIntegrity(observed),
    new CommitOnQuorum(observed),
    new CommittedSurvives(observed),
    new LeaderCompleteness(observed),
    new AckIsDurable(),
    new SyncTarget(observed),
    new IllegalMessage(),
    new CommitMatch(),
    new ZxidRollover(maxCounter),
    new StateOrdering(),
    new Membership(observed),
    new Amnesia(observed),
    new EqualDigests(observed),
    new RestartEquivalence(observed),
    new ResultStat(observed),
    new Atomicity(observed),
    // Before the checks of the write itself, to report the more specific violation.
    new OneHost(observed),
    new Outcomes(observed),
    new Reaping(observed),
    new WriteAccounting(observed),
    new LinearizableWrites(),
    new ReadCorrectness(observed),
    new MonotonicReads(),
    new SessionFifo(),
    new ReadYourWrites(),
    new SyncReachesAll(),
    new ConfirmedReads(),
    new NoPhantom(observed),
    new CurrentReadsAreLatest(observed),
    new SessionIds(),
    new EphemeralOwners(observed),
    new SessionEnd(observed),
    new Expiry(observed),
    new EndedIsTold(observed),
    new LocalDeadline(observed),
    new SequentialNames(observed),
    new ExactlyOnce(),
    new ReplicatedNumbers(observed),
    new JustifiedEvents(observed),
    new EventBeforeData(),
    new EventOrder(),
    new ResumedWatch(observed),
    new WatchSequence(observed),
    new WatchEnd(),
  ]
}
