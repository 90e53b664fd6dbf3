/**
 * Tracks the address at which other peers reach this peer. Unless configured, it is learned from probes, and can
 * change.
 *
 * A probe is a short connection to a peer's address. If the answer carries this peer's own random boot id, the peer has
 * reached itself. Until then, it guesses its address from a connection to another peer.
 */
import { sameAddress, type MemberAddress } from '../../ensemble/configuration.ts'
import type { ProbeResult } from '../../step/announcement.ts'

export class OwnAddress {
  readonly #configured: MemberAddress | undefined
  readonly #boot: number
  /**
   * `confirmed`: discovery lists the address, and a probe of it reached this peer. `guessed`: the address is unlisted,
   * or inferred from a connection. `failing`: a probe of the address no longer reached this peer.
   */
  #known:
    | { readonly address: MemberAddress; readonly is: 'confirmed' | 'guessed' | 'failing' }
    | undefined

  constructor(configured: MemberAddress | undefined, boot: number) {
    this.#configured = configured
    this.#boot = boot
  }

  get value(): MemberAddress | undefined {
    return this.#configured ?? this.#known?.address
  }

  /** The learned address, which must be probed periodically to notice when it stops reaching this peer. */
  get watched(): MemberAddress | undefined {
    return this.#configured === undefined ? this.#known?.address : undefined
  }

  /** Updates the address from a probe. A working address is kept, so that a peer with two addresses does not flap. */
  onProbed(address: MemberAddress, result: ProbeResult, isListed: boolean): void {
    const known = this.#known
    if ('announcement' in result && result.announcement.boot === this.#boot) {
      const isBetter = known?.is === 'guessed' ? isListed : known?.is !== 'confirmed'
      if (isBetter) this.#known = { address, is: isListed ? 'confirmed' : 'guessed' }
      return
    }
    if (sameAddress(address, known?.address)) this.#known = { address, is: 'failing' }
    if ('failure' in result || result.ownAddress === undefined) return
    // A failure may be transient, so guess again only if another peer answers at the address.
    const isTaken = sameAddress(address, known?.address)
    if (known === undefined || isTaken) this.#known = { address: result.ownAddress, is: 'guessed' }
  }
}
