/** `DirectChannels`: the public API of channels that bypass the log. Validates arguments, and delegates to direct-router.ts. */
import { CoordinationError, type Call } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { badOption, checkCallOptions, checkOptions, isRecord } from '@conclave/runtime'
import { link } from '../support/abort-signals.ts'
import { warnOfError } from '../support/application-callbacks.ts'
import { systemClock } from '../support/clock.ts'
import { packScratch } from '../support/encoding/message-pack.ts'
import type { Destination } from '../support/encoding/plain-data.ts'
import { encodeName } from '../support/encoding/names.ts'
import type { TopicOptions } from '../topic/topic.ts'
import { checkChannel, checkSubscription } from './arguments.ts'
import type { DirectGapReason } from './backlog.ts'
import type { ListenerOptions } from './channels.ts'
import { DirectRouter, requireRelay } from './direct-router.ts'
import type { RelayPlace } from './relay-line.ts'
import type { ChannelSubscription } from './router.ts'

/** Options of direct channels. */
export interface DirectChannelsOptions {
  /** Sends from replica to replica, without the log. There is no retention to set then. Default: false. */
  readonly direct: true
}

const maxMessageBytes = 16 * 1024 * 1024
/** What MessagePack puts before bytes or a string. It does not count, so 16 MiB of either fit. */
const headerBytes = 5
/** The longest channel, together with the name and the app's path. */
const maxKeyLength = 32_767

/**
 * Any number of channels whose messages are never stored. Get it from `app.channels(name, { direct: true })`. It holds no
 * resources, so it needs no closing.
 */
export class DirectChannels<T = unknown> {
  readonly #router: DirectRouter
  readonly #name: string
  readonly #destination: Destination
  /** The beginning of each key. It ends with the only NUL before the channel. */
  readonly #scope: string
  /** The router compares each key with the last one, which is fastest for the same string. */
  #last = { channel: undefined as unknown, key: '' }

  /** @internal Call `app.channels`. */
  constructor(router: DirectRouter, name: string) {
    this.#router = router
    this.#name = `direct channels ${name}`
    this.#destination = {
      what: `a message of ${this.#name}`,
      maxBytes: maxMessageBytes + headerBytes,
      remedy: 'split it, or store it elsewhere and publish its key',
    }
    this.#scope = `${childPath(router.appPath, encodeName(name, 'the channels'))}\0`
  }

  /**
   * Publishes a message to a channel, which is any string. Resolves once the message has left this process, which does
   * not mean that anybody has received it. The messages of one app keep the order of the calls.
   *
   * Rejects with `LIMIT_EXCEEDED` for more than 16 MiB, with `BUSY` if 32 MiB wait already, and with `TIMEOUT` if the app
   * reaches no replica within `timeoutMs`. Default: 10,000.
   */
  publish(channel: string, message: T, call?: Call): Promise<void> {
    // Not `async`: the messages of one turn share a promise.
    try {
      if (channel !== this.#last.channel || typeof channel !== 'string')
        this.#last = { channel, key: this.#keyOf(channel) }
      const { key } = this.#last
      if (call !== undefined) checkCallOptions(call)
      const bytes = packScratch(message, this.#destination)
      return this.#router.publish(this.#name, key, bytes, call)
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      return Promise.reject(error)
    }
  }

  /**
   * Calls `listener` with the messages of one channel, or of all that begin with a prefix. Resolves once every reachable
   * replica relays to this one. The listener then gets each later message at most once, in the order of its publisher, and
   * `onGap` is called if it may have missed one.
   *
   * If the listener returns a promise, its next message waits for that. Its errors go to `onError` of the app. The
   * subscription continues until it is stopped, its signal aborts or the app closes.
   */
  subscribe(
    channel: string | { readonly prefix: string },
    listener: (message: T, channel: string) => unknown,
    options: ListenerOptions<DirectGapReason> = {},
  ): Promise<ChannelSubscription> {
    // Not `async`: behind another promise, the first message could come before the handle.
    try {
      const given = checkSubscription(this.#name, channel, listener, options)
      const route =
        typeof given === 'string' ? this.#keyOf(given) : { prefix: this.#keyOf(given.prefix) }
      const callbacks = { onMessage: listener, onGap: options.onGap }
      return this.#router.subscribe(this.#name, route, callbacks, options)
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      return Promise.reject(error)
    }
  }

  /**
   * Returns the number of listeners that a message to this channel would reach now, on all reachable replicas. That
   * includes the listeners of this app, and those of a matching prefix. Rejects with `TIMEOUT` as `publish` does.
   */
  async subscriberCount(channel: string, call?: Call): Promise<number> {
    const key = this.#keyOf(channel)
    checkCallOptions(call)
    return this.#router.count(this.#name, key, call)
  }

  #keyOf(channel: string): string {
    checkChannel(this.#name, channel)
    const maxLength = maxKeyLength - this.#scope.length
    if (channel.length <= maxLength) return this.#scope + channel
    const message = `a channel of ${this.#name} has ${channel.length} characters, and the limit is ${maxLength}; use a shorter one`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
}

/** Returns true if the options of `app.channels` ask for direct channels. Throws `BAD_OPTION`. */
export function isDirect(options: unknown): options is DirectChannelsOptions {
  const direct = isRecord(options) ? options['direct'] : undefined
  if (direct === undefined || direct === false) return false
  if (direct !== true) throw badOption('direct', direct, 'expected true or false')
  checkOptions(options, ['direct'], 'direct channels, which keep no messages')
  return true
}

/** Returns the options of `app.channels` that are those of its topic. */
export function retentionIn(options: TopicOptions | undefined): TopicOptions | undefined {
  if (!isRecord(options) || !('direct' in options)) return options
  const retention = Object.entries(options).filter(([key]) => key !== 'direct')
  return retention.length === 0 ? undefined : Object.fromEntries(retention)
}

/** Returns direct channels for an operator's tool, without an app. They end when `signal` aborts. */
export function guestChannels<T>(
  relay: RelayPlace | undefined,
  name: string,
  signal: AbortSignal,
): DirectChannels<T> {
  const closing = link(signal)
  const host = { clock: systemClock, closing, drained: closing, onError: warnOfError }
  return new DirectChannels(new DirectRouter(host, requireRelay(relay, 'direct channels')), name)
}
