/**
 * Tracks the processes that compete for the remaining quota of a limiter with `exact: false`: this process, and all
 * that have announced that they are refusing a key. Contenders take turns in the order of their ids. All processes read
 * the same topic, so they agree on the list, except briefly after a change.
 */

export class Contenders {
  readonly #ownId: string
  /** When each other process stops being a contender: at most about one window after its last refusal. */
  readonly #untilMs = new Map<string, number>()
  #sorted: string[]
  #sortedUntilMs = Infinity

  constructor(ownId: string) {
    this.#ownId = ownId
    this.#sorted = [ownId]
  }

  onAnnounced(id: string, untilMs: number, nowMs: number): void {
    if (id === this.#ownId || untilMs <= nowMs) return
    const isNew = !this.#untilMs.has(id)
    this.#untilMs.set(id, untilMs)
    if (isNew) this.#sort(nowMs)
  }

  countAt(nowMs: number): number {
    if (nowMs >= this.#sortedUntilMs) this.#sort(nowMs)
    return this.#sorted.length
  }

  /** Returns how many processes have their turn before this one, in a round that begins after the process `id`. */
  placeAfter(id: string, nowMs: number): number {
    const count = this.countAt(nowMs)
    return (this.#sorted.indexOf(this.#ownId) - this.#sorted.indexOf(id) - 1 + count) % count
  }

  #sort(nowMs: number): void {
    for (const [id, untilMs] of this.#untilMs) if (untilMs <= nowMs) this.#untilMs.delete(id)
    this.#sorted = [this.#ownId, ...this.#untilMs.keys()].sort()
    this.#sortedUntilMs = Math.min(...this.#untilMs.values())
  }
}
