/**
 * Implements `UnorderedReads` for both kinds of session. A linearizable read takes the first of these ways that is open:
 *
 *   1. The read is current (C12), and this thread has the znode.
 *   2. The replica has found it current: one round trip, to the peer's thread or over the session's connection.
 *   3. A sync that began after the call, and then another round trip.
 */
import type { UnorderedReads } from '@conclave/core/internal'
import type { Consistency, ReadResult, Zxid } from '@conclave/core'

/** A znode as a replica has applied it. */
export interface ReplicaReading {
  readonly znode: ReadResult | undefined
  readonly isCurrent: boolean
  /** The replica had applied at least this. */
  readonly appliedUpTo: number
}

/** A session's way to its replica, beside its other requests. The promises resolve with `undefined` if it fails. */
export interface ReadSource {
  known(path: string): { readonly value: ReadResult | undefined } | undefined
  read(path: string): Promise<ReplicaReading | undefined>
  /** Resolves with a zxid that covers all earlier commits. Only one is in flight at a time. */
  sync(): Promise<Zxid | undefined>
}

/** These reads cannot be cancelled, so their number is limited. Further ones take the ordered way, which can be. */
const maxOpenReads = 10_000

export class SessionUnorderedReads implements UnorderedReads {
  readonly #source: ReadSource
  #openCount = 0
  #lastSync: Promise<Zxid | undefined> = Promise.resolve(undefined)
  /** The sync of those who have called since the last one was sent. */
  #nextSync: Promise<Zxid | undefined> | undefined

  constructor(source: ReadSource) {
    this.#source = source
  }

  known(path: string): { readonly value: ReadResult | undefined } | undefined {
    return this.#source.known(path)
  }

  async find(
    path: string,
    read: Consistency,
    onWait?: () => void,
  ): Promise<ReadResult | undefined | 'unavailable'> {
    if (this.#openCount >= maxOpenReads) return 'unavailable'
    this.#openCount += 1
    try {
      const first = await this.#source.read(path)
      if (first === undefined) return 'unavailable'
      if (first.isCurrent || read === 'local') return first.znode
      onWait?.()
      const zxid = await this.#sync()
      if (zxid === undefined) return 'unavailable'
      // The session may have moved to another replica since the sync.
      const second = await this.#source.read(path)
      return second !== undefined && second.appliedUpTo >= zxid ? second.znode : 'unavailable'
    } finally {
      this.#openCount -= 1
    }
  }

  #sync(): Promise<Zxid | undefined> {
    return (this.#nextSync ??= this.#lastSync =
      this.#lastSync.then(() => {
        this.#nextSync = undefined
        return this.#source.sync()
      }))
  }
}
