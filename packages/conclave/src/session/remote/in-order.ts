/**
 * Delivers a remote session's replies and watch events in the order of their arrival. A server's watch event has only a
 * path, so the znode must be read before the event is delivered. The event reserves its position in the queue, and
 * later arrivals wait behind it. So no reply shows a change before its event (W4).
 */
import { Fifo, type Zxid } from '@conclave/core/internal'

/** A reserved position in the queue. `fill` supplies its delivery, once. */
export interface Position {
  fill(deliver: () => void): void
}

export class InOrder {
  readonly #queue = new Fifo<{ deliver: (() => void) | undefined; readonly hasZxid?: boolean }>()
  readonly #lastZxid: () => Zxid
  /** For each delivery that `run()` has queued, the session's last zxid at that time. */
  readonly #queuedZxids = new Fifo<Zxid>()

  constructor(lastZxid: () => Zxid) {
    this.#lastZxid = lastZxid
  }

  /** Returns true if a queued delivery shows a state older than this zxid. */
  holdsStateBefore(zxid: number): boolean {
    return (this.#queuedZxids.first ?? Infinity) < zxid
  }

  /** Delivers now, or after all earlier reserved positions have been filled. */
  run(deliver: () => void): void {
    if (this.#queue.size === 0) deliver()
    else {
      this.#queuedZxids.push(this.#lastZxid())
      this.#queue.push({ deliver, hasZxid: true })
    }
  }

  /** Reserves a position for a later delivery. */
  hold(): Position {
    const slot: { deliver: (() => void) | undefined } = { deliver: undefined }
    this.#queue.push(slot)
    return {
      fill: (deliver) => {
        slot.deliver = deliver
        this.#deliverReady()
      },
    }
  }

  #deliverReady(): void {
    for (
      let deliver = this.#queue.first?.deliver;
      deliver !== undefined;
      deliver = this.#queue.first?.deliver
    ) {
      if (this.#queue.shift()?.hasZxid === true) this.#queuedZxids.shift()
      deliver()
    }
  }
}
