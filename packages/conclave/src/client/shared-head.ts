/**
 * Reads a bucket's head for all clients of this process that search at the same time. A request through a cloud's SDK costs
 * far more CPU time than a handshake, so hundreds of them would keep a small container from reconnecting.
 */
import { IdentityCheck, type HeadReading } from '@conclave/core/internal'
import { realClock } from '@conclave/runtime'
import type { Archive } from '@conclave/storage'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'
import { openArchive } from '../archive/open-archive.ts'
import { identityOf } from '../archive/origin.ts'

/** How long a result serves further clients. */
const reuseMs = 1_000
const inUse = new Map<string, SharedHead>()
/** These outlast a search, so that a process waits only once for a write of the leader (U22). */
const checks = new Map<string, IdentityCheck>()

export class SharedHead {
  readonly #key: string
  readonly #archive: Archive
  #userCount = 0
  #reading: Promise<HeadReading> | undefined
  #staleAtMs = Infinity

  constructor(key: string, location: ArchiveLocation) {
    this.#key = key
    this.#archive = openArchive(location)
    const own = identityOf(location)
    const ownKey = JSON.stringify(own)
    const check = checks.get(ownKey) ?? new IdentityCheck(own, location.place.type === 'postgres')
    checks.set(ownKey, check)
    this.#archive.screen = (reading) => check.screen(reading)
  }

  /** End with `release`. */
  static use(location: ArchiveLocation): SharedHead {
    // Functions for the password of one role count as equal, because each client may have its own closure.
    const key = JSON.stringify(
      [location.place, location.applicationSchema, location.adopt],
      (_, value: unknown) => typeof value === 'function' || value,
    )
    const head = inUse.get(key) ?? new SharedHead(key, location)
    inUse.set(key, head)
    head.#userCount += 1
    return head
  }

  read(): Promise<HeadReading> {
    if (this.#reading === undefined || realClock.nowMs() >= this.#staleAtMs) {
      this.#staleAtMs = Infinity
      this.#reading = this.#archive
        .readHead()
        .finally(() => (this.#staleAtMs = realClock.nowMs() + reuseMs))
    }
    return this.#reading
  }

  /** The last user cancels a read in flight, and closes the connections to the bucket. */
  release(): void {
    this.#userCount -= 1
    if (this.#userCount > 0) return
    inUse.delete(this.#key)
    this.#archive.place.close()
  }
}
