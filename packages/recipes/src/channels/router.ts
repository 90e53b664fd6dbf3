/**
 * Reads one topic for all listeners that an app has on its channels. A router exists only while somebody listens or
 * waits to, and it never waits for a listener.
 *
 * Invariant: from its admission on, a listener gets each message of its route that follows its `since`, or a gap.
 */
import { Buffer } from 'node:buffer'
import { CoordinationError, type Call } from '@conclave/core'
import { Routes, type Route } from '@conclave/runtime'
import { link, type LinkedSignal } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import type { CallTimeouts, PendingCall } from '../support/calls/call-timeouts.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { isEnding } from '../support/error-codes.ts'
import type { GapReason } from '../topic/read-on.ts'
import type { Subscriber } from '../topic/subscription.ts'
import type { Topic } from '../topic/topic.ts'
import { Backlog, type BacklogBudget, type WaitingMessage } from './backlog.ts'
import { channelOf, messageIn, type Envelope } from './envelope.ts'
import { Listener, type Callbacks } from './listener.ts'

const afterFailure = { fromMs: 1_000, upToMs: 60_000 }

/** The handle of a listener. */
export interface ChannelSubscription extends AsyncDisposable {
  /** Ends the subscription at once: the listener is not called again. Calling it again has no effect. */
  stop(): void
  /** The same as `stop()`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** Returns the handle of a listener that ends when `over` aborts. */
export function subscriptionOf(over: LinkedSignal): ChannelSubscription {
  const stop = (): void => over.abort(undefined)
  const dispose = (): Promise<void> => {
    stop()
    return Promise.resolve()
  }
  return { stop, [Symbol.asyncDispose]: dispose }
}

/** What the routers of an app share. */
export interface RouterDependencies {
  readonly sessions: Sessions & { readonly onError: (error: unknown, work: string) => void }
  readonly timeouts: CallTimeouts
  readonly budget: BacklogBudget
}

/** A call of `subscribe` that has not settled. */
interface Request {
  readonly call: PendingCall<ChannelSubscription>
  readonly route: Route
  readonly signal: AbortSignal | undefined
}

export class Router {
  /** Aborts when the last listener has left. */
  readonly over = link()
  readonly #name: string
  readonly #topic: Topic<Envelope>
  readonly #shared: RouterDependencies
  readonly #requests = new Map<Listener, Request>()
  readonly #listeners = new Set<Listener>()
  readonly #routes = new Routes<Listener>()
  #isAdmitting = false
  #reading: Promise<void> | undefined
  /** How often the topic was recreated or restored. Its offsets can then be lower than earlier ones. */
  #resetCount = 0

  /** `name` is for errors, such as `channels users`. */
  constructor(name: string, topic: Topic<Envelope>, shared: RouterDependencies) {
    this.#name = name
    this.#topic = topic
    this.#shared = shared
  }

