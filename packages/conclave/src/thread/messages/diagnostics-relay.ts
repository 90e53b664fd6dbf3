/**
 * Relays diagnostics from the peer's thread to the application's thread, because subscribers of
 * `node:diagnostics_channel` only see the messages of their own thread.
 */
import { channel, subscribe, unsubscribe } from 'node:diagnostics_channel'
import { isError } from '@conclave/core/internal'
import { channelNames, storeChannel } from '../../platform/diagnostics.ts'
import type { SharedPeerState } from './shared-state.ts'
import { isPackedError, packError, unpackError } from './packed-errors.ts'

type Message = Readonly<Record<string, unknown>>

/** Maximum number of messages that are sent while the application's event loop is blocked. Further ones are dropped. */
export const maxUnheard = 10_000

/** Runs in the peer's thread: sends what is published there. */
export class DiagnosticsSource {
  readonly #listeners = new Map<string, (message: unknown) => void>()
  readonly #send: (channel: string, message: unknown) => void
  readonly #sharedState: Pick<SharedPeerState, 'appSeenMs'>
  /** When the application's event loop last ran, and the number of messages since then. */
  #seenMs = 0
  #unheardCount = 0

  constructor(
    send: (channel: string, message: unknown) => void,
    sharedState: Pick<SharedPeerState, 'appSeenMs'>,
  ) {
    this.#send = send
    this.#sharedState = sharedState
  }

  /** Relays these channels from now on, and no others. */
  listen(names: readonly string[]): void {
    for (const [name, listener] of this.#listeners) {
      if (names.includes(name)) continue
      unsubscribe(name, listener)
      this.#listeners.delete(name)
    }
    for (const name of names) {
      if (this.#listeners.has(name)) continue
      const listener = (message: unknown): void => {
        if (this.#admit()) this.#send(name, packed(message as Message))
      }
      this.#listeners.set(name, listener)
      subscribe(name, listener)
    }
  }

  /** Counts a message. Returns false if the application's event loop is blocked and too many are unread. */
  #admit(): boolean {
    const { appSeenMs } = this.#sharedState
    if (appSeenMs !== this.#seenMs) this.#unheardCount = 0
    this.#seenMs = appSeenMs
    this.#unheardCount += 1
    return this.#unheardCount <= maxUnheard
  }
}

/**
 * Returns the channels to relay. Channels with few messages are always relayed, so that a new subscriber
 * does not miss the next one.
 */
export function wantedChannels(): readonly string[] {
  return channelNames.filter((name) => name !== storeChannel.name || storeChannel.hasSubscribers)
}

/** Publishes a message of the peer's thread in this thread. */
export function publishRelayed(name: string, message: unknown): void {
  const fields = Object.entries(message as Message).map(([key, value]) => [
    key,
    isPackedError(value) ? unpackError(value) : value,
  ])
  channel(name).publish(Object.fromEntries(fields))
}

function packed(message: Message): Message {
  const fields = Object.entries(message).map(([key, value]) => [
    key,
    isError(value) ? packError(value) : value,
  ])
  return Object.fromEntries(fields) as Message
}
