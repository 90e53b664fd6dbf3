/**
 * Lets the processes of a limiter that are in contact never exceed a limit together, and refuse nobody below it. ADR 0081
 * has the reasons.
 *
 * 1. A process decides alone while its unconfirmed takes stay within an equal share of the key's room, no ask for the key
 *    is open, and it lacks no batch that another process has.
 * 2. Otherwise it announces an *ask*, and waits until all have confirmed it. It then knows every earlier take and ask.
 * 3. It decides once no earlier ask is open, or those cannot change the outcome. Its next batch announces that.
 */
import { deltasWithin, type Delta } from '../counting/messages.ts'
import type { Tallies } from '../counting/tallies.ts'
import type { OpenAsk, Tally } from '../counting/tally.ts'
import { Arrival, type ArrivalHost } from './arrival.ts'
import { Changes } from './changes.ts'
import { Contacts, type Contact, type ContactsHost } from './contacts.ts'
import type { Ask, Batch } from './messages.ts'
import { findOrphans, type Report } from './orphans.ts'
import type { Outgoing } from './sent-batches.ts'

/** The others learn of a key at once if this fraction of its limit is unconfirmed, and otherwise at the next tick. */
const urgentPart = 1 / 20
const maxBatchKeys = 2_000
/** Bounds what a process tells a newcomer of the others' takes. */
const maxRelayedBytes = 4 * 1024 * 1024

interface OwnAsk extends OpenAsk {
  /** The number of the batch that has announced it. */
  number: number
  /** The lowest and the highest limit of its callers. */
  lowest: number
  highest: number
  readonly deciders: (() => void)[]
}

export interface AgreementHost
  extends
    ArrivalHost,
    Pick<ContactsHost, 'id' | 'nowMs' | 'publish' | 'startTick' | 'unlogged' | 'readUpTo'> {
  /** Calls back once the running code has ended, before any message or tick. */
  soon(callback: () => void): void
  /** Counts a change that another process has made at `sentMs`. */
  onDelta(delta: Delta, sentMs: number): void
  /** Counts takes of a crashed process as those of this one. The others have them already. */
  onOrphan(delta: Delta, sentMs: number): void
}

export class Agreement {
  readonly contacts: Contacts
  readonly arrival: Arrival
  readonly #host: AgreementHost
  readonly #tallies: Tallies
  readonly #changes = new Changes()
  /** The open asks of this process, and the latest one of each key that no batch has announced yet. */
  readonly #own = new Set<OwnAsk>()
  readonly #unsent = new Map<Tally, OwnAsk>()
  readonly #others = new Map<Contact, Map<number, OpenAsk>>()
  #decided: number[] = []
  #isFlushDue = false
  /** `undefined` after the arrival. */
  #reports: Report[] | undefined = []

