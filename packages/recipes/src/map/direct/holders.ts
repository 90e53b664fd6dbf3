/**
 * The processes of an app that use direct maps, as they talk over the relay: knows who is present, asks them for values, and
 * answers their asks. fetcher.ts decides whom to ask. docs/internals/PROTOCOL.md has the messages.
 *
 * Any message can be lost, and any process can freeze. That costs a miss and one deadline: a silent process is not awaited
 * again until it is heard from.
 */
import { childPath, TransientMap } from '@conclave/core/internal'
import type { DirectRouter } from '../../channels/direct-router.ts'
import { after, link, whenAborted, type LinkedSignal } from '../../support/abort-signals.ts'
import { packScratch } from '../../support/encoding/message-pack.ts'
import { codeOf, isEnding } from '../../support/error-codes.ts'
import type { TableSessions } from '../../table/table-context.ts'

/** A process that has not answered within this time counts as absent. */
export const silenceMs = 250
/** How long calls wait for the first connection to the relay. */
const connectTimeoutMs = 1_000
/** The least time between two attempts to find absent processes. */
const searchIntervalMs = 1_000
export const addressLength = 16
const name = 'direct maps'
const destination = {
  what: `a message of ${name}`,
  maxBytes: Infinity,
  remedy: '',
}

/** The app, as its direct maps use it. */
export interface DirectMapsHost extends Pick<
  TableSessions,
  'clock' | 'entropy' | 'closing' | 'drained' | 'onError' | 'detached'
> {
  readonly beforeClosing: Set<() => void>
}

/** Identifies a value. */
export type Wanted = readonly [map: string, key: string, id: string]

/** A holder's answer: the value, or its size if that is more than the ask allows. */
export interface Offer {
  readonly holder: string
  readonly value: Uint8Array | number
}

type Message =
  | readonly [type: 'hello' | 'here' | 'goodbye', from: string]
  | readonly [type: 'ask', from: string, number: number, wanted: Wanted, maxBytes: number]
  | readonly [type: 'answer', from: string, number: number, value: Offer['value'] | null]

interface OpenAsk {
  readonly awaited: Set<string>
  readonly settle: (offer?: Offer) => void
}

export class Holders {
  /** Names this app until it closes. */
  readonly address: string
  readonly #host: DirectMapsHost
  readonly #router: DirectRouter
  readonly #find: (wanted: Wanted) => Uint8Array | undefined
  /** The key of messages to all. An address follows it for a message to one. No encoded name of channels is `%maps`. */
  readonly #scope: string
  readonly #present = new Set<string>()
  /** By number. fetcher.ts limits how many are open. */
  readonly #asks = new TransientMap<number, OpenAsk>()
  #lastNumber = 0
  /** Aborts when all others have answered the hello, or at its deadline. */
  #greeting: LinkedSignal | undefined
  #expectedCount = Infinity
  #subscription: 'none' | 'pending' | 'active' | 'left' = 'none'
  #listening: AbortController | undefined
  #searchedMs = -Infinity
  #reportedCode: string | undefined

