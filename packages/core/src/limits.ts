/**
 * All limits. Reaching a limit is an error that names it. Every queue, map and buffer has one. A test
 * compares the defaults in these comments with the values.
 */

/**
 * Sizes, counts and times that bound what an ensemble and its peers hold. Keep the defaults unless you
 * have measured a need, and give every peer of an ensemble the same values. Each is an integer from 1.
 *
 * A call that would exceed a limit rejects with `LIMIT_EXCEEDED`, unless the limit says otherwise.
 */
export interface Limits {
  /** Maximum size of a znode's data, in bytes. In an ensemble, at most 33,554,432. Default: 1,048,576. */
  readonly maxDataBytes: number
  /** Maximum length of a path, in UTF-16 units. Default: 4,096. */
  readonly maxPathLength: number
  /** Maximum number of direct children of a znode. Default: 1,000,000. */
  readonly maxChildren: number
  /** Maximum number of znodes. Every peer holds all of them in memory. Default: 10,000,000. */
  readonly maxZnodes: number
  /** Maximum size of all paths and data together, in bytes. Default: 4,294,967,296. */
  readonly maxTreeBytes: number
  /**
   * Maximum size of one write, in bytes: a transaction, a recursive delete, or the deletion of a session's
   * ephemeral znodes. In an ensemble, at most 33,554,432. Default: 4,194,304.
   */
  readonly maxTxnBytes: number
  /** Maximum number of operations in a transaction, and of paths in `findAll`. Default: 10,000. */
  readonly maxOperations: number
  /** Maximum number of writes that the leader replicates in one page. Default: 1,000. */
  readonly maxPageTxns: number
  /**
   * Maximum size of a page, in bytes. A larger write gets a page of its own. In an ensemble, at most 33,554,432.
   * Default: 1,048,576.
   */
  readonly maxPageBytes: number
  /** Maximum number of pages that are proposed and not yet committed. Default: 4. */
  readonly maxPagesOutstanding: number
  /**
   * Maximum number of unanswered writes, syncs and linearizable reads of a session; more reject with `BUSY`.
   * Default: 16,384.
   */
  readonly maxSessionRequests: number
  /** Maximum number of waiting reads of a session; more reject with `BUSY`. Default: 65,536. */
  readonly maxSessionReads: number
  /** Maximum number of sessions on a peer. Default: 100,000. */
  readonly maxHostedSessions: number
  /**
   * Maximum number of sessions that are being opened on a peer; more reject with `BUSY`. Default: 10,000.
   */
  readonly maxSessionsRequested: number
  /** Maximum number of identities that a session can authenticate as. Default: 64. */
  readonly maxSessionIdentities: number
  /** Maximum size of credentials, in bytes. Default: 4,096. */
  readonly maxProofBytes: number
  /** Maximum number of watches of a session. Default: 100,000. */
  readonly maxSessionWatches: number
  /** Maximum number of watches on a peer, of all its sessions together. Default: 1,000,000. */
  readonly maxHostedWatches: number
  /**
   * Maximum number of watch events from one page on one peer. Beyond it, each watch gets one `gap`, and
   * ZooKeeper clients must reconnect. Default: 1,000,000.
   */
  readonly maxPageEvents: number
  /**
   * Maximum size of the data that waits in one watch, in bytes; more becomes a `gap`. Default:
   * 16,777,216.
   */
  readonly maxWatchBytes: number
  /** Maximum number of recent changes that a peer keeps for the watch option `since`. Default: 16,384. */
  readonly maxRecentChanges: number
  /** Maximum size of the data of these changes, in bytes. Default: 16,777,216. */
  readonly maxRecentBytes: number
  /**
   * Maximum size of the writes that a peer has sent to the leader and that are unanswered, in bytes.
   * Default: 4,194,304.
   */
  readonly maxForwardedBytes: number
  /**
   * Maximum size of the writes that wait on a peer to be sent to the leader, in bytes; more reject with
   * `BUSY`. Default: 33,554,432.
   */
  readonly maxWaitingBytes: number
  /** Maximum number of ephemeral znodes of a session, and of the locks that it holds or awaits. Default: 20,000. */
  readonly maxSessionEphemerals: number
  /**
   * Interval between scans for empty containers to delete, in ms. Also the longest that an election delays the expiry
   * of a TTL. Default: 6,000.
   */
  readonly reapMs: number
  /**
   * Maximum number of containers and expired znodes that one scan deletes. After a full batch, the next scan follows at
   * once. Default: 1,000.
   */
  readonly maxReaped: number
  /**
   * Maximum size of the old data that a peer keeps for running scans, in bytes. Beyond it, the oldest scan
   * fails. Default: 33,554,432.
   */
  readonly maxScanBytes: number
  /** Size of the pages that a peer applies before other work gets a turn, in bytes. Default: 262,144. */
  readonly maxAppliedBytes: number
  /**
   * Maximum size of the recent pages that a peer keeps in memory for slower peers, in bytes. It keeps at most
   * 2,048 pages, for up to ten minutes. Other pages come from the log. Default: 4,194,304.
   */
  readonly maxWindowBytes: number
  /**
   * Size of the pages that stay in the log after a snapshot has them, in bytes. Small pages are also limited by their
   * number: 65,536, or one for each KiB if that is more. Default: 67,108,864.
   */
  readonly maxRetainedBytes: number
  /**
   * Maximum size of the pages that the log keeps for one peer that is catching up, in bytes. A slower peer
   * is disconnected. Default: 536,870,912.
   */
  readonly maxPinnedBytes: number
  /**
   * Maximum size of the pages that a follower has received and not yet synced to disk, in bytes. Beyond
   * it, the follower leaves its leader until its disk has caught up. Default: 67,108,864.
   */
  readonly maxUnsyncedBytes: number
  /** Maximum size of one read from the log, in bytes. Default: 2,097,152. */
  readonly maxLogReadBytes: number
  /** Maximum number of unacknowledged chunks when a snapshot is sent to a peer. Default: 16. */
  readonly maxSnapshotChunks: number
  /** Number of changed znodes after which a peer updates its snapshot on disk. Default: 4,096. */
  readonly checkpointZnodes: number
  /** Size of new log pages after which a peer updates its snapshot on disk, in bytes. Default: 67,108,864. */
  readonly checkpointLogBytes: number
  /** Time after which a peer updates its snapshot on disk, in ms. Default: 30,000. */
  readonly checkpointMs: number
  /** Number of writes after which a leader starts a new epoch. It does so after 2,147,483,647 anyway. Default: 2,147,483,647. */
  readonly maxCounter: number
}

