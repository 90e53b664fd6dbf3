/**
 * Tracks the address at which other peers reach this peer. Unless configured, it is learned from probes, and can
 * change.
 *
 * A probe is a short connection to a peer's address. If the answer carries this peer's own random boot id, the peer has
 * reached itself. Until then, it guesses its address from a connection to another peer.
 */
import { sameAddress, type MemberAddress } from '../ensemble/configuration.ts'
import type { ProbeResult } from '../step/announcement.ts'

export class OwnAddress {
  readonly #given: MemberAddress | undefined
  readonly #boot: number
  /**
   * `found`: a probe of this listed address reached this peer. `guessed`: the address is unlisted, or inferred from a
   * connection. `failing`: a probe of the address no longer reached this peer.
   */
  #known:
    | { readonly address: MemberAddress; readonly is: 'found' | 'guessed' | 'failing' }
    | undefined

  constructor(given: MemberAddress | undefined, boot: number) {
    this.#given = given
    this.#boot = boot
  }

  get value(): MemberAddress | undefined {
    return this.#given ?? this.#known?.address
  }

  /** The learned address, which must be probed periodically to notice when it stops reaching this peer. */
  get watched(): MemberAddress | undefined {
    return this.#given === undefined ? this.#known?.address : undefined
  }

  /** Updates the address from a probe. A working address is kept, so that a peer with two addresses does not flap. */
  onProbed(address: MemberAddress, result: ProbeResult, isListed: boolean): void {
    const known = this.#known
    if ('announcement' in result && result.announcement.boot === this.#boot) {
      const isBetter = known?.is === 'guessed' ? isListed : known?.is !== 'found'
      if (isBetter) this.#known = { address, is: isListed ? 'found' : 'guessed' }
      return
    }
    if (sameAddress(address, known?.address)) this.#known = { address, is: 'failing' }
    if ('failure' in result || result.ownAddress === undefined) return
    // A failure may be transient, so guess again only if another peer answers at the address.
    const isTaken = sameAddress(address, known?.address)
    if (known === undefined || isTaken) this.#known = { address: result.ownAddress, is: 'guessed' }
  }
}
