/** The messages of a process that are not committed yet, in all topics, and how many of them there may be. */
import { CoordinationError, type Call } from '@conclave/core'
import type { Abortable } from '../support/abort-signals.ts'
import { Patience } from '../support/patience.ts'
import { defaultTimeoutMs, maxBacklogBytes, maxTopics } from './limits.ts'
import { Publisher, type PublisherDependencies } from './publisher.ts'
import type { Retention } from './topic-znodes.ts'

/** What a waiting call costs besides its message. */
const callBytes = 256

export class Backlog {
  readonly #shared: PublisherDependencies
  /** By the paths of their topics. An idle one only saves the reads that find the end of its topic. */
  readonly #publishers = new Map<string, Publisher>()
  #pruneAt = maxTopics
  #bytes = 0

  constructor(shared: Omit<PublisherDependencies, 'onLeft' | 'patience'>, closing: Abortable) {
    this.#shared = {
      ...shared,
      patience: new Patience(shared.clock, closing, { limitMs: defaultTimeoutMs }),
      onLeft: ({ bytes }) => (this.#bytes -= bytes.length + callBytes),
    }
  }

  /** Resolves with the offset of the message. Throws `BUSY` if too many wait. */
  publish(
    path: string,
    retention: Partial<Retention> | undefined,
    bytes: Uint8Array,
    options: Call | undefined,
  ): Promise<string> {
    if (this.#bytes + bytes.length > maxBacklogBytes) this.#makeRoom(path, bytes.length)
    const publisher = this.#publishers.get(path) ?? this.#addPublisher(path)
    if (retention !== undefined) publisher.writer.retain(retention)
    const call = this.#shared.patience.begin<string>(publisher.what, options)
    this.#bytes += bytes.length + callBytes
    publisher.add({ bytes, call })
    return call.promise
  }

  /** Resolves when no message waits any longer. */
  async flushed(): Promise<void> {
    await Promise.all([...this.#publishers.values()].flatMap(({ running }) => running ?? []))
  }

  #makeRoom(path: string, bytes: number): void {
    for (const publisher of this.#publishers.values()) publisher.dropTimedOut()
    if (this.#bytes + bytes <= maxBacklogBytes) return
    const message = `publish to ${path} was refused: ${String(this.#bytes)} bytes of messages wait for the ensemble, and the limit is ${String(maxBacklogBytes)}; await publish(), or publish less`
    throw new CoordinationError('BUSY', message, { path })
  }

  #addPublisher(path: string): Publisher {
    if (this.#publishers.size >= this.#pruneAt) {
      for (const [other, { running, writer }] of this.#publishers) {
        if (running === undefined && !writer.isInDoubt) this.#publishers.delete(other)
      }
      this.#pruneAt = this.#publishers.size + maxTopics
    }
    const publisher = new Publisher(path, this.#shared)
    this.#publishers.set(path, publisher)
    return publisher
  }
}
