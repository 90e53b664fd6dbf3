/**
 * Holds back the report of a wrong secret for a moment. During a rotation a dialler tries its secrets in turn, and a
 * refusal that its next attempt makes up for is no fault. The connection itself is refused at once.
 */
import type { PeerId } from '@conclave/core/internal'
import type { CancelTimer, Clock } from '@conclave/runtime'
import type { RefusalFacts } from '../refusal.ts'

/** Longer than a dialler waits between two attempts. */
const holdMs = 2_000
/** Further refusals are reported at once. */
const maxHeld = 256

export class SecretTrials {
  readonly #clock: Clock
  readonly #held = new Map<string, CancelTimer>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `report`, unless the other side proves a secret soon. Keeps only the first of several refusals. */
  onRefused({ by, peer }: RefusalFacts, address: string, report: () => void): void {
    const key = keyOf(by, peer, address)
    if (this.#held.has(key)) return
    if (this.#held.size >= maxHeld) return report()
    const release = (): void => {
      this.#held.delete(key)
      report()
    }
    this.#held.set(key, this.#clock.after(holdMs, release))
  }

  onProved(peer: PeerId, address: string): void {
    for (const key of [keyOf('us', peer, address), keyOf('them', peer, address)]) {
      this.#held.get(key)?.()
      this.#held.delete(key)
    }
  }

  close(): void {
    for (const cancel of this.#held.values()) cancel()
    this.#held.clear()
  }
}

/** A probe or a client has no server id, and each of its attempts comes from another port. */
function keyOf(by: RefusalFacts['by'], peer: PeerId, address: string): string {
  return `${by} ${peer === 0 ? address.replace(/:\d+$/, '') : String(peer)}`
}
