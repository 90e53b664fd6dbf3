/**
 * The in-memory counters (one `Tally` per key) of a rate limiter with `exact: false`, and the queue of keys to publish.
 *
 * Invariant: there are at most `maxKeys` keys. Eviction removes those with the lowest *weight*, the used fraction of
 * their limit.
 *
 * A *take* uses up part of a key's limit. *Publishing* tells the other processes about this process's takes.
 */
import { Buffer } from 'node:buffer'
import type { Rate } from './counts.ts'
import { digestOf, isDigest } from './digests.ts'
import type { Delta } from './messages.ts'
import { Tally, type Origin } from './tally.ts'

/** The fraction of keys that a full limiter evicts at once, to amortize the search. */
const evictedFraction = 1 / 4
const minSweepCount = 1_024

export class Tallies {
  readonly #all = new Map<string, Tally>()
  /** The publish queue. Keys with a single take come last, so that a flood of distinct keys cannot delay a hot key. */
  readonly #due = { first: new Set<Tally>(), later: new Set<Tally>() }
  readonly #maxKeys: number
  /** The number of keys at which the next sweep runs. */
  #sweepCount: number
  #isHashed = false

  constructor(maxKeys: number) {
    this.#maxKeys = maxKeys
    this.#sweepCount = Math.min(minSweepCount, maxKeys)
  }

  get hasDue(): boolean {
    return this.#due.first.size + this.#due.later.size > 0
  }

  /** Returns the key's tally, if any, after dropping its expired takes. */
  find(name: string, nowMs: number): Tally | undefined {
    const tally = this.#all.get(this.#isHashed ? digestOf(name) : name)
    tally?.expire(nowMs)
    return tally
  }

  /** Like `find`, but creates a missing tally. */
  use(given: string, rate: Rate, nowMs: number): Tally {
    // Once any process hashes its keys, all do, so that they count under the same names.
    if (!this.#isHashed && isDigest(given)) this.hashNames()
    const name = this.#isHashed ? digestOf(given) : given
    const known = this.find(name, nowMs)
    if (known !== undefined) return known
    if (this.#all.size >= this.#sweepCount) this.#sweep(nowMs)
    // Copy the name: a substring, such as an address from a header, would keep its whole parent string in memory.
    const tally = new Tally(Buffer.from(name, 'latin1').toString('latin1'), rate)
    this.#all.set(tally.name, tally)
    return tally
  }

  /** Counts the delta that another process has sent at `sentMs`. Returns `undefined` if its window has passed. */
  merge(delta: Delta, sentMs: number, nowMs: number, origin: Origin): Tally | undefined {
    const [name, limit, perMs] = delta
    if (sentMs + perMs <= nowMs) return undefined
    const tally = this.use(name, { limit, perMs }, nowMs)
    tally.merge(delta, sentMs, nowMs, origin)
    return tally
  }

  /** Returns empty counts with the same size and kind of names. */
  blank(): Tallies {
    const blank = new Tallies(this.#maxKeys)
    blank.#isHashed = this.#isHashed
    return blank
  }

  /** Names all keys by their digests from now on. */
  hashNames(): void {
    if (this.#isHashed) return
    this.#isHashed = true
    const all = [...this.#all.values()]
    this.#all.clear()
    for (const tally of all) this.#all.set((tally.name = digestOf(tally.name)), tally)
  }

  /** Returns the keys that have takes in their windows or unpublished refunds, of those that `isWanted` accepts. */
  heaviestFirst(nowMs: number, isWanted?: (tally: Tally) => boolean): Tally[] {
    const all = [...this.#all.values()]
    for (const tally of all) tally.expire(nowMs)
    return all
      .filter((tally) => tally.used + tally.returned > 0 && isWanted?.(tally) !== false)
      .sort((a, b) => weightOf(b) - weightOf(a))
  }

  /** Queues the key for publishing. */
  markDue(tally: Tally): void {
    if (tally.used === 1 && tally.returned === 0) this.#due.later.add(tally)
    else {
      this.#due.later.delete(tally)
      this.#due.first.add(tally)
    }
  }

  /** Queues every key that has unpublished takes. */
  markAllDue(): void {
    for (const tally of this.#all.values()) if (tally.unpublished > 0) this.markDue(tally)
  }

  /** Dequeues the keys to publish, one at a time. */
  *due(): Generator<Tally> {
    for (const tallies of [this.#due.first, this.#due.later]) {
      for (const tally of tallies) {
        tallies.delete(tally)
        yield tally
      }
    }
  }

  /** Drops unused keys, and evicts more if the limiter is full. The next sweep runs when the keys have doubled. */
  #sweep(nowMs: number): void {
    for (const tally of this.#all.values()) {
      tally.expire(nowMs)
      if (weightOf(tally) === 0) this.#forget(tally)
    }
    const excess = this.#all.size - Math.floor(this.#maxKeys * (1 - evictedFraction))
    if (excess > 0 && this.#sweepCount === this.#maxKeys) this.#evictLightest(excess)
    this.#sweepCount = Math.min(Math.max(2 * this.#all.size, minSweepCount), this.#maxKeys)
  }

  /** Evicts the `count` keys with the lowest weight. Among equal weights, the oldest go first. */
  #evictLightest(count: number): void {
    const weights = new Float64Array(this.#all.size)
    let at = 0
    for (const tally of this.#all.values()) weights[at++] = weightOf(tally)
    const heaviest = weights.sort()[count - 1] ?? 0
    let equalCount = count - weights.indexOf(heaviest)
    for (const tally of this.#all.values()) {
      const weight = weightOf(tally)
      if (weight < heaviest || (weight === heaviest && equalCount-- > 0)) this.#forget(tally)
    }
  }

  #forget(tally: Tally): void {
    this.#all.delete(tally.name)
    this.#due.first.delete(tally)
    this.#due.later.delete(tally)
  }
}

/** A sweep must not drop a key as unused while it has unpublished refunds (`returned`) or open asks. */
function weightOf({ used, returned, rate, asks }: Tally): number {
  return asks !== undefined ? Infinity : (used + Math.min(returned, 1)) / rate.limit
}
