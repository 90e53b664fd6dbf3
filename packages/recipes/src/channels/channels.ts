/** `Channels`: the public API of many channels over one topic. Validates arguments, and delegates to router.ts. */
import type { Call } from '@conclave/core'
import type { Destination } from '../support/encoding/plain-data.ts'
import type { Topic } from '../topic/topic.ts'
import { checkChannel, checkSubscription } from './arguments.ts'
import type { ChannelGapReason } from './backlog.ts'
import { envelopeOf, type Envelope } from './envelope.ts'
import type { ChannelSubscription } from './router.ts'
import type { Routers } from './routers.ts'

/** Options of a listener. */
export interface ListenerOptions<Reason = ChannelGapReason> {
  /**
   * Called in place of messages that may be missing. Reload any state derived from them. Default: the gap is reported
   * to `onError` of the app.
   */
  readonly onGap?: ((reason: Reason) => unknown) | undefined
  /** Cancels the wait, and later ends the subscription. Default: none. */
  readonly signal?: AbortSignal | undefined
  /** Limits the wait until the subscription has begun, in ms. Default: no limit. */
  readonly timeoutMs?: number | undefined
}

/**
 * Any number of channels, such as one for each user. Get it from `app.channels`. It holds no resources, so it needs no
 * closing.
 */
export class Channels<T = unknown> {
  readonly #routers: Routers
  readonly #name: string
  readonly #topic: Topic<Envelope>
  readonly #destination: Destination

  /** @internal Call `app.channels`. */
  constructor(routers: Routers, name: string, topic: Topic<Envelope>) {
    this.#routers = routers
    this.#name = `channels ${name}`
    this.#topic = topic
    this.#destination = { ...topic.destination, wrapperDepth: 1 }
  }

  /**
   * Publishes a message to a channel, which is any string. Resolves once the message is committed. Its order, limits
   * and errors are those of `Topic.publish`.
   */
  async publish(channel: string, message: T, call?: Call): Promise<void> {
    checkChannel(this.#name, channel)
    await this.#topic.publishAs(this.#destination, envelopeOf(channel, message), call)
  }

  /**
   * Calls `listener` with the messages of one channel, or of all that begin with a prefix. Waits for a quorum. Once it
   * has resolved, the listener gets each later message in order, or `onGap` is called.
   *
   * If the listener returns a promise, its next message waits for that. Its errors go to `onError` of the app. The
   * subscription continues across sessions, until it is stopped, its signal aborts or the app closes.
   */
  subscribe(
    channel: string | { readonly prefix: string },
    listener: (message: T, channel: string) => unknown,
    options: ListenerOptions = {},
  ): Promise<ChannelSubscription> {
    // Not `async`: behind another promise, the first message could come before the handle.
    try {
      const route = checkSubscription(this.#name, channel, listener, options)
      const { onGap } = options
      const router = this.#routers.use(this.#name, this.#topic)
      return router.subscribe(route, { onMessage: listener, onGap }, options)
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      return Promise.reject(error)
    }
  }
}