  subscribe(route: Route, callbacks: Callbacks, options: Call): Promise<ChannelSubscription> {
    const { timeouts, budget } = this.#shared
    const listener = new Listener(callbacks, new Backlog(this.#name, budget), this.#report)
    const what = `subscribe to ${this.#name}`
    const call = timeouts.begin<ChannelSubscription>(
      what,
      'quorum',
      options,
      this.#topic.path,
      () => {
        this.#requests.delete(listener)
        this.#maybeEnd()
      },
    )
    if (!call.isSettled) this.#requests.set(listener, { call, route, signal: options.signal })
    if (!this.#isAdmitting) void this.#admitAll()
    return call.promise
  }

  /** Finds the end of the topic for the waiting calls. Those that arrive meanwhile share the next round trip. */
  async #admitAll(): Promise<void> {
    this.#isAdmitting = true
    while (this.#requests.size > 0) {
      const [round, resetCount] = [[...this.#requests], this.#resetCount]
      try {
        const events = await this.#open()
        // After a reset, this offset may be stale, so the calls stay for the next round.
        if (resetCount === this.#resetCount) {
          for (const [listener, request] of round)
            this.#maybeAdmit(listener, request, events.offset)
        }
        // The reading rejects only if the router or a test clock ends during a backoff.
        if (this.#reading === undefined)
          this.#reading = this.#shared.sessions
            .detached(() => this.#read(events))
            .catch(() => undefined)
        else void events.return()
      } catch (error) {
        for (const [, { call }] of round) call.fail(error)
      }
    }
    this.#isAdmitting = false
  }

  #maybeAdmit(listener: Listener, { call, route, signal }: Request, since: string): void {
    if (call.isSettled) return
    const { closing, interruptions } = this.#shared.sessions
    const over = signal === undefined ? link(closing) : link(closing, signal)
    interruptions?.onBackgroundStarted(over)
    listener.since = since
    this.#listeners.add(listener)
    over.onRelease(this.#routes.add(route, listener))
    over.onRelease(() => {
      listener.stop()
      this.#listeners.delete(listener)
      this.#maybeEnd()
    })
    call.resolve(subscriptionOf(over))
    // Let the caller's `await` continue first, because the listener may use its handle.
    void Promise.resolve().then(() => listener.resume())
  }

  #open(since?: string): Promise<Subscriber<Envelope>> {
    return this.#topic.subscriber({ since, signal: this.over.signal, timeoutMs: Infinity })
  }

  /** Routes all events. A subscription outlives sessions, but fails if a read is refused, for example by an ACL. */
  async #read(first: Subscriber<Envelope>): Promise<void> {
    const { clock, entropy } = this.#shared.sessions
    const backoff = new Backoff(afterFailure, clock, entropy)
    for (let events = first, hasFailed = false; ; hasFailed = true) {
      try {
        if (hasFailed) events = await this.#open(events.offset)
        for await (const event of events) {
          backoff.reset()
          if (event.type === 'gap') this.#onGap(event.reason, event.offset)
          else this.#onMessage(event.message, events)
        }
        return
      } catch (error) {
        if (this.over.aborted) return
        if (!isEnding(error)) this.#report(error)
      }
      await backoff.wait(this.over.signal)
    }
  }

  #onMessage(envelope: Envelope, events: Subscriber<Envelope>): void {
    const channel = channelOf(envelope)
    if (channel === undefined) return this.#onGap('unreadable', events.offset)
    const listeners = this.#routes.find(channel).filter(({ since }) => events.offset > since)
    const [first] = listeners
    if (first === undefined) return
    if (listeners.length === 1 && !first.isBusy) return first.deliver(envelope[1], channel)
    // Each listener decodes its own copy. A view of the batch, or of Buffer's pool, would pin more than it counts.
    const { lastBytes } = events
    const message: WaitingMessage = {
      bytes: Buffer.alloc(lastBytes.length, lastBytes),
      channel,
      decode: messageIn,
      holderCount: 0,
    }
    for (const listener of listeners) listener.push(message)
    this.#shared.budget.maybeShed()
  }

  /** Tells all who listened before `offset`, the end of the gap: the channels of the missing messages are unknown. */
  #onGap(reason: GapReason, offset: string): void {
    const isReset = reason === 'unknown-offset'
    if (isReset) this.#resetCount += 1
    let isHandled = true
    for (const listener of this.#listeners) {
      if (isReset) listener.since = ''
      if (offset <= listener.since) continue
      isHandled &&= listener.callbacks.onGap !== undefined
      listener.push(reason)
    }
    if (isHandled) return
    const message = `listeners of ${this.#name} may have missed messages (${reason}); pass onGap to subscribe(), and reload their state there`
    this.#report(new CoordinationError('RESULT_LOST', message, { path: this.#topic.path }))
  }

  #maybeEnd(): void {
    if (this.#requests.size === 0 && this.#listeners.size === 0) this.over.abort(undefined)
  }

  readonly #report = (error: unknown): void => this.#shared.sessions.onError(error, this.#name)
}
