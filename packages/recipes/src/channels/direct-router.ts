/**
 * Serves all direct channels of an app over one line to a relay. It keeps the listeners, registers them again on each new
 * connection, and holds the calls that wait for one. It uses no session, so it works without a quorum.
 *
 * Invariant: a listener gets a gap when the line closes, and another after the next relay has its route.
 */
import { Buffer } from 'node:buffer'
import { CoordinationError, type Call } from '@conclave/core'
import { routeName, Routes, type Route } from '@conclave/runtime'
import { link, listen, type LinkedSignal } from '../support/abort-signals.ts'
import { CallTimeouts, type PendingCall } from '../support/calls/call-timeouts.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { stillStarting } from '../support/calls/wait-timeout.ts'
import type { Waited } from '../support/calls/wait-timeout.ts'
import { withNote } from '../support/clock.ts'
import { unpackValue } from '../support/encoding/message-pack.ts'
import { isEnding } from '../support/error-codes.ts'
import { Backlog, BacklogBudget, type DirectGapReason, type WaitingMessage } from './backlog.ts'
import { Listener, type Callbacks } from './listener.ts'
import type { RelayLine, RelayPlace } from './relay-line.ts'
import { subscriptionOf, type ChannelSubscription } from './router.ts'
import { housekeeping } from '../support/calls/binding.ts'

/** The limit of the messages that wait to leave the process, and of those that wait for busy listeners. */
const maxQueuedBytes = 32 * 1024 * 1024
/** The memory of a call that waits for a connection, besides its message. */
const waitingCallBytes = 2_048
const defaultTimeoutMs = 10_000

/** The app, as the router uses it. */
export interface DirectRouterHost
  extends
    Pick<Sessions, 'clock' | 'closing' | 'drained' | 'interruptions'>,
    Partial<Pick<Sessions, 'writing' | 'isStarting'>> {
  readonly onError: (error: unknown, work: string) => void
  lastMessages?: Promise<void> | undefined
}

/** Returns the relay or its router. Throws `UNIMPLEMENTED` without one. `what` needs it, such as `direct channels`. */
export function requireRelay<T>(relay: T | undefined, what: string): T {
  if (relay !== undefined) return relay
  const message = `${what} need a replica's relay, which zk:// and a function that opens sessions do not reach; pass join() the options of a replica or a client, a peer, or 'unix:DIR', or leave out direct`
  throw new CoordinationError('UNIMPLEMENTED', message)
}

export class DirectRouter {
  readonly appPath: string
  readonly #host: DirectRouterHost
  readonly #line: RelayLine
  readonly #budget: BacklogBudget
  readonly #timeouts: CallTimeouts
  readonly #routes = new Routes<Listener>()
  /** The admitted listeners, with the names of their channels. */
  readonly #listeners = new Map<Listener, string>()
  /** The number of listeners on each route, including those that wait for admission. */
  readonly #interests = new Map<string, { readonly route: Route; count: number }>()
  /** The unsettled calls in their order, with what each sends on every new connection. */
  readonly #calls = new Map<Pick<PendingCall<never>, 'fail'>, () => void>()
  #waitingBytes = 0
  /** True until a new connection has all routes. Messages are dropped meanwhile, so that none precedes the gap. */
  #isResuming = false
  #lastRefusal: string | undefined
  /** The listeners of the last message's key, until a listener comes or goes. */
  #found: { readonly key: string; readonly channel: string; readonly all: Listener[] } | undefined

