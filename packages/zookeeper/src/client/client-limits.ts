/** All limits of a client, with the reason for each. */

export interface ClientLimits {
  /** Maximum length of a request: ZooKeeper's jute.maxbuffer. Servers close the connection if it is longer. */
  readonly maxFrameBytes: number
  /**
   * Maximum reply length, unless `maxFrameBytes` allows more. Servers do not apply the request limit to child lists,
   * and 30,000 UUIDs already exceed it. The value matches the size limit of a scan.
   */
  readonly maxAnswerBytes: number
  /**
   * Maximum number of requests in flight. Further requests are queued in the client, so after a disconnect they are
   * known not to have been applied.
   */
  readonly maxSentRequests: number
  /** Maximum total size of the requests in flight. */
  readonly maxSentBytes: number
  /** Maximum size of the paths in one `setWatches2`. More watches are restored by several requests. */
  readonly maxRestoredBytes: number
  /** Maximum backoff between two attempts to connect. */
  readonly maxBackoffMs: number
}

const kib = 1024
const mib = 1024 * kib

export const defaultClientLimits: ClientLimits = {
  maxFrameBytes: 0xfffff,
  maxAnswerBytes: 32 * mib,
  maxSentRequests: 1_024,
  maxSentBytes: 4 * mib,
  maxRestoredBytes: 128 * kib,
  maxBackoffMs: 5_000,
}

/** Headroom for a reply over the longest request: a read returns the written data plus a stat. */
export const answerSlackBytes = 64 * kib
