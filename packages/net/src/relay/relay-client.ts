/**
 * An app's connection to a relay. It batches what the app publishes in one turn of the event loop, and connects again after
 * a break. Listeners, timeouts and the calls that wait for a connection are in the recipes' `direct-router.ts`.
 *
 * Invariant: a frame is passed on only if it is newer than all earlier ones of its publisher. After a move of either side,
 * old frames can still arrive by the former route.
 */
import { CoordinationError, messageOf } from '@conclave/core/internal'
import type { CancelTimer, Clock, Route } from '@conclave/runtime'
import {
  forEachMessage,
  MessageEncoder,
  newId,
  type ControlFrame,
  type MessagesFrame,
  type RelayFrame,
  type RelayGap,
} from './frames.ts'
import { backoffMs, farewellMs, maxPublishers, relaySilentPings } from './limits.ts'
import type { Stream } from '../stream.ts'
import { unexpected, Wire } from './wire.ts'

/** How an app reaches a relay. */
export interface RelayAccess {
  readonly clock: Clock
  /** Opens a stream. A `CoordinationError` means that waiting does not help; after any other, the client tries again. */
  dial(signal: AbortSignal): Promise<Stream>
  /** With virtual time: lets the time pass until the promise settles. */
  readonly during?: <T>(promise: Promise<T>) => Promise<T>
}

export interface RelayClientListener {
  onOpened(): void
  /** Requests without an answer get none. The client connects again. Not called after `close`. */
  onClosed(): void
  /** No relay can be used. Returns true if the client should keep trying. */
  onRefused(error: CoordinationError): boolean
  onMessage(key: string, bytes: Uint8Array, start: number, end: number): void
  onGap(reason: RelayGap): void
}

/** The messages of one turn. */
interface Batch {
  readonly written: Promise<void>
  readonly resolve: () => void
}

export class RelayClient {
  /** True between `onOpened` and `onClosed`. Only then may `publish`, `listen` and `count` be called. */
  isOpen = false
  /** Why it is not open. */
  trouble = 'no replica has answered yet'
  readonly #access: RelayAccess
  readonly #listener: RelayClientListener
  readonly #encoder = new MessageEncoder(newId())
  readonly #closing = new AbortController()
  /** The last sequence number of each publisher. */
  readonly #sequences = new Map<number, number>()
  /** Bounded by the calls of the application. */
  readonly #requests = new Map<number, (count: number) => void>()
  #lastRequest = 0
  #wire: Wire | undefined
  #batch: Batch | undefined
  /** The batches that were written, and have not left the process. */
  readonly #unsent = new Set<Batch>()
  /** True from a `publish` until a relay's goodbye confirms it. */
  #hasUnconfirmed = false
  #isConnecting = false
  #delayMs = 0
  #cancelTimer: CancelTimer | undefined
  #onWireClosed: (() => void) | undefined

  constructor(access: RelayAccess, listener: RelayClientListener) {
    this.#access = access
    this.#listener = listener
  }

  get queuedBytes(): number {
    return this.#encoder.bytes + (this.#wire?.queuedBytes ?? 0)
  }

  /** Returns the promise. With virtual time, the time passes until it settles. */
  during<T>(promise: Promise<T>): Promise<T> {
    return this.#access.during?.(promise) ?? promise
  }

  /** Begins to connect, unless it is connected or trying to. */
  open(): void {
    if (this.#wire !== undefined || this.#isConnecting || this.#closing.signal.aborted) return
    this.#isConnecting = true
    this.#access.dial(this.#closing.signal).then(
      (stream) => this.#onDialled(stream),
      (error: unknown) => this.#onDialFailed(error),
    )
  }

