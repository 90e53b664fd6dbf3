/** Performs the lookups of a peer whose archive is its registry, and keeps the peer's entry there while it searches. */
import { messageOf, type Event, type Registration } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { Registry, type Archive } from '@conclave/storage'

export type Whereabouts = Omit<Registration, 'directoryId'>

export interface RegistrarParts {
  readonly archive: Archive
  /** The URL, for messages. */
  readonly label: string
  readonly clock: Clock
  readonly own: () => Registration
  /** A random id of this run of the peer. */
  readonly runId: number
}

/** A third of the time after which an entry expires. */
const renewMs = 10_000
/** How long `close` waits for the removal of the entry, which would otherwise expire. */
const closeMs = 500

export class Registrar {
  readonly #parts: RegistrarParts
  readonly #registry: Registry
  #entry: { readonly key: string; readonly written: Promise<void> } | null = null
  #removed: Promise<unknown> = Promise.resolve()
  #count = 0
  #renewAtMs = -Infinity
  #isClosed = false

  constructor(parts: RegistrarParts) {
    this.#parts = parts
    this.#registry = new Registry(parts.archive)
  }

  /** Answers the effect `consult-registry`. Never rejects. */
  async consult(isSearching: boolean): Promise<Event> {
    const { clock, label } = this.#parts
    const answer = { type: 'registry-consulted', own: this.#parts.own() } as const
    if (!isSearching) {
      this.#withdraw()
      return answer
    }
    try {
      // The read comes first: SeaweedFS creates a missing bucket for a write, so a misspelt name would start empty.
      const listing = await this.#registry.read(clock.nowMs())
      if (clock.nowMs() >= this.#renewAtMs && !this.#isClosed) this.#publish(answer.own)
      return { ...answer, listing }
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
      void this.#removed.then(cancel).then(resolve)
    })
  }

  /** A peer that cannot write can still join. If it must claim the head, that reports the failure. */
  #publish(own: Registration): void {
    const { clock, runId } = this.#parts
    const [key, writing] = this.#registry.add(runId, (this.#count += 1), own)
    const written = writing.catch(() => undefined)
    this.#withdraw(written)
    this.#entry = { key, written }
    this.#renewAtMs = clock.nowMs() + renewMs
  }

  #withdraw(after?: Promise<void>): void {
    const entry = this.#entry
    this.#entry = null
    this.#renewAtMs = -Infinity
    if (entry === null) return
    this.#removed = Promise.all([this.#removed, entry.written, after])
      .then(() => this.#parts.archive.place.delete(entry.key))
      .catch(() => undefined)
  }
}
