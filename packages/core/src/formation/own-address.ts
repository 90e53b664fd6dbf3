/** The address at which the others reach this peer. Unless an option gives it, it can change while the peer runs. */
import { sameAddress, type MemberAddress } from '../ensemble/configuration.ts'
import type { ProbeResult } from '../step/announcement.ts'

export class OwnAddress {
  readonly #given: MemberAddress | undefined
  readonly #boot: number
  /** A listed address at which this peer has found itself, or one that only a connection suggests. */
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

  /** The address that this peer must probe now and then, to notice that it has lost it. */
  get watched(): MemberAddress | undefined {
    return this.#given === undefined ? this.#known?.address : undefined
  }

  /** Keeps an address as long as it leads here: a peer with two must not change between them. */
  onProbed(address: MemberAddress, result: ProbeResult, isListed: boolean): void {
    const known = this.#known
    if ('announcement' in result && result.announcement.boot === this.#boot) {
      const isBetter = known?.is === 'guessed' ? isListed : known?.is !== 'found'
      if (isBetter) this.#known = { address, is: isListed ? 'found' : 'guessed' }
      return
    }
    if (sameAddress(address, known?.address)) this.#known = { address, is: 'failing' }
    if ('failure' in result || result.ownAddress === undefined) return
    // A failure may pass, so only another peer at the address is a reason to guess again.
    const isTaken = sameAddress(address, known?.address)
    if (known === undefined || isTaken) this.#known = { address: result.ownAddress, is: 'guessed' }
  }
}
