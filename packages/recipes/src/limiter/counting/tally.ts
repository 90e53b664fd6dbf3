/**
 * The in-memory usage of one key of a rate limiter with `exact: false`: this process's takes, plus those that other
 * processes have published. Each take is stored with the local time at which it leaves the window.
 */
import type { Rate } from './counts.ts'
import type { Delta } from './messages.ts'

/** The window is divided into this many slots. The takes of a slot are merged, and expire with the latest of them. */
const slotCount = 64

interface Slot {
  endMs: number
  cost: number
  /** The part of `cost` that this process has taken, and has not published. */
  unpublished: number
  /** The part that other processes have sent over the relay, and have not published. */
  relayed: number
}

/** Where a take is from: this process, the relay or the topic. */
export type Origin = 'own' | 'relay' | 'topic'

export class Tally {
  name: string
  rate: Rate
  /** The sums of the slots. */
  used = 0
  unpublished = 0
  /** Refunds of takes that were already published. `Infinity` after a reset. */
  returned = 0
  /** Set if the key counts in a fixed window. `extended` lasts until the new end of the window is published. */
  window: 'fixed' | 'extended' | undefined
  /** The cost of this process's takes that another process in contact has not confirmed over the relay. */
  unconfirmedCost = 0
  /** The asks of all processes for this key that are not decided, the earliest first; never empty. */
  asks: OpenAsk[] | undefined
  /** The earliest first. */
  #slots: Slot[] = []

  constructor(name: string, rate: Rate) {
    this.name = name
    this.rate = rate
  }

  /** When the oldest take leaves the window; `undefined` if there is none. */
  get firstEndMs(): number | undefined {
    return this.#slots[0]?.endMs
  }

  /** When the latest take leaves the window. */
  get lastEndMs(): number | undefined {
    return this.#slots.at(-1)?.endMs
  }

  get hasRelayed(): boolean {
    return this.#slots.some(({ relayed }) => relayed > 0)
  }

  /** Drops the takes that have left the window. */
  expire(nowMs: number): void {
    for (let first = this.#slots[0]; first && first.endMs <= nowMs; first = this.#slots[0]) {
      this.#slots.shift()
      this.used -= first.cost
      this.unpublished -= first.unpublished
    }
  }

  /** Counts a take that leaves the window at `endMs`. One of this process is still to be published. */
  add(endMs: number, cost: number, origin: Origin, { perMs }: Rate): void {
    const slots = this.#slots
    const [unpublished, relayed] = [origin === 'own' ? cost : 0, origin === 'relay' ? cost : 0]
    const slotMs = perMs / slotCount
    const index = Math.floor(endMs / slotMs)
    const at = slots.findLastIndex((one) => Math.floor(one.endMs / slotMs) <= index)
    const slot = at < 0 ? undefined : slots[at]
    this.used += cost
    this.unpublished += unpublished
    if (slot !== undefined && Math.floor(slot.endMs / slotMs) === index) {
      slot.endMs = Math.max(slot.endMs, endMs)
      slot.cost += cost
      slot.unpublished += unpublished
      slot.relayed += relayed
      // For the first slot, use a literal: V8 reserves 17 elements when an array grows, and most keys need one.
    } else if (slots.length === 0) this.#slots = [{ endMs, cost, unpublished, relayed }]
    else slots.splice(at + 1, 0, { endMs, cost, unpublished, relayed })
  }

  /** Merges all takes into one slot that expires no earlier than `endMs`, and raises the count to at least `hits`. */
  extend(endMs: number, hits: number): void {
    this.used = Math.max(this.used, hits)
    const { used: cost, unpublished, lastEndMs = endMs } = this
    const relayed = this.#slots.reduce((sum, slot) => sum + slot.relayed, 0)
    this.#slots = [{ endMs: Math.max(endMs, lastEndMs), cost, unpublished, relayed }]
  }