  constructor(host: AgreementHost, tallies: Tallies) {
    this.#host = host
    this.#tallies = tallies
    this.contacts = new Contacts({
      ...host,
      takeBatch: () => this.#takeBatch(),
      relayed: () => this.#relayed(),
      onReport: (report) => this.#reports?.push(report),
      hasOpenAsks: () => this.#own.size > 0,
      openAsks: () => [...this.#own].map(askOf),
      onBatch: (from, batch, ageMs) => this.#onBatch(from, batch, ageMs),
      dropAsks: (from) => this.#dropAsks(from),
      onProgress: () => this.onProgress(),
    })
    const onArrived = (): void => {
      for (const orphan of findOrphans(host.id, this.#reports ?? [])) host.onOrphan(...orphan)
      this.#reports = undefined
      host.onArrived()
      this.onProgress()
    }
    this.arrival = new Arrival({ ...host, onArrived }, this.contacts)
  }

  /** Says goodbye. From now on, this process decides alone. */
  leave(): void {
    this.contacts.leave()
    this.#reports = undefined
    this.arrival.holdsCallers = false
    this.arrival.end()
  }

  /**
   * Returns true if this process may decide on `cost` without an ask. With a `limit` of `undefined`, the caller needs the
   * exact count, whatever that is.
   */
  mayDecide(
    { used, unconfirmedCost, asks }: Tally,
    cost: number,
    limit: number | undefined,
  ): boolean {
    if (limit !== undefined && used + cost > limit) return true
    const { count, isBehind, sentBatches } = this.contacts
    if (this.arrival.holdsCallers || asks !== undefined) return false
    if (count === 1) return true
    if (limit === undefined || isBehind || sentBatches.isFull) return false
    // This is `unconfirmedCost + cost <= room / count`, where `room` is what the confirmed takes leave of the limit.
    return (count - 1) * unconfirmedCost + count * cost <= limit - used
  }

  /** Calls `decide` when this process knows enough to decide on `cost`. */
  ask(tally: Tally, cost: number, limit: number | undefined, decide: () => void): void {
    const ask = this.#unsent.get(tally) ?? this.#open(tally)
    ask.cost += cost
    ask.lowest = Math.min(ask.lowest, limit ?? 0)
    ask.highest = Math.max(ask.highest, limit ?? Infinity)
    ask.deciders.push(decide)
    this.#flushSoon()
  }

  /** Tells the others of a take that this process has just added to the tally. */
  onTaken(tally: Tally, cost: number, endMs: number): void {
    if (this.contacts.isAlone) return
    this.#changes.take(tally, cost, endMs)
    const isUrgent =
      this.contacts.count > 1 && tally.unconfirmedCost >= tally.rate.limit * urgentPart
    if (this.#changes.size >= maxBatchKeys) this.contacts.flush()
    else if (isUrgent) this.#flushSoon()
    else this.contacts.requestTick()
  }

  /** Tells the others of a refund. A cost of `Infinity` is a reset. */
  onReturned(tally: Tally, cost: number): void {
    if (this.contacts.isAlone || cost === 0) return
    this.#changes.giveBack(tally, cost)
    this.#flushSoon()
  }

  /** Decides the asks that need not wait any longer. */
  onProgress(): void {
    const { contacts, arrival } = this
    arrival.check()
    if (arrival.holdsCallers || this.#own.size === 0) return
    for (const tally of new Set([...this.#own].map((ask) => ask.tally))) this.#decide(tally)
    if (this.#own.size > 0) contacts.requestTick()
  }

  #decide(tally: Tally): void {
    let earlierCost = 0
    for (const ask of [...(tally.asks ?? [])]) {
      if (!this.#isOwn(ask) || !this.#isDecidable(ask, earlierCost)) {
        earlierCost += ask.cost
        continue
      }
      this.#own.delete(ask)
      close(ask)
      for (const decide of ask.deciders) decide()
      this.#decided.push(ask.time)
      this.#flushSoon()
    }
  }

  #isOwn(ask: OpenAsk): ask is OwnAsk {
    return ask.from === this.#host.id
  }

  #isDecidable({ number, tally, cost, lowest, highest }: OwnAsk, earlierCost: number): boolean {
    if (!this.contacts.isConfirmed(number)) return false
    if (earlierCost === 0) return true
    tally.expire(this.#host.nowMs())
    return tally.used + earlierCost + cost <= lowest || tally.used >= highest
  }

  #open(tally: Tally): OwnAsk {
    const [time, from] = [(this.contacts.time += 1), this.#host.id]
    const limits = { lowest: Infinity, highest: 0 }
    const ask: OwnAsk = { time, from, tally, cost: 0, number: Infinity, ...limits, deciders: [] }
    this.#own.add(ask)
    this.#unsent.set(tally, ask)
    insert(ask)
    return ask
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#host.soon(() => {
      this.#isFlushDue = false
      this.contacts.flush()
      if (this.contacts.count === 1) this.onProgress()
    })
  }

  #relayed(): Delta[] {
    const nowMs = this.#host.nowMs()
    const tallies = this.#tallies.heaviestFirst(nowMs, ({ hasRelayed }) => hasRelayed)
    return deltasWithin(maxRelayedBytes, tallies, (tally) => tally.relayedDelta(nowMs))
  }

  #takeBatch(): Outgoing | undefined {
    if (this.#changes.size + this.#unsent.size + this.#decided.length === 0) return undefined
    const { deltas, onConfirmed } = this.#changes.drain(this.#host.nowMs())
    const [asks, decided] = [[...this.#unsent.values()], this.#decided]
    for (const ask of asks) ask.number = this.contacts.sentBatches.lastNumber + 1
    this.#unsent.clear()
    this.#decided = []
    return { batch: { deltas, asks: asks.map(askOf), decided }, onConfirmed }
  }

  #onBatch(from: Contact, { deltas, asks, decided }: Batch, ageMs: number): void {
    const nowMs = this.#host.nowMs()
    for (const delta of deltas) this.#host.onDelta(delta, nowMs - ageMs)
    if (asks.length + decided.length === 0) return
    const open = this.#others.get(from) ?? new Map<number, OpenAsk>()
    this.#others.set(from, open)
    for (const time of decided) {
      const ask = open.get(time)
      if (ask !== undefined) close(ask)
      open.delete(time)
    }
    for (const [time, name, limit, perMs, cost] of asks) {
      const tally = this.#tallies.use(name, { limit, perMs }, nowMs)
      const ask = { time, from: from.id, tally, cost }
      open.set(time, ask)
      insert(ask)
    }
  }

  #dropAsks(from: Contact): void {
    for (const ask of this.#others.get(from)?.values() ?? []) close(ask)
    this.#others.delete(from)
  }
}

function askOf({ time, tally: { name, rate }, cost }: OpenAsk): Ask {
  return [time, name, rate.limit, rate.perMs, cost]
}

/** Keeps the asks of a key in the order that all processes agree on. */
function insert(ask: OpenAsk): void {
  const asks = (ask.tally.asks ??= [])
  const isEarlier = ({ time, from }: OpenAsk): boolean =>
    time < ask.time || (time === ask.time && from < ask.from)
  asks.splice(asks.findLastIndex(isEarlier) + 1, 0, ask)
}

function close(ask: OpenAsk): void {
  const { tally } = ask
  const others = tally.asks?.filter((one) => one !== ask)
  tally.asks = others?.length === 0 ? undefined : others
}
