/** Remembers which version of the protocol each peer has spoken last, so that apps write only what all members can read. */
import { protocolVersion, type Configuration, type PeerId } from '@conclave/core/internal'

export class MemberVersions {
  /** Only the peers with an older version. An entry outlasts its link, because a restart need not be an upgrade. */
  readonly #older = new Map<PeerId, number>()

  onLinkUp(peer: PeerId, version: number): void {
    if (version < protocolVersion) this.#older.set(peer, version)
    else this.#older.delete(peer)
  }

  /** Returns the lowest version of the members. One that this peer has never met does not count, or its crash would stop writes. */
  commonIn(configuration: Configuration | null): number {
    let common = protocolVersion
    if (this.#older.size === 0 || configuration === null) return common
    for (const { id } of configuration.members)
      common = Math.min(common, this.#older.get(id) ?? common)
    return common
  }
}
