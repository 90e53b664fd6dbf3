/** Performs the lookups of a peer whose archive is its registry, and keeps the peer's entry there while it searches. */
import {
  differs,
  messageOf,
  type Event,
  type Registration,
  type RegistryUse,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { Registry, type Archive } from '@conclave/storage'

export type Whereabouts = Omit<Registration, 'directoryId'>

export interface RegistrarParts {
  readonly archive: Archive
  /** The URL, for messages. */
  readonly label: string
  readonly applicationSchema: string | undefined
  readonly clock: Clock
  readonly own: () => Registration
  /** A random id of this run of the peer. */
  readonly runId: number
}

/** Less than a third of the time after which an entry expires, and than the interval of sparing lookups. */
const renewMs = 8_500
/** How long `close` waits for the removal of the entry, which would otherwise expire. */
const closeMs = 500

export class Registrar {
  readonly #parts: RegistrarParts
  readonly #registry: Registry
  /** The keys that this peer has sent, and not deleted. */
  #keys: readonly string[] = []
  /** Settles when all writes and deletions so far have. */
  #settled: Promise<unknown> = Promise.resolve()
  #count = 0
  #renewAtMs = -Infinity
  #isClosed = false

  constructor(parts: RegistrarParts) {
    this.#parts = parts
    this.#registry = new Registry(parts.archive)
  }

  /** Answers the effect `consult-registry`. Never rejects. */
  async consult(use: RegistryUse): Promise<Event> {
    const { clock, label, applicationSchema } = this.#parts
    const answer = { type: 'registry-consulted', own: this.#parts.own() } as const
    if (use !== 'search') this.#withdraw()
    if (use === 'none') return answer
    try {
      // The read comes first: SeaweedFS creates a missing bucket for a write, so a misspelt name would start empty.
      const { isRefused, ...listing } = await this.#registry.read(clock.nowMs())
      if (isRefused) this.#withdraw()
      else if (use === 'search' && clock.nowMs() >= this.#renewAtMs && !this.#isClosed)
        this.#publish({ ...answer.own, applicationSchema })
      const entries = listing.entries.filter(
        (one) => !differs(applicationSchema, one.applicationSchema),
      )
      return { ...answer, listing: { ...listing, entries } }
    } catch (error) {
      return { ...answer, failure: `cannot read ${label}: ${messageOf(error)}` }
    }
  }

  /** Deletes the entries of dead replicas. Never rejects. */
  async sweep(): Promise<void> {
    await this.#registry.sweep(this.#parts.clock.nowMs()).catch(() => undefined)
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#withdraw()
    return new Promise((resolve) => {
      const cancel = this.#parts.clock.after(closeMs, resolve)
      void this.#settled.then(cancel).then(resolve)
    })
  }

  /** A peer that cannot write can still join. If it must claim the head, that reports the failure. */
  #publish(own: Registration): void {
    const { clock, runId } = this.#parts
    const [key, writing] = this.#registry.add(runId, (this.#count += 1), own)
    const earlier = this.#keys
    // A write that fails may still take effect. That entry expires, so only the last one is remembered.
    this.#keys = [...earlier.slice(0, 1), key]
    this.#renewAtMs = clock.nowMs() + renewMs
    // The old entry stays until the new one is there, because a leader removes a member that has none (U2).
    const renewed = writing.then(
      () => this.#delete(earlier),
      () => undefined,
    )
    this.#settled = Promise.all([this.#settled, renewed]).then(() => undefined)
  }

  #withdraw(): void {
    const keys = this.#keys
    this.#keys = []
    this.#renewAtMs = -Infinity
    if (keys.length > 0) this.#settled = this.#settled.then(() => this.#delete(keys))
  }

  async #delete(keys: readonly string[]): Promise<void> {
    this.#keys = this.#keys.filter((key) => !keys.includes(key))
    await Promise.allSettled(keys.map((key) => this.#parts.archive.place.delete(key)))
  }
}
