/** Keeps the reasons of refused links to other peers, for `status()` and diagnostics. */
import type { LinkRefusal } from '@conclave/net'
import { peerChannel } from '../../platform/diagnostics.ts'
import type { Status } from '../api/peer.ts'

/** Maximum number of reasons that are kept. */
const maxRefusals = 16

export class RefusedLinks {
  /** The last refusal for each peer, code and refusing side. */
  readonly #refusals = new Map<string, LinkRefusal>()

  /** Returns the reasons, except `UNREACHABLE` for peers for which `isOutdated` returns true. */
  status(isOutdated: (peer: number) => boolean): Pick<Status, 'refusals' | 'refusedPeers'> {
    const shown = [...this.#refusals.values()].filter(
      ({ code, peer }) => code !== 'UNREACHABLE' || !isOutdated(peer),
    )
    if (shown.length === 0) return { refusals: [] }
    return {
      refusals: shown.map(({ reason }) => reason),
      refusedPeers: shown.map(({ peer }) => peer),
    }
  }

  note(refusal: LinkRefusal, id: number): void {
    const { code, by, peer, address, reason } = refusal
    // The key has no address, because each attempt comes from another port.
    const key = `${by} ${String(peer)} ${code}`
    if (!this.#refusals.has(key) && this.#refusals.size >= maxRefusals) return
    this.#refusals.set(key, refusal)
    if (peerChannel.hasSubscribers) {
      const type = code === 'UNREACHABLE' ? 'unreachable' : 'refused'
      peerChannel.publish({ type, id, peer, address, reason })
    }
  }

  /** Drops the entries of peers that are no longer members. */
  keepOnly(isKept: (peer: number) => boolean): void {
    for (const [key, { peer }] of this.#refusals) if (!isKept(peer)) this.#refusals.delete(key)
  }

  /** Forgets all reasons, because the peer is ready now. */
  clear(): void {
    this.#refusals.clear()
  }
}