  constructor(host: DirectRouterHost, relay: RelayPlace) {
    this.appPath = relay.appPath
    this.#host = host
    this.#budget = new BacklogBudget((name) => {
      const message = `a slow listener of ${name} has lost messages: more than ${maxQueuedBytes} bytes waited for the listeners of this app; make it faster`
      host.onError(new CoordinationError('LIMIT_EXCEEDED', message), name)
    }, maxQueuedBytes)
    this.#timeouts = new CallTimeouts(host, {
      limitMs: defaultTimeoutMs,
      giveUp: (call, ms) => call.fail(this.#timeoutError(ms)),
    })
    this.#line = relay.open({
      onOpened: () => this.#onOpened(),
      onClosed: () => this.#onGap('disconnected'),
      onRefused: (error) => this.#onRefused(error),
      onMessage: (key, bytes, start, end) => this.#onMessage(key, bytes, start, end),
      onGap: (reason) => this.#onGap(reason),
    })
    host.drained.onRelease(() => {
      host.lastMessages = this.#line.close()
    })
  }

  /** False while a call would wait for a connection. */
  get isOpen(): boolean {
    return this.#line.isOpen
  }

  /** `bytes` are only valid during the call. */
  publish(name: string, key: string, bytes: Uint8Array, options: Call | undefined): Promise<void> {
    const line = this.#line
    const queuedBytes = line.queuedBytes + this.#waitingBytes
    if (queuedBytes > maxQueuedBytes) {
      const message = `publish to ${name} failed: ${queuedBytes} bytes wait to be sent, and the limit is ${maxQueuedBytes}; await the earlier calls`
      throw new CoordinationError('BUSY', message, { outcome: 'not-applied' })
    }
    if (line.isOpen && options === undefined) return line.publish(key, bytes)

    const size = line.isOpen ? 0 : bytes.length + waitingCallBytes
    const message = line.isOpen ? bytes : Buffer.from(bytes)
    const call = this.#begin<undefined>(`publish to ${name}`, options)
    if (call.isSettled) return call.promise
    this.#waitingBytes += size
    call.over.onRelease(() => (this.#waitingBytes -= size))
    return this.#run(call, () => {
      this.#calls.delete(call)
      call.isSent = true
      void line.publish(key, message).then(() => call.resolve(undefined))
    })
  }

  /** Returns a promise that waits for messages. With virtual time, the time passes until it settles. */
  during<T>(promise: Promise<T>): Promise<T> {
    return this.#line.during(promise)
  }

  count(name: string, key: string, options: Call | undefined): Promise<number> {
    const call = this.#begin<number>(`subscriberCount of ${name}`, options)
    return this.#run(call, () => this.#line.count(key, (count) => call.resolve(count)))
  }

  subscribe(
    name: string,
    route: Route,
    callbacks: Callbacks,
    options: Call,
  ): Promise<ChannelSubscription> {
    const { closing, interruptions, onError } = this.#host
    const limits = { signal: options.signal, timeoutMs: options.timeoutMs ?? Infinity }
    const call = this.#begin<ChannelSubscription>(`subscribe to ${name}`, limits, closing)
    if (call.isSettled) return call.promise
    const report = (error: unknown): void => onError(error, name)
    const listener = new Listener(callbacks, new Backlog(name, this.#budget), report)
    const over = options.signal === undefined ? link(closing) : link(closing, options.signal)
    const interest = this.#addInterest(route, over)
    listen(call.over, () => over.abort(undefined))
    const admit = (): void => {
      if (call.isSettled) return
      interruptions?.onBackgroundStarted(over)
      this.#admit(listener, name, route, over)
      call.resolve(subscriptionOf(over))
      // Let the caller's `await` continue first, because the listener may use its handle.
      void promise.then(() => undefined).then(() => listener.resume())
    }
    const promise = this.#run(call, () => this.#line.listen(route, interest.count, admit))
    return promise
  }

  /** Counts a listener on a route, until `over` aborts. */
  #addInterest(route: Route, over: LinkedSignal): { readonly count: number } {
    const name = routeName(route)
    const interest = this.#interests.get(name) ?? { route, count: 0 }
    this.#interests.set(name, interest)
    interest.count += 1
    over.onRelease(() => {
      interest.count -= 1
      if (interest.count === 0) this.#interests.delete(name)
      if (this.#line.isOpen) this.#line.listen(route, interest.count, () => undefined)
    })
    return interest
  }

  #admit(listener: Listener, name: string, route: Route, over: LinkedSignal): void {
    this.#found = undefined
    this.#listeners.set(listener, name)
    over.onRelease(this.#routes.add(route, listener))
    over.onRelease(() => {
      this.#found = undefined
      this.#listeners.delete(listener)
      listener.stop()
    })
  }

  /** Returns a call that rejects at its timeout, with its signal, or when `ending` aborts. */
  #begin<T>(what: string, options: Call | undefined, ending = this.#host.drained): PendingCall<T> {
    const call = this.#timeouts.begin<T>(what, 'replica', options)
    const end = (): void => call.fail(new CoordinationError('SESSION_CLOSED', 'the app is closed'))
    if (ending.aborted) end()
    if (call.isSettled) return call
    call.over.onRelease(() => this.#calls.delete(call))
    call.over.onRelease(listen(ending, end))
    return call
  }

  #timeoutError(ms: Waited): CoordinationError {
    const trouble = this.#line.isOpen ? 'a replica is slow or cut off' : this.#line.trouble
    const why = this.#host.isStarting === true ? `${stillStarting} (${trouble})` : trouble
    const message = `${ms === 'early' ? 'an answer is unlikely now' : `no answer within ${ms} ms`}: ${why}; try again later`
    return new CoordinationError('TIMEOUT', withNote(this.#host.clock, message))
  }

  /** Calls `send` now if the line is open, and on each later connection until the call settles. */
  #run<T>(call: PendingCall<T>, send: () => void): Promise<T> {
    if (call.isSettled) return call.promise
    this.#calls.set(call, send)
    if (this.#line.isOpen) send()
    else {
      this.#line.open()
      this.#holdClose(call)
    }
    return this.#line.during(call.promise)
  }

  /** Makes the app's `close` wait for a call that has no connection yet, as for any write. */
  #holdClose<T>(call: PendingCall<T>): void {
    if (this.#host.closing.aborted) return
    housekeeping(() =>
      this.#host.writing?.(call.what, undefined, (flushed) => {
        call.over.onRelease(listen(flushed, () => call.fail(flushed.reason)))
        return call.promise.catch(() => undefined)
      }),
    )?.catch(() => undefined)
  }

  #onOpened(): void {
    this.#lastRefusal = undefined
    let missingCount = this.#listeners.size === 0 ? 0 : this.#interests.size
    this.#isResuming = missingCount > 0
    const onRegistered = (): void => {
      missingCount -= 1
      if (missingCount > 0) return
      this.#isResuming = false
      this.#onGap('reconnected')
    }
    if (this.#isResuming) {
      for (const { route, count } of this.#interests.values())
        this.#line.listen(route, count, onRegistered)
    }
    for (const send of this.#calls.values()) send()
  }

  #onRefused(error: CoordinationError): boolean {
    for (const call of this.#calls.keys()) call.fail(error)
    const [name] = this.#listeners.values()
    if (name === undefined) return false
    if (error.message !== this.#lastRefusal && !isEnding(error)) this.#host.onError(error, name)
    this.#lastRefusal = error.message
    return true
  }

  #onMessage(key: string, bytes: Uint8Array, start: number, end: number): void {
    if (this.#isResuming) return
    if (this.#found?.key !== key) {
      this.#found = { key, channel: key.slice(key.indexOf('\0') + 1), all: this.#routes.find(key) }
    }
    const { channel, all } = this.#found
    let waiting: WaitingMessage | undefined
    for (const listener of all) {
      // Each listener decodes its own copy. A view of the frame would pin more than the backlog counts.
      if (listener.isBusy) {
        waiting ??= {
          bytes: Buffer.alloc(end - start, bytes.subarray(start, end)),
          channel,
          decode: unpackValue,
          holderCount: 0,
        }
        listener.push(waiting)
      } else if (this.#listeners.has(listener)) {
        listener.deliverEncoded(() => unpackValue(bytes, { start, end }), channel)
      }
    }
    if (waiting !== undefined) this.#budget.maybeShed()
  }

  #onGap(reason: DirectGapReason): void {
    const unhandled = new Set<string>()
    for (const [listener, name] of [...this.#listeners]) {
      if (listener.callbacks.onGap === undefined) unhandled.add(name)
      listener.push(reason)
    }
    for (const name of unhandled) {
      const message = `listeners of ${name} may have missed messages (${reason}); pass onGap to subscribe(), and reload their state there`
      this.#host.onError(new CoordinationError('RESULT_LOST', message), name)
    }
  }
}
