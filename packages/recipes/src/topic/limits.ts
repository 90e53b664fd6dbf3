/**
 * The limits of topics. docs/recipes/topics.md lists those that applications can hit. A topic stores messages in
 * *batches* (one znode each), which are grouped into *segments*.
 */
const kib = 1024
const mib = 1024 * kib

/** The largest message. With its path, it fits into Apache ZooKeeper's default frame size. */
export const maxMessageBytes = 1_000_000
/** The largest batch of several messages. Kept small, so that a lock's write does not queue behind much data. */
export const maxBatchBytes = 128 * kib
/** A peer's memory overhead per batch. Retention counts it, and so also bounds the number of znodes. */
export const znodeBytes = 512
/** A segment is deleted in one transaction, which must fit in one frame of ZooKeeper's protocol. */
export const maxSegmentBatches = 512
/** A segment of large batches is sealed at about this size. */
export const maxSegmentBytes = 2 * mib

/**
 * The maximum number of topics in an app, and the longest encoded name. Together they keep the topic list in one frame.
 */
export const maxTopics = 4_096
export const maxNameBytes = 200
/** The total retained size of all topics of an app. */
export const maxStoredBytes = 256 * mib

/** The total size of a process's uncommitted messages. */
export const maxBacklogBytes = 32 * mib
/** The total size of a process's batches in flight. */
export const maxSentBytes = 512 * kib
/** The size of a process's cache of batches for its subscribers. */
export const maxRecentBytes = 16 * mib

/** The time that a call waits for the ensemble, unless it has a `timeoutMs`. */
export const defaultTimeoutMs = 10_000
/** A topic without messages and subscribers is deleted after this time. */
export const unusedMs = 10 * 60_000
