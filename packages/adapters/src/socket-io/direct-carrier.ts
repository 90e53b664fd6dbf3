/**
 * Carries the messages of a Socket.IO server over direct channels. All servers listen to one channel, and each to another
 * for the replies to its requests. The subscriptions need no session, so broadcasts continue without a quorum.
 */
import type { DirectChannels, DirectGapReason } from '@conclave/recipes'

const everyone = ''

export interface CarrierListener<T> {
  onMessage(message: T): void
  onGap(reason: DirectGapReason): void
}

export class DirectCarrier<T> {
  readonly #channels: DirectChannels<T>
  readonly #server: string
  readonly #listener: CarrierListener<T>
  readonly #closing = new AbortController()
  #listening: Promise<unknown> | undefined

  constructor(channels: DirectChannels<T>, server: string, listener: CarrierListener<T>) {
    this.#channels = channels
    this.#server = server
    this.#listener = listener
  }

  /** Resolves once this server listens. After a rejection, the next call tries again. */
  listen(): Promise<unknown> {
    if (this.#listening !== undefined) return this.#listening
    const failed = new AbortController()
    const signal = AbortSignal.any([this.#closing.signal, failed.signal])
    const onMessage = (message: T): void => this.#listener.onMessage(message)
    // A crashed server's last broadcasts are lost with any adapter. If this side was cut off, another gap follows.
    const onGap = (reason: DirectGapReason): void =>
      reason === 'disconnected' ? undefined : this.#listener.onGap(reason)
    this.#listening = Promise.all([
      this.#channels.subscribe(everyone, onMessage, { signal, onGap }),
      this.#channels.subscribe(this.#server, onMessage, { signal, onGap: () => undefined }),
    ])
    this.#listening.catch(() => {
      failed.abort()
      this.#listening = undefined
    })
    return this.#listening
  }

  /** `to` is a server, or `null` for all. */
  publish(message: T, to: string | null): Promise<void> {
    return this.#channels.publish(to ?? everyone, message)
  }

  close(): void {
    this.#closing.abort()
  }
}
