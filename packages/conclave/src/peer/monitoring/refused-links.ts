/**
 * Keeps the reasons of refused links, for `status()` and diagnostics. A *stranger* is any process other than a member without a
 * link, such as a script with a wrong secret. Its refusal explains no trouble of this peer, and expires.
 */
import type { LinkRefusal } from '@conclave/net'
import { peerChannel } from '../../platform/diagnostics.ts'
import type { Status } from '../api/peer.ts'

/** Maximum number of reasons that are kept. */
const maxRefusals = 16
/** Outlasts the minute after which the transport reports a stranger again that keeps trying. */
const strangerMs = 90_000

type Refusals = Pick<Status, 'refusals' | 'refusedPeers'>

export class RefusedLinks {
  /** The last refusal for each peer, code and refusing side. Strangers have the id 0. */
  readonly #refusals = new Map<string, LinkRefusal & { readonly untilMs: number }>()

  /** Returns the reasons, except `UNREACHABLE` for peers for which `isOutdated` returns true. */
  status(nowMs: number, isOutdated: (peer: number) => boolean): Refusals {
    const shown = [...this.#refusals.values()].filter(
      ({ code, peer, untilMs }) => nowMs < untilMs && (code !== 'UNREACHABLE' || !isOutdated(peer)),
    )
    if (shown.length === 0) return { refusals: [] }
    return {
      refusals: shown.map(({ peer, reason }) =>
        peer === 0 ? `an unknown process could not connect: ${reason}` : reason,
      ),
      refusedPeers: shown.map(({ peer }) => peer),
    }
  }

  /** `id` is that of this peer. `isMissing` returns true for a member without a link. */
  note(
    refusal: LinkRefusal,
    { id, nowMs }: { readonly id: number; readonly nowMs: number },
    isMissing: (peer: number) => boolean,
  ): void {
    const { code, by, address, reason } = refusal
    const peer = code === 'UNREACHABLE' || isMissing(refusal.peer) ? refusal.peer : 0
    for (const [key, { untilMs }] of this.#refusals)
      if (nowMs >= untilMs) this.#refusals.delete(key)
    // The key has no address, because each attempt comes from another port.
    const key = `${by} ${String(peer)} ${code}`
    if (!this.#refusals.has(key) && this.#refusals.size >= maxRefusals) return
    const untilMs = peer === 0 ? nowMs + strangerMs : Infinity
    this.#refusals.set(key, { ...refusal, peer, untilMs })
    if (peerChannel.hasSubscribers) {
      const type = code === 'UNREACHABLE' ? 'unreachable' : 'refused'
      peerChannel.publish({ type, id, peer: refusal.peer, address, reason })
    }
  }

  /** Drops the entries of peers that are no longer members. */
  keepMembers(isMember: (peer: number) => boolean): void {
    for (const [key, { peer }] of this.#refusals)
      if (peer !== 0 && !isMember(peer)) this.#refusals.delete(key)
  }

  /** Forgets all reasons, because the peer is ready now. */
  clear(): void {
    this.#refusals.clear()
  }
}

/** Returns the refusals that can explain why the peer does not serve. */
export function refusalsOfMembers({ refusals, refusedPeers }: Refusals): readonly string[] {
  return refusals.filter((_, index) => refusedPeers?.[index] !== 0)
}
