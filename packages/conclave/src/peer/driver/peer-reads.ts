/** Tells the sessions in the peer's thread whether a read is current (C12), and keeps the core's read lease wanted. */
import type { Event, PeerCore } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'

/** The core renews a lease for seconds after each event, so it needs few. */
const wantEveryMs = 1_000

export class PeerReads {
  readonly #peer: { readonly core: PeerCore; readonly clock: Clock }
  readonly #submit: (event: Event) => void
  #wantedMs = -Infinity
  #isStopped = false

  constructor(
    peer: { readonly core: PeerCore; readonly clock: Clock },
    submit: (event: Event) => void,
  ) {
    this.#peer = peer
    this.#submit = submit
  }

  /** See `CurrentReads.isCurrent`. */
  isCurrent(path?: string): boolean {
    if (this.#isStopped) return false
    const { core, clock } = this.#peer
    const nowMs = clock.nowMs()
    this.onRead(nowMs)
    return core.reads.isCurrent(path, nowMs, clock.wallMs())
  }

  /** Notes a linearizable read. */
  onRead(nowMs: number): void {
    if (nowMs < this.#wantedMs + wantEveryMs) return
    this.#wantedMs = nowMs
    this.#submit({ type: 'lease-wanted' })
  }

  /** The next run of this peer may join another leader, which then waits for no lease of this one. */
  stop(): void {
    this.#isStopped = true
  }
}
