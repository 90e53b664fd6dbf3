/** The limits of topics. docs/recipes/topics.md lists those that applications meet. */
const kib = 1024
const mib = 1024 * kib

/** One message. With its path, it fits in the frame of a default Apache ZooKeeper. */
export const maxMessageBytes = 1_000_000
/** A batch of several messages. A write of a lock waits behind few of these. */
export const maxBatchBytes = 128 * kib
/** What a batch costs a peer besides its data. Retention counts it, so it bounds the number of znodes, too. */
export const znodeBytes = 512
/** A segment is deleted in one transaction, which must fit in a frame. */
export const maxSegmentBatches = 512
/** A segment of large batches is sealed at about this size. */
export const maxSegmentBytes = 2 * mib

/** The topics of an app, and the encoded name of one. Their list fits in a frame. */
export const maxTopics = 4_096
export const maxNameBytes = 200
/** What all topics of an app keep together. */
export const maxStoredBytes = 256 * mib

/** The messages of a process that are not committed yet. */
export const maxBacklogBytes = 32 * mib
/** The batches that a process has sent and that have no answer yet. */
export const maxSentBytes = 512 * kib
/** The batches that a process keeps for its subscribers. */
export const maxRecentBytes = 16 * mib

/** The time that a call waits for the ensemble, unless it has a `timeoutMs`. */
export const defaultTimeoutMs = 10_000
/** A topic without messages and subscribers is deleted after this time. */
export const unusedMs = 10 * 60_000
