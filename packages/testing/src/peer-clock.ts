/**
 * The clock of a test peer, from one start until it stops. While the peer is paused, time continues, but callbacks
 * wait, as if the event loop were blocked. After a crash there are no more callbacks.
 */
import type { Random } from '@conclave/sim'
import type { Clock } from '@conclave/runtime'
import type { VirtualTime } from './virtual-time.ts'

/** The duration of one turn of a peer's event loop. */
const turnUs = { from: 10, upTo: 100 }

export class PeerClock implements Clock {
  readonly #time: VirtualTime
  readonly #random: Random
  /** The callbacks that wait while the peer is paused; otherwise `undefined`. */
  #held: (() => void)[] | undefined
  #isStopped = false

  constructor(time: VirtualTime, random: Random) {
    this.#time = time
    this.#random = random
  }

  nowMs(): number {
    return this.#time.peerMs
  }

  wallMs(): number {
    return this.#time.wallMs - this.skippedMs
  }

  /** The total of all jumps in virtual time. The peer's clocks do not include them. */
  get skippedMs(): number {
    return this.#time.skippedMs
  }

  after(ms: number, callback: () => void): () => void {
    let isCancelled = false
    this.#time.after(ms, () => {
      this.#call(() => {
        if (!isCancelled) callback()
      })
    })
    return () => {
      isCancelled = true
    }
  }

  soon(callback: () => void): void {
    const us = this.#random.integer(turnUs.from, turnUs.upTo)
    this.#time.after(us / 1_000, () => this.#call(callback))
  }

  get isPaused(): boolean {
    return this.#held !== undefined
  }

  pause(): void {
    this.#held ??= []
  }

  /** Ends the pause. The waiting callbacks run at once, in order. */
  resume(): void {
    const held = this.#held ?? []
    this.#held = undefined
    for (const callback of held) this.#time.after(0, () => this.#call(callback))
  }

  /** Drops all callbacks, also later ones. */
  stop(): void {
    this.#isStopped = true
    this.#held = undefined
  }

  #call(callback: () => void): void {
    if (this.#isStopped) return
    if (this.#held === undefined) callback()
    else this.#held.push(callback)
  }
}
