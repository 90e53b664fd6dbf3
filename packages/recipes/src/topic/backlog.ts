/**
 * The messages of a process that are not committed yet, in all topics: how many there may be, and for how long. One timer
 * counts ticks for all of them, because a timer for each would cost more than its message.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { listen, type FollowingSignal } from '../support/abort-signals.ts'
import { Deadline } from '../support/deadline.ts'
import { defaultTimeoutMs, maxBacklogBytes, maxTopics } from './limits.ts'
import { Publisher, type Pending, type PublisherDependencies } from './publisher.ts'
import type { Retention } from './topic-znodes.ts'

const tickMs = 500
/** What a waiting call costs besides its message. */
const callBytes = 256

export class Backlog {
  readonly #shared: PublisherDependencies
  readonly #closing: FollowingSignal
  /** By the paths of their topics. An idle one only saves the reads that find the end of its topic. */
  readonly #publishers = new Map<string, Publisher>()
  #pruneAt = maxTopics
  #bytes = 0
  #tick = 0
  #isTicking = false

  constructor(shared: Omit<PublisherDependencies, 'onLeft'>, closing: FollowingSignal) {
    this.#shared = { ...shared, onLeft: ({ bytes }) => (this.#bytes -= bytes.length + callBytes) }
    this.#closing = closing
  }

  /** Resolves with the offset of the message. Throws `BUSY` if too many wait. */
  publish(
    path: string,
    retention: Partial<Retention> | undefined,
    bytes: Uint8Array,
    call: Call | undefined,
  ): Promise<string> {
    if (this.#bytes + bytes.length > maxBacklogBytes) {
      const message = `publish to ${path} was refused: ${String(this.#bytes)} bytes of messages wait for the ensemble, and the limit is ${String(maxBacklogBytes)}; await publish(), or publish less`
      throw new CoordinationError('BUSY', message, { path })
    }
    const publisher = this.#publishers.get(path) ?? this.#addPublisher(path)
    if (retention !== undefined) publisher.writer.retain(retention)
    if (call === undefined)
      return new Promise((resolve, reject) => {
        this.#add(publisher, { bytes, dueTick: this.#dueTick, resolve, reject, isSettled: false })
      })
    const dueTick = call.timeoutMs === undefined ? this.#dueTick : Infinity
    return new Deadline(call, this.#shared.clock, 'the call').during(
      (limits) =>
        new Promise((resolve, reject) => {
          const pending = { bytes, dueTick, resolve, reject, isSettled: false }
          const cancel = (): void => publisher.cancel(pending, limits.reason, call.timeoutMs)
          if (limits.aborted) return cancel()
          listen(limits, cancel)
          this.#add(publisher, pending)
        }),
    )
  }

  /** Resolves when no message waits any longer. */
  async flushed(): Promise<void> {
    await Promise.all([...this.#publishers.values()].flatMap(({ running }) => running ?? []))
  }

  get #dueTick(): number {
    return this.#tick + defaultTimeoutMs / tickMs + 1
  }

  #add(publisher: Publisher, pending: Pending): void {
    this.#bytes += pending.bytes.length + callBytes
    publisher.add(pending)
    if (!this.#isTicking) void this.#countTicks()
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

  async #countTicks(): Promise<void> {
    this.#isTicking = true
    while (this.#bytes > 0) {
      // No timer keeps the process alive after `close()`, unless a message waits.
      const signal = this.#closing.aborted ? undefined : this.#closing.signal
      try {
        await this.#shared.clock.sleep(tickMs, signal)
      } catch {
        // The clock of a test ends with its ensemble.
        if (signal?.aborted !== true) break
      }
      this.#tick += 1
      for (const publisher of this.#publishers.values()) {
        if (publisher.running !== undefined) publisher.expire(this.#tick)
      }
    }
    this.#isTicking = false
  }
}
