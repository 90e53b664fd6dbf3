/** The takes and refunds of this process that wait for its next batch, summed for each key. */
import type { Delta } from '../counting/messages.ts'
import type { Tally } from '../counting/tally.ts'

interface Change {
  /** Applies before `taken`. `Infinity` is a reset. */
  returned: number
  taken: number
  /** When the latest take leaves the window. */
  endMs: number
  isExtended: boolean
}

export class Changes {
  #all = new Map<Tally, Change>()

  get size(): number {
    return this.#all.size
  }

  take(tally: Tally, cost: number, endMs: number): void {
    const change = this.#of(tally)
    change.taken += cost
    change.endMs = Math.max(change.endMs, endMs)
    change.isExtended ||= tally.window === 'extended'
    tally.unconfirmedCost += cost
  }

  giveBack(tally: Tally, cost: number): void {
    const change = this.#of(tally)
    const unsent = Math.min(cost, change.taken)
    change.taken -= unsent
    change.returned += cost - unsent
    tally.unconfirmedCost -= unsent
  }

  /** Returns all changes, and forgets them. Their takes count as unconfirmed until the call of `onConfirmed`. */
  drain(nowMs: number): { readonly deltas: Delta[]; readonly onConfirmed: () => void } {
    const all = this.#all
    this.#all = new Map()
    const deltas = Array.from(all, ([tally, { returned, taken, endMs, isExtended }]) => {
      const takes = taken > 0 && endMs > nowMs ? [Math.ceil(endMs - nowMs), taken] : []
      return tally.deltaOf(nowMs, returned, takes, isExtended)
    })
    const onConfirmed = (): void => {
      for (const [tally, { taken }] of all) tally.unconfirmedCost -= taken
      all.clear()
    }
    return { deltas, onConfirmed }
  }

  #of(tally: Tally): Change {
    let change = this.#all.get(tally)
    if (change === undefined) {
      change = { returned: 0, taken: 0, endMs: -Infinity, isExtended: false }
      this.#all.set(tally, change)
    }
    return change
  }
}
