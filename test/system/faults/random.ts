/** Random numbers from a seed, so that schedules and workloads can be repeated. */

export class Random {
  #state: number

  constructor(seed: number) {
    this.#state = (seed ^ 0x9e3779b9) >>> 0
  }

  /** Returns a number from 0 to below 1 (mulberry32). */
  unit(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0
    let mixed = this.#state
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }

  chance(probability: number): boolean {
    return this.unit() < probability
  }

  /** Returns an integer from `from` to `upTo`, both included. */
  integer(from: number, upTo: number): number {
    return from + Math.floor(this.unit() * (upTo - from + 1))
  }

  pick<T>(list: readonly T[]): T {
    const picked = list[Math.floor(this.unit() * list.length)]
    if (picked === undefined) throw new RangeError('pick: the list is empty')
    return picked
  }

  /** Returns the items in a random order. */
  shuffled<T>(list: readonly T[]): T[] {
    const placed = list.map((item) => ({ item, place: this.unit() }))
    return placed.sort((a, b) => a.place - b.place).map(({ item }) => item)
  }
}
