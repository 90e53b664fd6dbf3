/**
 * What one process knows of one key of a limiter with `exact: false`: its own takes, and those that the others have told.
 * All times are of this process's clock. A take is kept as the time at which it leaves the window.
 */
import type { Rate } from './counts.ts'

/** Takes within one of so many parts of the window count as the latest of them. */
const slotCount = 64

interface Slot {
  endMs: number
  cost: number
  /** The part of `cost` that this process has taken, and has not told. */
  untold: number
}

/** What a process tells of a key. `takes` has pairs: the time until a take leaves the window, and its cost. */
export type News = [
  name: string,
  limit: number,
  perMs: number,
  returned: number,
  takes: number[],
  isRefusing: boolean,
]

export class Tally {
  readonly name: string
  rate: Rate
  /** The sums of the slots. */
  used = 0
  untold = 0
  /** What this process has given back after it had told it. `Infinity` after a reset. */
  returned = 0
  /** Set while this process or another one is refusing the key. */
  race: Race | undefined
  /** The last message of this process with the key, and the cost in its messages that had not come back then. */
  #sentIn = 0
  #sentCost = 0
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

  /** Drops the takes that have left the window. */
  expire(nowMs: number): void {
    for (let first = this.#slots[0]; first && first.endMs <= nowMs; first = this.#slots[0]) {
      this.#slots.shift()
      this.used -= first.cost
      this.untold -= first.untold
    }
  }

  add(endMs: number, cost: number, isOwn: boolean, { perMs }: Rate): void {
    const slots = this.#slots
    const untold = isOwn ? cost : 0
    const slotMs = perMs / slotCount
    const index = Math.floor(endMs / slotMs)
    const at = slots.findLastIndex((one) => Math.floor(one.endMs / slotMs) <= index)
    const slot = at < 0 ? undefined : slots[at]
    this.used += cost
    this.untold += untold
    if (slot !== undefined && Math.floor(slot.endMs / slotMs) === index) {
      slot.endMs = Math.max(slot.endMs, endMs)
      slot.cost += cost
      slot.untold += untold
      // An array that has grown reserves 17 elements, and most keys have one.
    } else if (slots.length === 0) this.#slots = [{ endMs, cost, untold }]
    else slots.splice(at + 1, 0, { endMs, cost, untold })
  }

  /** Removes `cost` from the latest takes up to a time. Returns the part of it that was told. */
  remove(cost: number, upToMs = Infinity): number {
    let left = cost
    let told = 0
    for (const slot of this.#slots.toReversed()) {
      if (slot.endMs > upToMs) continue
      const part = Math.min(left, slot.cost)
      const untold = Math.min(part, slot.untold)
      slot.cost -= part
      slot.untold -= untold
      this.used -= part
      this.untold -= untold
      told += part - untold
      left -= part
    }
    this.#slots = this.#slots.filter((slot) => slot.cost > 0)
    return told
  }

  /** The same for what another process has given back at `atMs`: later takes stay. */
  removeUpTo(cost: number, atMs: number, { perMs }: Rate): void {
    this.remove(cost, atMs + perMs + perMs / slotCount)
  }

  /** Returns the time from which at most `allowed` is in the window. */
  freeMs(allowed: number): number {
    let left = this.used
    if (left <= allowed) return -Infinity
    return this.#slots.find(({ cost }) => (left -= cost) <= allowed)?.endMs ?? -Infinity
  }

  /** Returns what this process has taken and the others may not know, if they have its messages up to `heardUpTo`. */
  unheard(heardUpTo: number): number {
    return this.untold + (this.#sentIn > heardUpTo ? this.#sentCost : 0)
  }

  /** Returns what is untold, for the message with this number. From now on it counts as told. */
  tell(nowMs: number, number: number, heardUpTo: number): News {
    const { name, rate, returned } = this
    const takes: number[] = []
    for (const slot of this.#slots) {
      if (slot.untold > 0) takes.push(Math.ceil(slot.endMs - nowMs), slot.untold)
      slot.untold = 0
    }
    this.#sentCost = this.unheard(heardUpTo)
    this.#sentIn = number
    this.untold = 0
    this.returned = 0
    return [
      name,
      rate.limit,
      rate.perMs,
      returned,
      takes,
      nowMs <= (this.race?.ownUntilMs ?? -Infinity),
    ]
  }
}

/** The state of a key that processes may compete for. */
export interface Race {
  /** The end of the race, after the last refusal by any process, and by this one. */
  untilMs: number
  ownUntilMs: number
  /** Turns begin at this time, with the process after `lastTaker`. */
  turnsFromMs: number
  lastTaker: string
}
