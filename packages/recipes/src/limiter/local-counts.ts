/**
 * The backend of a rate limiter with `exact: false`. Each take is decided from in-memory counts. relay/ keeps those exact
 * between the processes that are in contact (ADR 0081). log/ records them in a topic, for later processes (ADR 0046).
 *
 * Invariant: this process alone never exceeds a key's limit, whatever the other processes do, unless the key was
 * evicted.
 *
 * A *take* is one request's use of quota. A *tally* holds the takes of one key, from all processes. To *publish* is to
 * send to the topic.
 */
import { CoordinationError, type Call } from '@conclave/core'
import type { DirectRouter } from '../channels/direct-router.ts'
import { Deadline } from '../support/calls/deadline.ts'
import type { TableSessions } from '../table/table-context.ts'
import { nameOf } from '../table/layout.ts'
import {
  extensionOf,
  type LimiterRequest,
  type Counts,
  type Hit,
  type Rate,
  type Usage,
  type WindowCount,
} from './counting/counts.ts'
import { EarlyRefunds } from './early-refunds.ts'
import { Exchange, pause, type ExchangeListener, type LimiterLocation } from './log/exchange.ts'
import { costOf, deltasWithin, type Delta } from './counting/messages.ts'
import type { Agreement } from './relay/agreement.ts'
import { Carrier, type CarrierHost } from './relay/carrier.ts'
import { Tallies } from './counting/tallies.ts'
import type { Origin, Tally } from './counting/tally.ts'

/**
 * When to publish a key, as fractions of its limit. With a limit of 100, a process publishes after every 5 takes, and
 * after every take once 50 are used. So the unpublished takes of 10 other processes cannot push a seemingly quiet key
 * over its limit.
 */
const publishParts = { unpublished: 1 / 20, busy: 1 / 2 }
/** A refused caller is told to come back up to this much later, so that no process always asks first for free quota. */
const spread = { part: 1 / 100, maxMs: 20 }
/** A relay waits 3 s for a replica that it cannot reach, and `ready` gives up after 4 s. */
const joinMs = 3_500
/** Bounds what a process tells a newcomer, far below the limit of a direct message. */
const maxUnloggedBytes = 8 * 1024 * 1024
/** The maximum number of keys plus takes in one message, which comes to at most 130 KB. */
const maxMessageItems = 2_000

export class LocalCounts implements Counts {
  readonly waitQueues: Counts['waitQueues'] = new Map()
  readonly #sessions: TableSessions
  readonly #tallies: Tallies
  readonly #exchange: Exchange
  readonly #agreement: Agreement
  readonly #loaded: Promise<unknown>
  /** `undefined` once this process has read the topic. */
  #early: EarlyRefunds | undefined
  /** Why the relay has refused this limiter. Without it the limit would not hold, so takes fail. */
  #refusal: Error | undefined