  /**
   * Copies the message. Resolves when it has left this process, or when the connection breaks, which listeners see as a gap.
   * That is never in this turn, so a loop of awaited calls cannot starve the event loop.
   */
  publish(key: string, message: Uint8Array): Promise<void> {
    this.#encoder.add(key, message)
    if (this.#batch !== undefined) return this.#batch.written
    let resolve!: () => void
    const written = this.during(new Promise<void>((given) => (resolve = given)))
    this.#batch = { written, resolve }
    this.#hasUnconfirmed = true
    this.#access.clock.soon(this.#flush)
    return written
  }

  /** Sets the number of listeners of a route. Calls back once the relay forwards its messages. */
  listen(route: Route, count: number, onDone: () => void): void {
    this.#send({ type: 'listen', request: this.#request(onDone), count, route })
  }

  /** Asks for the number of listeners on all reachable replicas. */
  count(key: string, onAnswer: (count: number) => void): void {
    this.#send({ type: 'count', request: this.#request(onAnswer), key })
  }

  /** Sends the last messages, and waits briefly until the relay has them. Never rejects. */
  close(): Promise<void> {
    this.#closing.abort()
    this.#cancelTimer?.()
    if (!this.#hasUnconfirmed || this.#wire === undefined) {
      this.#drop()
      return Promise.resolve()
    }
    this.#sayGoodbye()
    this.#cancelTimer = this.#access.clock.after(farewellMs, () => this.#drop())
    return this.during(new Promise((resolve) => (this.#onWireClosed = resolve)))
  }

  #request(onAnswer: (count: number) => void): number {
    this.#lastRequest = (this.#lastRequest + 1) >>> 0
    this.#requests.set(this.#lastRequest, onAnswer)
    return this.#lastRequest
  }

  #send(frame: ControlFrame): void {
    this.#flush()
    this.#wire?.send(frame)
  }

  readonly #flush = (): void => {
    const batch = this.#batch
    if (batch === undefined) return
    this.#batch = undefined
    this.#unsent.add(batch)
    this.#wire?.write(this.#encoder.take(), () => {
      this.#unsent.delete(batch)
      batch.resolve()
    })
  }

  #onDialled(stream: Stream): void {
    this.#isConnecting = false
    if (this.#closing.signal.aborted) return stream.destroy()
    this.trouble = 'the replica has not joined its ensemble, or is still connecting to the others'
    const options = { clock: this.#access.clock, silentPings: relaySilentPings }
    this.#wire = new Wire(stream, options, {
      onFrame: (frame) => this.#onFrame(frame),
      onClosed: () => this.#drop(),
    })
    this.#wire.send({ type: 'ping' })
  }

  #onDialFailed(error: unknown): void {
    this.#isConnecting = false
    if (this.#closing.signal.aborted) return
    this.trouble = messageOf(error)
    if (!(error instanceof CoordinationError) || this.#listener.onRefused(error)) this.#openLater()
  }

  #openLater(): void {
    const delayMs = this.#delayMs
    this.#delayMs = Math.min(2 * delayMs || backoffMs.first, backoffMs.max)
    this.#cancelTimer?.()
    if (delayMs === 0) this.open()
    else this.#cancelTimer = this.#access.clock.after(delayMs, () => this.open())
  }

  #onFrame(frame: RelayFrame): void {
    switch (frame.type) {
      case 'messages':
        return this.#onMessages(frame)
      case 'gap':
        return this.#listener.onGap(frame.reason)
      case 'answer': {
        const onAnswer = this.#requests.get(frame.request)
        this.#requests.delete(frame.request)
        return onAnswer?.(frame.count)
      }
      case 'welcome':
        return this.#onWelcome()
      case 'dismiss':
        return this.#sayGoodbye()
      case 'goodbye':
        this.#hasUnconfirmed = false
        return this.#drop()
      case 'ping':
        return
      default:
        throw unexpected(frame)
    }
  }

  #onWelcome(): void {
    // The last relay may have lost messages. This gap reaches every listener before the later ones.
    // It can be lost too, so only a goodbye confirms it.
    if (this.#hasUnconfirmed) this.#send({ type: 'gap', reason: 'disconnected' })
    if (this.#closing.signal.aborted) return this.#send({ type: 'goodbye' })
    this.#delayMs = 0
    this.isOpen = true
    this.#listener.onOpened()
  }

  #onMessages(frame: MessagesFrame): void {
    const { publisher, sequence, key, bytes } = frame
    const sequences = this.#sequences
    if (!this.isOpen || sequence <= (sequences.get(publisher) ?? 0)) return
    sequences.set(publisher, sequence)
    if (sequences.size > maxPublishers) sequences.delete(sequences.keys().next().value ?? 0)
    forEachMessage(frame, (start, end) => this.#listener.onMessage(key, bytes, start, end))
  }

  /** The connection stays until the relay's goodbye, so the next relay cannot overtake this one. */
  #sayGoodbye(): void {
    if (!this.isOpen) return
    this.#send({ type: 'goodbye' })
    this.#endService()
  }

  #drop(): void {
    this.#wire?.close()
    this.#wire = undefined
    this.#flush()
    this.#encoder.take()
    for (const batch of this.#unsent) batch.resolve()
    this.#unsent.clear()
    this.#endService()
    this.#cancelTimer?.()
    if (this.#closing.signal.aborted) this.#onWireClosed?.()
    else this.#openLater()
  }

  #endService(): void {
    this.trouble = 'the connection to the replica has ended'
    this.#requests.clear()
    if (!this.isOpen) return
    this.isOpen = false
    if (!this.#closing.signal.aborted) this.#listener.onClosed()
  }
}
