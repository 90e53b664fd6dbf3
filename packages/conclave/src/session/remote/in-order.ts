/**
 * Delivers a remote session's replies and watch events in the order of their arrival. A server's watch event has only a
 * path, so the znode must be read before the event is delivered. The event reserves its position in the queue, and
 * later arrivals wait behind it (W4).
 */
import { Fifo, type Zxid } from '@conclave/core/internal'

/** A reserved position in the queue. `fill` supplies its delivery, once. */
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

  /** Returns true if a queued delivery shows a state older than this zxid. */
  holdsStateBefore(zxid: number): boolean {
    return (this.#heldZxids.first ?? Infinity) < zxid
  }

  /** Delivers now, or after all earlier reserved positions have been filled. */
  run(tell: () => void): void {
    if (this.#line.size === 0) tell()
    else {
      this.#heldZxids.push(this.#lastZxid())
      this.#line.push({ tell, isHeld: true })
    }
  }

  /** Reserves a position for a later delivery. */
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
