/** `Topic`: the public publish/subscribe API. Validates arguments, and delegates to topics.ts. */
import { CoordinationError, type Call } from '@conclave/core'
import {
  callKeys,
  checkCallOptions,
  checkOptions,
  durationOption,
  integerOption,
} from '@conclave/runtime'
import { packView } from '../support/encoding/message-pack.ts'
import type { Destination } from '../support/encoding/plain-data.ts'
import { destinationOf } from './batch.ts'
import { maxNameBytes, maxStoredBytes } from './limits.ts'
import { cursorOf } from './position.ts'
import type { Subscriber, Subscription } from './subscription.ts'
import type { Retention } from './topic-znodes.ts'
import type { Topics } from './topics.ts'

/**
 * How much of a topic is kept for subscribers that are behind. These settings are stored with the topic, and apply to
 * all processes.
 */
export interface TopicOptions {
  /** The age in ms after which messages are deleted; at least 1,000. Default: what the topic has, at first 600,000. */
  readonly maxAgeMs?: number | undefined
  /**
   * The size in bytes above which the oldest messages are deleted, from 16,384 to 268,435,456. Default: what the topic
   * has, at first 33,554,432.
   */
  readonly maxBytes?: number | undefined
}

/** Options of `subscribe`. */
export interface SubscribeOptions {
  /**
   * Begins after this offset, or with the `oldest` message that the topic has. Default: after all that is committed
   * now.
   */
  readonly since?: string | undefined
  /** Ends the subscription when it aborts. A loop over it then ends without an error. Default: none. */
  readonly signal?: AbortSignal | undefined
  /** Limits the wait until the subscription has begun, in ms. Default: 10,000. */
  readonly timeoutMs?: number | undefined
}

export const subscribeKeys = ['since', ...callKeys]
const sizeBounds = { min: 16_384, max: maxStoredBytes, what: 'a size in bytes' }

/**
 * Messages that all subscribers get in one order, each once. Get it from `app.topic`. It holds no resources, so it
 * needs no closing.
 */
export class Topic<T = unknown> {
  /** The znode below which the messages are. */
  readonly path: string
  readonly #topics: Topics
  /** @internal */
  readonly destination: Destination
  readonly #retention: Partial<Retention> | undefined

  /** @internal Call `app.topic`. */
  constructor(topics: Topics, path: string, options: TopicOptions | undefined) {
    const nameBytes = Buffer.byteLength(path.slice(path.lastIndexOf('/') + 1))
    if (nameBytes > maxNameBytes) {
      const message = `the name of a topic has ${String(nameBytes)} bytes, and the limit is ${String(maxNameBytes)}; use a shorter one`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    this.path = path
    this.#topics = topics
    this.destination = destinationOf(path)
    this.#retention = options === undefined ? undefined : retentionOf(options)
  }

  /**
   * Publishes a message, and returns its offset once it is committed. The messages of one process keep the order of the
   * calls, even if nobody awaits them. A message can be whatever a map can hold, including dates and bytes.
   *
   * Rejects with `TIMEOUT` if the ensemble does not answer within `timeoutMs`. Default: 10,000. Rejects with `BUSY` if
   * too many messages wait, and with `LIMIT_EXCEEDED` for one of more than 1,000,000 bytes.
   */
  publish(message: T, call?: Call): Promise<string> {
    return this.publishAs(this.destination, message, call)
  }

  /** @internal `publish`, with another description of the message for errors. */
  publishAs(to: Destination, message: T, call: Call | undefined): Promise<string> {
    // Not `async`: that would cost each message another promise.
    try {
      if (call !== undefined) checkCallOptions(call)
      this.#topics.checkMemory(this.path)
      const bytes = packView(message, to)
      return this.#topics.publish(this.path, this.#retention, bytes, call)
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      return Promise.reject(error)
    }
  }

  /**
   * @internal Like `publish`, and in one order with it, but takes no room in the app's backlog. The caller must bound
   * its own.
   */
  async publishUnmetered(message: T): Promise<string> {
    const bytes = packView(message, this.destination)
    return this.#topics.publish(this.path, this.#retention, bytes, undefined, 0)
  }

  /**
   * Subscribes: `for await (const event of await topic.subscribe())`. Each message published after the promise resolves
   * is delivered once; a `gap` event reports any that were missed. The subscription continues across sessions, until
   * the loop is left or the app closes.
   */
  subscribe(options?: SubscribeOptions): Promise<Subscription<T>>
  subscribe(options: SubscribeOptions = {}, listener?: unknown): Promise<Subscription<T>> {
    if (typeof options === 'function' || typeof listener === 'function') {
      const message = `subscribe to ${this.path} got a function, which it never calls: write for await (const event of await topic.subscribe()), or app.channels(name).subscribe(channel, listener)`
      return Promise.reject(new CoordinationError('BAD_OPTION', message))
    }
    return this.subscriber(options)
  }

  /** @internal `subscribe`, with access to the encoded messages. */
  async subscriber(options: SubscribeOptions): Promise<Subscriber<T>> {
    checkCallOptions(options, subscribeKeys)
    const { since, signal, timeoutMs } = options
    const from = since === undefined || since === 'oldest' ? since : cursorOf(since)
    return this.#topics.subscribe(this.path, this.#retention, from, { signal, timeoutMs })
  }
}

function retentionOf(options: TopicOptions): Partial<Retention> {
  checkOptions(options, ['maxAgeMs', 'maxBytes'], 'a topic')
  const { maxAgeMs, maxBytes } = options
  return {
    ...(maxAgeMs !== undefined && {
      maxAgeMs: durationOption(maxAgeMs, 'maxAgeMs', 1_000, Number.MAX_SAFE_INTEGER),
    }),
    ...(maxBytes !== undefined && { maxBytes: integerOption(maxBytes, 'maxBytes', sizeBounds) }),
  }
}