  /** Begins to connect. `find` returns a value of this process. */
  constructor(
    host: DirectMapsHost,
    router: DirectRouter,
    find: (wanted: Wanted) => Uint8Array | undefined,
  ) {
    this.#host = host
    this.#router = router
    this.#find = find
    this.address = host.entropy.id().slice(0, addressLength)
    this.#scope = `${childPath(router.appPath, '%maps')}\0`
    // A subscription that `closing` ends would make a running job count as interrupted.
    host.beforeClosing.add(() => this.#leave())
    this.#beginGreeting(connectTimeoutMs)
    this.#subscribe()
  }

  /** The addresses of the other processes. */
  get present(): ReadonlySet<string> {
    return this.#present
  }

  /** Resolves when this process and the others know each other, or at a deadline; `undefined` if there is nothing to wait for. */
  get greeted(): Promise<void> | undefined {
    return this.#greeting && whenAborted(this.#greeting)
  }

  /**
   * Asks one process, or all. Returns the first offer, or `undefined` if nobody has the value or answers within `timeoutMs`.
   * Never rejects.
   */
  ask(
    holder: string | undefined,
    wanted: Wanted,
    maxBytes: number,
    timeoutMs: number,
  ): Promise<Offer | undefined> {
    const awaited = new Set([...this.#present].filter((one) => one === (holder ?? one)))
    if (awaited.size === 0) return Promise.resolve(undefined)
    return new Promise((resolve) => {
      const number = (this.#lastNumber += 1)
      const over = link()
      const settle = (offer?: Offer): void => {
        this.#asks.delete(number)
        over.release()
        resolve(offer)
      }
      this.#asks.set(number, { awaited, settle })
      this.#afterSilence(timeoutMs, over, () => {
        for (const silent of awaited) this.#present.delete(silent)
        settle()
      })
      this.#send(holder ?? '', ['ask', this.address, number, wanted, maxBytes])
    })
  }

  /** Looks for processes that are missing from `present` because a message was lost, or because the relay had refused this one. */
  maybeSearch(): void {
    const nowMs = this.#host.clock.now()
    if (Math.abs(nowMs - this.#searchedMs) < searchIntervalMs) return
    this.#searchedMs = nowMs
    if (this.#subscription === 'active') this.#send('', ['hello', this.address])
    else if (this.#subscription === 'none') this.#subscribe()
  }

  #leave(): void {
    this.#subscription = 'left'
    this.#listening?.abort()
    this.#present.clear()
    for (const { settle } of this.#asks.values()) settle()
    this.#send('', ['goodbye', this.address])
  }

  #subscribe(): void {
    const listening = (this.#listening = new AbortController())
    const subscribe = (to: string, onGap: () => void): Promise<unknown> => {
      const callbacks = { onMessage: (message: Message) => this.#onMessage(message), onGap }
      const options = { signal: listening.signal }
      return this.#host.detached(() =>
        this.#router.subscribe(name, this.#scope + to, callbacks, options),
      )
    }
    this.#subscription = 'pending'
    // Both listeners get each gap.
    const both = [subscribe(this.address, () => undefined), subscribe('', () => this.#greet())]
    Promise.all(both).then(
      () => {
        if (listening.signal.aborted) return
        this.#subscription = 'active'
        this.#greet()
      },
      (error: unknown) => {
        if (listening.signal.aborted) return
        listening.abort()
        this.#subscription = 'none'
        this.#greeting?.abort(error)
        if (isEnding(error) || codeOf(error) === this.#reportedCode) return
        this.#reportedCode = codeOf(error)
        this.#host.onError(error, name)
      },
    )
  }

  /** Learns anew who is present. The relay's count of listeners tells when all have answered. */
  #greet(): void {
    this.#present.clear()
    this.#expectedCount = Infinity
    if (this.#greeting === undefined) this.#beginGreeting(silenceMs)
    // Otherwise another gap follows with the next connection.
    if (!this.#router.isOpen) return
    this.#send('', ['hello', this.address])
    this.#router.count(name, this.#scope, { timeoutMs: silenceMs }).then(
      (count) => {
        this.#expectedCount = count - 1
        this.#maybeEndGreeting()
      },
      () => this.#greeting?.abort(undefined),
    )
  }

  #beginGreeting(timeoutMs: number): void {
    const greeting = link(this.#host.closing)
    this.#greeting = greeting
    greeting.onRelease(() => (this.#greeting = undefined))
    this.#afterSilence(timeoutMs, greeting, () => greeting.abort(undefined))
  }

  #maybeEndGreeting(): void {
    if (this.#present.size >= this.#expectedCount) this.#greeting?.abort(undefined)
  }

  /** Waits in two halves. After this process has blocked its event loop, one timer would fire before the answer is read. */
  #afterSilence(ms: number, over: LinkedSignal, callback: () => void): void {
    const { clock } = this.#host
    after(clock, ms / 2, over, () => after(clock, ms / 2, over, callback))
  }

  #onMessage(message: Message): void {
    const from = message[1]
    if (from === this.address) return
    this.#present.add(from)
    switch (message[0]) {
      case 'hello':
        return this.#send(from, ['here', this.address])
      case 'here':
        return this.#maybeEndGreeting()
      case 'goodbye':
        this.#present.delete(from)
        for (const ask of this.#asks.values()) this.#onAnswer(ask, from, null)
        return
      case 'ask': {
        const [, , number, wanted, maxBytes] = message
        const bytes = this.#find(wanted)
        const value = bytes !== undefined && bytes.length > maxBytes ? bytes.length : bytes
        return this.#send(from, ['answer', this.address, number, value ?? null])
      }
      case 'answer':
        return this.#onAnswer(this.#asks.get(message[2]), from, message[3])
    }
  }

  #onAnswer(ask: OpenAsk | undefined, holder: string, value: Offer['value'] | null): void {
    ask?.awaited.delete(holder)
    if (value !== null) ask?.settle({ holder, value })
    else if (ask?.awaited.size === 0) ask.settle()
  }

  /** Sends to one address, or to all for `''`. A message is not kept for a later connection, where it would come too late. */
  #send(to: string, message: Message): void {
    if (!this.#router.isOpen) return
    try {
      void this.#router.publish(
        name,
        this.#scope + to,
        packScratch(message, destination),
        undefined,
      )
    } catch (error) {
      if (codeOf(error) !== 'BUSY') throw error
    }
  }
}