  /** Applies the delta that another process has sent at `sentMs`. */
  merge(
    [, limit, perMs, returned, takes, , windowHits]: Delta,
    sentMs: number,
    nowMs: number,
    origin: Origin,
  ): void {
    const rate = { limit, perMs }
    const isFixed = typeof windowHits === 'number'
    // A refund must not remove later takes. Earlier ones expire within one window of `sentMs`, plus one slot.
    const upToMs = isFixed ? Infinity : sentMs + perMs + perMs / slotCount
    if (returned > 0) this.remove(returned, false, upToMs)
    // `takes` is a flat list of pairs: the remaining lifetime in ms, and the cost.
    for (let at = 0; at + 1 < takes.length; at += 2) {
      const endMs = sentMs + (takes[at] ?? 0)
      if (endMs <= nowMs) continue
      // In a fixed window, keep the local end time. Adopting the sender's would push it later by the clock error on
      // every exchange.
      this.add(isFixed ? (this.lastEndMs ?? endMs) : endMs, takes[at + 1] ?? 0, origin, rate)
      if (isFixed && windowHits > 0) this.extend(endMs, windowHits)
    }
    if (isFixed) this.window ??= 'fixed'
  }

  /**
   * Refunds `cost` from the newest takes that expire by `upToMs`. Returns how much of it had been published. The refund of
   * another process spares the unpublished takes of this one, which would otherwise never reach the topic.
   */
  remove(cost: number, isOwn: boolean, upToMs = Infinity): number {
    let left = cost
    let published = 0
    for (const slot of this.#slots.toReversed()) {
      if (slot.endMs > upToMs) continue
      const part = Math.min(left, slot.cost)
      const unpublished = isOwn
        ? Math.min(part, slot.unpublished)
        : Math.max(0, part + slot.unpublished - slot.cost)
      slot.cost -= part
      slot.unpublished -= unpublished
      slot.relayed = Math.max(0, slot.relayed - (part - unpublished))
      this.used -= part
      this.unpublished -= unpublished
      published += part - unpublished
      left -= part
    }
    this.#slots = this.#slots.filter((slot) => slot.cost > 0)
    return published
  }

  /** Notes that another process has published this much of what it had relayed. */
  onPublished(cost: number): void {
    let left = cost
    for (const slot of this.#slots) {
      const part = Math.min(left, slot.relayed)
      slot.relayed -= part
      left -= part
    }
  }

  /** Returns the time at which the usage drops to `allowed`. */
  freeMs(allowed: number): number {
    let left = this.used
    if (left <= allowed) return -Infinity
    return this.#slots.find(({ cost }) => (left -= cost) <= allowed)?.endMs ?? -Infinity
  }

  /** Returns the changes of this process that are not in the topic. */
  unpublishedDelta(nowMs: number): Delta {
    const takes = this.#takesOf('unpublished', nowMs)
    return this.deltaOf(nowMs, this.returned, takes, this.window === 'extended')
  }

  /** Returns the takes of other processes that are not in the topic. */
  relayedDelta(nowMs: number): Delta {
    return this.deltaOf(nowMs, 0, this.#takesOf('relayed', nowMs), false)
  }

  /** Returns the unpublished changes as a delta, and marks them as published. */
  takeDelta(nowMs: number): Delta {
    const delta = this.unpublishedDelta(nowMs)
    for (const slot of this.#slots) slot.unpublished = 0
    this.unpublished = 0
    this.returned = 0
    if (this.window === 'extended') this.window = 'fixed'
    return delta
  }

  /** Returns all takes as one delta, for a checkpoint. */
  capture(nowMs: number): Delta {
    const takes = this.#takesOf('cost', nowMs)
    // The copy has no spare capacity, which would be most of a checkpoint's memory.
    return [this.name, this.rate.limit, this.#spanMs(nowMs), 0, takes.slice(), false]
  }

  /** `isExtended` is true if one of the takes has moved the end of a fixed window. */
  deltaOf(nowMs: number, returned: number, takes: number[], isExtended: boolean): Delta {
    const { name, rate, window } = this
    if (window === undefined) return [name, rate.limit, rate.perMs, returned, takes, false]
    return [
      name,
      rate.limit,
      this.#spanMs(nowMs),
      returned,
      takes,
      false,
      isExtended ? this.used : 0,
    ]
  }

  #takesOf(part: 'cost' | 'unpublished' | 'relayed', nowMs: number): number[] {
    const takes: number[] = []
    for (const slot of this.#slots)
      if (slot[part] > 0) takes.push(Math.ceil(slot.endMs - nowMs), slot[part])
    return takes
  }

  /** Returns the length of the window, which exceeds `perMs` if it was extended. */
  #spanMs(nowMs: number): number {
    return Math.max(this.rate.perMs, Math.ceil((this.lastEndMs ?? nowMs) - nowMs))
  }
}

/** A process's request to take from a key, which it has not decided yet. See relay/agreement.ts. */
export interface OpenAsk {
  readonly time: number
  readonly from: string
  readonly tally: Tally
  cost: number
}
