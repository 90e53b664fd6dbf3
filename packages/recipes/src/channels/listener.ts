/** Calls the callbacks of one subscriber: one call at a time, in order, and in the async context of its `subscribe`. */
import { AsyncResource } from 'node:async_hooks'
import { unbound } from '../support/calls/binding.ts'
import { isThenable } from '../support/calls/thenable.ts'
import type { Backlog, Waiting } from './backlog.ts'

export interface Callbacks {
  readonly onMessage: (message: never, channel: string) => unknown
  readonly onGap: ((reason: never) => unknown) | undefined
}

export class Listener {
  /** The end of the topic when it subscribed. The router can be behind that offset. */
  since = ''
  /** True before the first `resume`, and while the promise of a callback is pending. Only then is there a backlog. */
  isBusy = true
  readonly callbacks: Callbacks
  readonly #context = unbound(() => new AsyncResource('conclave.listener'))
  readonly #backlog: Backlog
  readonly #onError: (error: unknown) => void
  #isStopped = false

  constructor(callbacks: Callbacks, backlog: Backlog, onError: (error: unknown) => void) {
    this.callbacks = callbacks
    this.#backlog = backlog
    this.#onError = onError
  }

  /** Passes a message to a listener that is not busy. */
  deliver(message: unknown, channel: string): void {
    this.#call(this.callbacks.onMessage, message, channel)
  }

  /** Like `deliver`. If the message cannot be decoded, that error is reported like one of the callback. */
  deliverEncoded(decode: () => unknown, channel: string): void {
    try {
      this.deliver(decode(), channel)
    } catch (error) {
      this.#onError(error)
    }
  }

  /** Passes on a gap or a copy of a message, as soon as the listener is not busy. */
  push(item: Waiting): void {
    if (this.#isStopped) return
    if (this.isBusy) this.#backlog.push(item)
    else if (typeof item === 'object')
      this.deliverEncoded(() => item.decode(item.bytes), item.channel)
    else if (this.callbacks.onGap) this.#call(this.callbacks.onGap, item)
  }

  /** Delivers the backlog, until a callback returns a promise. */
  resume(): void {
    this.isBusy = false
    for (let item = this.#next(); item !== undefined; item = this.#next()) this.push(item)
  }

  stop(): void {
    this.#isStopped = true
    this.#backlog.clear()
  }

  #next(): Waiting | undefined {
    return this.isBusy ? undefined : this.#backlog.shift()
  }

  #call(callback: (...args: never[]) => unknown, ...args: unknown[]): void {
    this.#context.runInAsyncScope(() => {
      try {
        const result = callback(...(args as never[]))
        if (isThenable(result)) void this.#resumeAfter(result)
      } catch (error) {
        this.#onError(error)
      }
    })
  }

  async #resumeAfter(result: unknown): Promise<void> {
    this.isBusy = true
    try {
      await result
    } catch (error) {
      this.#onError(error)
    }
    this.resume()
  }
}
