/**
 * Delivers everything to a session in the order in which it arrived. Some events must be completed first: a
 * server reports only the path of a change, so its data is read. Everything that arrived after such an event
 * waits for it (W4).
 */
import { Fifo, type Zxid } from '@conclave/core/internal'

/** A reserved place in the order, which is filled once. */
export interface Position {
  fill(tell: () => void): void
}

export class InOrder {
  readonly #line = new Fifo<{ tell: (() => void) | undefined; readonly isHeld?: boolean }>()
  readonly #lastZxid: () => Zxid
  /** For each delivery that waits, the last zxid that the session had received when it arrived. */
  readonly #heldZxids = new Fifo<Zxid>()

  constructor(lastZxid: () => Zxid) {
    this.#lastZxid = lastZxid
  }

  /** Returns true if a delivery waits for an event that is not complete, and shows a state before this zxid. */
  holdsStateBefore(zxid: number): boolean {
    return (this.#heldZxids.first ?? Infinity) < zxid
  }

  /** Delivers now, or after all reserved places before it. */
  run(tell: () => void): void {
    if (this.#line.size === 0) tell()
    else {
      this.#heldZxids.push(this.#lastZxid())
      this.#line.push({ tell, isHeld: true })
    }
  }

  /** Reserves a place for a later delivery. */
  hold(): Position {
    const place: { tell: (() => void) | undefined } = { tell: undefined }
    this.#line.push(place)
    return {
      fill: (tell) => {
        place.tell = tell
        this.#tellReady()
      },
    }
  }

  #tellReady(): void {
    for (let tell = this.#line.first?.tell; tell !== undefined; tell = this.#line.first?.tell) {
      if (this.#line.shift()?.isHeld === true) this.#heldZxids.shift()
      tell()
    }
  }
}
