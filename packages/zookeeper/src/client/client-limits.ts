/** All limits of a client, with the reason for each. */

export interface ClientLimits {
  /** Maximum length of a request: ZooKeeper's jute.maxbuffer. Servers close the connection if it is longer. */
  readonly maxFrameBytes: number
  /**
   * Maximum length of an answer, unless `maxFrameBytes` allows a longer one. No server limits a list of children to a
   * request's length, and 30,000 UUIDs exceed that already. This much is also the limit of a scan.
   */
  readonly maxAnswerBytes: number
  /**
   * Maximum number of requests that are sent but not answered. Later ones wait in the client: if the
   * connection breaks, they are known not to be applied.
   */
  readonly maxSentRequests: number
  /** The same in bytes. */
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

/** How much longer an answer may be than the longest request: it has the same data, and a stat. */
export const answerSlackBytes = 64 * kib