  constructor(
    sessions: TableSessions,
    location: LimiterLocation,
    maxKeys: number,
    router: DirectRouter,
  ) {
    this.#sessions = sessions
    this.#tallies = new Tallies(maxKeys)
    this.#early = new EarlyRefunds(maxKeys)
    const listener: ExchangeListener = {
      hasDeltas: () => this.#tallies.hasDue,
      blankTallies: () => this.#tallies.blank(),
      onClosing: () => this.#tallies.markAllDue(),
      takeDeltas: () => this.#takeDeltas(),
      onMessage: (...message) => this.#onMessage(...message),
    }
    const exchange = (this.#exchange = new Exchange(sessions, location, listener))
    const host: CarrierHost = {
      id: exchange.id,
      nowMs: () => exchange.nowMs,
      readUpTo: (id) => exchange.readUpTo(id),
      unlogged: () => ({ logged: exchange.logged, deltas: this.#unpublished() }),
      onDelta: (delta, sentMs) =>
        this.#merge(this.#early?.defer(delta, sentMs) ?? delta, sentMs, 'relay'),
      onOrphan: (delta, sentMs) => this.#merge(delta, sentMs, 'own'),
      hasReadTopic: () => this.#early === undefined,
    }
    const carrier = new Carrier(sessions, router, location.name, host, this.#tallies)
    this.#agreement = carrier.agreement
    const read = exchange.caughtUp.then(() => this.#onTopicRead())
    this.#loaded = Promise.all([read, this.#join(carrier)])
  }

  /** Stores digests instead of keys from now on. */
  hashKeys(): void {
    this.#tallies.hashNames()
  }

  take(request: LimiterRequest): Usage | Promise<Usage> {
    return this.#agree(request, request.cost, request.rate.limit, (tally, nowMs) => {
      const { cost, rate } = request
      tally.window = undefined
      if (tally.used + cost > rate.limit) return this.#refuse(tally, cost, nowMs)
      this.#add(tally, cost, nowMs + rate.perMs)
      return usageOf(tally, 0, rate, nowMs)
    })
  }

  count(request: LimiterRequest, hit: Hit): WindowCount | Promise<WindowCount> {
    const { rate } = request
    const count = (tally: Tally, nowMs: number): WindowCount => {
      tally.window ??= 'fixed'
      if (hit.step === -1) this.#giveBack(tally, 1)
      const extensionMs = extensionOf(hit, tally.used + 1, rate)
      if (extensionMs !== undefined) {
        tally.extend(nowMs + extensionMs, tally.used)
        tally.window = 'extended'
      }
      if (hit.step === 1) this.#add(tally, 1, tally.lastEndMs ?? nowMs + rate.perMs)
      return { hits: tally.used, resetMs: Math.round((tally.lastEndMs ?? nowMs) - nowMs) }
    }
    if (hit.step === 1) return this.#agree(request, 1, hit.isRanked ? undefined : rate.limit, count)
    const { nowMs } = this.#exchange
    return count(this.#tallyOf(request, nowMs), nowMs)
  }

  peek({ key, cost, rate, call }: LimiterRequest): Usage {
    refuseAborted(call)
    const { nowMs } = this.#exchange
    return usageOf(this.#tallies.find(nameOf(key), nowMs), cost, rate, nowMs)
  }

  giveBack(request: LimiterRequest): void {
    this.#giveBack(this.#tallyOf(request, this.#exchange.nowMs), request.cost)
  }

  async ready(call: Call | undefined): Promise<void> {
    await this.#exchange.ready(this.#loaded, call)
    if (this.#refusal !== undefined) throw this.#refusal
  }

  /** Resolves when this process has the takes of the others, or has given up on them. */
  async #join(carrier: Carrier): Promise<void> {
    const { clock, closing } = this.#sessions
    const arrived = carrier.join().catch((error: unknown) => {
      if (!closing.aborted) this.#refusal = error as Error
    })
    await new Deadline({ timeoutMs: joinMs }, clock, 'ready').awaitAtMost(arrived)
  }

  #onTopicRead(): void {
    for (const [delta, sentMs] of this.#early?.deferred ?? []) this.#merge(delta, sentMs, 'relay')
    this.#early = undefined
    this.#agreement.onProgress()
  }

  #tallyOf({ key, rate, call }: LimiterRequest, nowMs: number): Tally {
    refuseAborted(call)
    const tally = this.#tallies.use(nameOf(key), rate, nowMs)
    tally.rate = rate
    return tally
  }

  /** Calls `decide` as soon as no take of another process can change its result. */
  #agree<T>(
    request: LimiterRequest,
    cost: number,
    limit: number | undefined,
    decide: (tally: Tally, nowMs: number) => T,
  ): T | Promise<T> {
    if (this.#refusal !== undefined) throw this.#refusal
    const [agreement, exchange] = [this.#agreement, this.#exchange]
    const { nowMs } = exchange
    const tally = this.#tallyOf(request, nowMs)
    if (agreement.mayDecide(tally, cost, limit)) return decide(tally, nowMs)
    return new Promise((resolve, reject) => {
      agreement.ask(tally, cost, limit, () => {
        const decidedMs = exchange.nowMs
        if (request.call?.signal?.aborted === true) reject(abortedError(request.call.signal))
        else resolve(decide(this.#tallyOf(request, decidedMs), decidedMs))
      })
    })
  }

  #add(tally: Tally, cost: number, endMs: number): void {
    tally.add(endMs, cost, 'own', tally.rate)
    this.#agreement.onTaken(tally, cost, endMs)
    this.#maybePublish(tally)
    // A short window ends before the pause does.
    const { limit, perMs } = tally.rate
    if (tally.used >= limit && perMs > pause.recordMs) this.#exchange.hurry()
  }

  #giveBack(tally: Tally, cost: number): void {
    const { used } = tally
    const published = tally.remove(cost, true)
    // A reset also clears the takes of other processes that this one has not heard of.
    tally.returned += cost === Infinity ? cost : published
    this.#agreement.onReturned(tally, cost === Infinity ? cost : used - tally.used)
    this.#maybePublish(tally)
  }

  #refuse(tally: Tally, cost: number, nowMs: number): Usage {
    const usage = usageOf(tally, cost, tally.rate, nowMs)
    if (this.#agreement.contacts.count === 1) return usage
    const spreadMs = Math.min(tally.rate.perMs * spread.part, spread.maxMs)
    const retryAfterMs =
      usage.retryAfterMs + Math.round(this.#sessions.entropy.fraction() * spreadMs)
    return { ...usage, retryAfterMs }
  }

  #maybePublish(tally: Tally): void {
    if (!isDue(tally)) return
    this.#tallies.markDue(tally)
    this.#exchange.send()
  }

  #unpublished(): Delta[] {
    const { nowMs } = this.#exchange
    const tallies = this.#tallies.heaviestFirst(nowMs, hasUnpublished)
    return deltasWithin(maxUnloggedBytes, tallies, (tally) => tally.unpublishedDelta(nowMs))
  }

  #takeDeltas(): { deltas: Delta[]; isFull: boolean } {
    const { nowMs } = this.#exchange
    const deltas: Delta[] = []
    let itemCount = 0
    for (const tally of this.#tallies.due()) {
      tally.expire(nowMs)
      if (!hasUnpublished(tally)) continue
      const delta = tally.takeDelta(nowMs)
      deltas.push(delta)
      itemCount += 1 + delta[4].length / 2
      if (itemCount >= maxMessageItems) return { deltas, isFull: true }
    }
    return { deltas, isFull: false }
  }

  #merge(delta: Delta, sentMs: number, origin: Origin): void {
    const tally = this.#tallies.merge(delta, sentMs, this.#exchange.nowMs, origin)
    if (tally !== undefined) this.#maybePublish(tally)
  }

  /** Handles a message of the topic. */
  #onMessage(sender: string, number: number, sentMs: number, all: readonly Delta[]): void {
    const { nowMs, id } = this.#exchange
    const isNews = !this.#agreement.contacts.covers(sender, number)
    for (const delta of sender === id ? [] : all) {
      if (!isNews) this.#tallies.find(delta[0], nowMs)?.onPublished(costOf(delta))
      else if (this.#early?.isOutdated(delta) !== true) this.#merge(delta, sentMs, 'topic')
    }
    this.#agreement.onProgress()
  }
}

function hasUnpublished({ unpublished, returned }: Tally): boolean {
  return unpublished > 0 || returned > 0
}

function isDue({ used, unpublished, returned, rate: { limit } }: Tally): boolean {
  const isBusy = used >= limit * publishParts.busy
  return (
    returned > 0 || (isBusy ? unpublished > 0 : unpublished >= limit * publishParts.unpublished)
  )
}

function usageOf(tally: Tally | undefined, cost: number, { limit }: Rate, nowMs: number): Usage {
  const remaining = Math.max(0, limit - (tally?.used ?? 0))
  const isAllowed = remaining >= cost
  return {
    isAllowed,
    remaining,
    retryAfterMs: isAllowed || !tally ? 0 : Math.ceil(tally.freeMs(limit - cost) - nowMs),
    // Round to nearest: floating-point error can make the difference slightly longer than the window.
    resetMs: Math.round((tally?.firstEndMs ?? nowMs) - nowMs),
  }
}

function refuseAborted(call: Call | undefined): void {
  if (call?.signal?.aborted === true) throw abortedError(call.signal)
}

function abortedError({ reason: cause }: { readonly reason: unknown }): CoordinationError {
  const message = 'the call of a limiter was cancelled: its signal aborted'
  return new CoordinationError('ABORTED', message, { outcome: 'not-applied', cause })
}
