/**
 * Reads a bucket's head for all clients of this process that search at the same time. A request through a cloud's SDK costs
 * far more CPU time than a handshake, so hundreds of them would keep a small container from reconnecting.
 */
import type { HeadReading } from '@conclave/core/internal'
import { realClock, warn } from '@conclave/runtime'
import type { Archive } from '@conclave/storage'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'
import { openArchive } from '../archive/open-archive.ts'
import { schemaWarner } from '../archive/schema-warning.ts'

/** How long a result serves further clients. */
const reuseMs = 1_000
const inUse = new Map<string, SharedHead>()

export class SharedHead {
  readonly #key: string
  readonly #archive: Archive
  #userCount = 0
  #reading: Promise<HeadReading> | undefined
  #staleAtMs = Infinity

  constructor(key: string, location: ArchiveLocation) {
    this.#key = key
    this.#archive = openArchive(location)
    this.#archive.onHead = schemaWarner(location, warn)
  }

  /** End with `release`. */
  static use(location: ArchiveLocation): SharedHead {
    // Functions for the password of one role count as equal, because each client may have its own closure.
    const key = JSON.stringify(
      [location.place, location.applicationSchema],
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