const kib = 1024
const mib = 1024 * kib
const gib = 1024 * mib

export const defaultLimits: Limits = {
  maxDataBytes: mib,
  maxPathLength: 4 * kib,
  maxChildren: 1_000_000,
  maxZnodes: 10_000_000,
  maxTreeBytes: 4 * gib,
  maxTxnBytes: 4 * mib,
  maxOperations: 10_000,
  maxPageTxns: 1_000,
  maxPageBytes: mib,
  maxPagesOutstanding: 4,
  maxSessionRequests: 16_384,
  maxSessionReads: 65_536,
  maxHostedSessions: 100_000,
  maxSessionsRequested: 10_000,
  maxSessionIdentities: 64,
  maxProofBytes: 4 * kib,
  maxSessionWatches: 100_000,
  maxHostedWatches: 1_000_000,
  maxPageEvents: 1_000_000,
  maxWatchBytes: 16 * mib,
  maxRecentChanges: 16_384,
  maxRecentBytes: 16 * mib,
  maxForwardedBytes: 4 * mib,
  maxWaitingBytes: 32 * mib,
  maxSessionEphemerals: 20_000,
  reapMs: 6_000,
  maxReaped: 1_000,
  maxScanBytes: 32 * mib,
  maxAppliedBytes: 256 * kib,
  maxWindowBytes: 4 * mib,
  maxRetainedBytes: 64 * mib,
  maxPinnedBytes: 512 * mib,
  maxUnsyncedBytes: 64 * mib,
  maxLogReadBytes: 2 * mib,
  maxSnapshotChunks: 16,
  checkpointZnodes: 4_096,
  checkpointLogBytes: 64 * mib,
  checkpointMs: 30_000,
  maxCounter: 2 ** 31 - 1,
}

/**
 * How fast peers notice failures. Keep the defaults unless you have measured a need, and give every peer of
 * an ensemble the same values. Each is an integer from 1.
 */
export interface Timing {
  /** Time between two heartbeats of the leader, in ms. Default: 100. */
  readonly heartbeatMs: number
  /**
   * Time without a message until a peer counts as gone, in ms. A leader that hears no quorum
   * steps down after about twice this time. At least three times `heartbeatMs`. Default: 1,000, or 3,000 for an inline peer, backing off to
   * 4,000 on a starved machine.
   */
  readonly silentPeerMs: number
  /**
   * Time that a write to the leader's disk may take until the leader steps down, in ms. After five times as long, the
   * disk of any peer counts as hung. Default: 2,000.
   */
  readonly diskStallMs: number
  /**
   * Time that an election waits for more votes when the voters do not all agree, in ms. Less than
   * `silentPeerMs`. Default: 50.
   */
  readonly electionSettleMs: number
}

export const defaultTiming: Timing = {
  heartbeatMs: 100,
  silentPeerMs: 1_000,
  diskStallMs: 2_000,
  electionSettleMs: 50,
}

/** The longest time for which the others wait for the holder of a read lease. All peers must agree. */
export const readLeaseMs = 500
/** The most that the heartbeat slows down through the database. Pings also confirm read leases and the heartbeats of sessions. */
export const maxIndirectHeartbeatMs = readLeaseMs / 2

/** If the wall clock gains more than this on the monotonic one, the machine slept. Core and driver must agree. */
export const maxClockNoiseMs = 20

/** Returns the time without any confirmed write after which a disk counts as hung, rather than slow. */
export function diskHangMsOf({ diskStallMs }: Timing): number {
  return 5 * diskStallMs
}
