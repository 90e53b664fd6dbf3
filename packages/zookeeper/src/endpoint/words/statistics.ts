/**
 * Counters of an endpoint and of each connection, for the four-letter words. They start at zero, and an
 * operator can reset them.
 */

/** Counters of one connection. `cons` shows them, `crst` resets them. */
export class ConnectionStatistics {
  receivedCount = 0
  sentCount = 0
  latency = new Latency()
  /** The opcode of the last answered request; `null` before the first answer. */
  lastOpcode: number | null = null
  lastXid = -1
  lastLatencyMs = 0
  /** Time of the last answer, by the endpoint's clock; 0 before the first one. */
  lastAnsweredMs = 0

  reset(): void {
    this.receivedCount = 0
    this.sentCount = 0
    this.latency = new Latency()
    this.lastOpcode = null
    this.lastXid = -1
    this.lastLatencyMs = 0
    this.lastAnsweredMs = 0
  }
}

/** Counters of all connections, including closed ones. `srvr` and `mntr` show them. */
export class Statistics {
  receivedCount = 0
  receivedBytes = 0
  sentCount = 0
  latency = new Latency()
  /** Sizes of replies. As in ZooKeeper, -1 before the first one. */
  lastReplyBytes = -1
  minReplyBytes = -1
  maxReplyBytes = -1
  /** Connections that were refused because of a limit. */
  rejectedCount = 0
  /** Failed attempts to prove an identity. */
  authFailureCount = 0
  #receivedBeforeResetCount = 0

  /** Received packets since the start. Metrics need a counter that no operator can reset. */
  get allReceivedCount(): number {
    return this.#receivedBeforeResetCount + this.receivedCount
  }

  /** Counts a frame that was written. */
  sent(bytes: number): void {
    this.sentCount += 1
    this.lastReplyBytes = bytes
    if (bytes > this.maxReplyBytes) this.maxReplyBytes = bytes
    if (bytes < this.minReplyBytes || this.minReplyBytes < 0) this.minReplyBytes = bytes
  }

  /** Resets the same counters as ZooKeeper's `srst`: packets, latency, sizes. */
  reset(): void {
    this.#receivedBeforeResetCount += this.receivedCount
    this.receivedCount = 0
    this.sentCount = 0
    this.latency = new Latency()
    this.lastReplyBytes = -1
    this.minReplyBytes = -1
    this.maxReplyBytes = -1
  }
}

/** Minimum, average and maximum latency of requests, for `srvr`, `cons` and `mntr`. */
class Latency {
  #minMs = Infinity
  #maxMs = 0
  #sumMs = 0
  #count = 0

  add(ms: number): void {
    this.#count += 1
    this.#sumMs += ms
    if (ms < this.#minMs) this.#minMs = ms
    if (ms > this.#maxMs) this.#maxMs = ms
  }

  figures(): { readonly minMs: number; readonly averageMs: number; readonly maxMs: number } {
    if (this.#count === 0) return { minMs: 0, averageMs: 0, maxMs: 0 }
    return { minMs: this.#minMs, averageMs: this.#sumMs / this.#count, maxMs: this.#maxMs }
  }
}
