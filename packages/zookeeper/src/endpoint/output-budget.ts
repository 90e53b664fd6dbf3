/**
 * One budget for the output of all connections: the bytes that their sockets have not taken, and the results and watch
 * events that wait behind those. client-connection.ts and open-requests.ts do the waiting.
 *
 * Slow clients can use up the budget, so it never stops a connection whose socket takes what it gets. Such a connection
 * may turn out to be slow only after one more reply. If that reply is large, equal ones share their memory: many
 * clients tend to read the same znode at once.
 */
import type { EndpointLimits } from './endpoint-limits.ts'

export class OutputBudget {
  readonly #limits: EndpointLimits
  #bytes = 0
  /** The record of a large reply that was sent beyond the budget, until its connection's socket has taken it. */
  readonly #records = new Map<object, Buffer>()

  constructor(limits: EndpointLimits) {
    this.#limits = limits
  }

  get isUsedUp(): boolean {
    return this.#bytes >= this.#limits.maxUnwrittenBytes
  }

  /** Size of a connection's output buffer at which its reads wait. */
  get highWaterBytes(): number {
    return this.isUsedUp ? this.#limits.guaranteedOutputBytes : this.#limits.highWaterBytes
  }

  add(bytes: number): void {
    this.#bytes += bytes
  }

  /** Returns true if a session that stores `ownBytes` of results may store `moreBytes`. */
  hasRoom(ownBytes: number, moreBytes: number): boolean {
    const { guaranteedOutputBytes, maxUnwrittenBytes } = this.#limits
    if (ownBytes + moreBytes <= guaranteedOutputBytes) return true
    // The other half is for the sockets, or a fast client's own results would make it count as slow.
    return this.#bytes + moreBytes <= maxUnwrittenBytes / 2
  }

  /** Returns a copy of `record`, which is another connection's if that is equal. Call `unshare` once it is written. */
  share(connection: object, record: Buffer): Buffer {
    const equal = [...new Set(this.#records.values())].find((other) => other.equals(record))
    const shared = equal ?? Buffer.from(record)
    this.#records.set(connection, shared)
    return shared
  }

  unshare(connection: object): void {
    this.#records.delete(connection)
  }
}
