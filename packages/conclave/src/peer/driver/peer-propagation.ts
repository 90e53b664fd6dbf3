/** The peer's side of `Propagation`. The core's spread.ts knows what the other peers have received. */
import type { Event, PeerCore, Zxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { Propagation } from '../../session/propagation.ts'

/** The leader gives up a learner sooner, so this limits only the wait for a leader that has fallen silent. */
const maxWaitMs = 1_000

interface Wait {
  readonly upTo: Zxid
  readonly end: () => void
}

export class PeerPropagation implements Propagation {
  readonly #peer: { readonly core: PeerCore; readonly clock: Clock }
  readonly #submit: (event: Event) => void
  /** In the order of their zxids. At most one for each connection, and for each write of the last second. */
  readonly #waits = new Set<Wait>()

  constructor(
    peer: { readonly core: PeerCore; readonly clock: Clock },
    submit: (event: Event) => void,
  ) {
    this.#peer = peer
    this.#submit = submit
  }

  get isSpread(): boolean {
    const { spreadUpTo, replica } = this.#peer.core
    return spreadUpTo !== undefined && spreadUpTo >= replica.lastApplied
  }

  spread(): Promise<void> | undefined {
    if (this.isSpread) return undefined
    const { core, clock } = this.#peer
    if (core.spreadUpTo === undefined) this.#submit({ type: 'spread-requested' })
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        this.#waits.delete(wait)
        resolve()
      }
      const wait = { upTo: core.replica.lastApplied, end }
      const cancel = clock.after(maxWaitMs, end)
      this.#waits.add(wait)
    })
  }

  onStepped(): void {
    if (this.#waits.size === 0) return
    for (const { upTo, end } of this.#waits) {
      if (upTo > (this.#peer.core.spreadUpTo ?? 0)) return
      end()
    }
  }

  /** Ends all waits, so that no timer outlasts the peer. */
  stop(): void {
    for (const { end } of this.#waits) end()
  }
}
