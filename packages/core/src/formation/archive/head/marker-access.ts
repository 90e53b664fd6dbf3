/** Reads the marker, the znode that ties the data to the head, and proposes one change of it at a time. */
import { decodeMarker, markerPath, type ArchiveMarker } from '../../../state/archive-marker.ts'
import type { Replica } from '../../../state/replica.ts'

export interface MarkerParts {
  readonly replica: () => Replica
  /** Proposes a new marker. */
  readonly mark: (marker: ArchiveMarker) => void
}

export class MarkerAccess {
  readonly #parts: MarkerParts
  #decoded: { readonly zxid: number; readonly value: ArchiveMarker | null } = {
    zxid: 0,
    value: null,
  }
  /** The marker that is proposed, and the zxid of the one before. */
  #proposal: { readonly marker: ArchiveMarker; readonly after: number } | null = null

  constructor(parts: MarkerParts) {
    this.#parts = parts
  }

  get applied(): ArchiveMarker | null {
    const znode = this.#parts.replica().tree.get(markerPath)
    const zxid = znode?.mzxid ?? 0
    if (zxid !== this.#decoded.zxid) this.#decoded = { zxid, value: decodeMarker(znode?.data) }
    return this.#decoded.value
  }

  /** The zxid of the applied marker, or 0. */
  get zxid(): number {
    return this.#parts.replica().tree.get(markerPath)?.mzxid ?? 0
  }

  /** The marker that is in flight. */
  get proposed(): ArchiveMarker | null {
    if (this.#proposal !== null && this.zxid > this.#proposal.after) this.#proposal = null
    return this.#proposal?.marker ?? null
  }

  /** True if a leader without the option has ignored a closed marker. */
  get hasLaterSession(): boolean {
    const { zxid } = this
    for (const { hostedSince } of this.#parts.replica().sessions.sessions()) {
      if (hostedSince > zxid) return true
    }
    return false
  }

  /** Does nothing while another marker is in flight. */
  propose(marker: ArchiveMarker): void {
    if (this.proposed !== null) return
    this.#proposal = { marker, after: this.zxid }
    const { graceMs, moves } = this.applied ?? {}
    this.#parts.mark({ graceMs, moves, ...marker })
  }

  /** Forgets the proposal of an earlier epoch. */
  forget(): void {
    this.#proposal = null
  }
}

export function isClosedMarker(marker: ArchiveMarker | null): boolean {
  return marker !== null && marker.closedAt !== null
}
