/**
 * The claims that wait for a job of their own group in this worker. A full group would otherwise wait for a commit between two jobs.
 *
 * Invariant: the worker runs no more jobs of a group than its *allowance*: the group's limit, less all that others had claimed when
 * this worker last claimed. Others count every claim of this worker as running, so the limit holds for all together.
 */
import { TransientMap, TransientSet } from '@conclave/core/internal'

/** A claim, as far as its group's limit is concerned. */
export interface Limited {
  /** Names its worker session and its group; `undefined` without a group. */
  readonly share: string | undefined
  readonly allowance: number
}

interface Share<Claim> {
  allowance: number
  /** The number of its claims that run, or only wait for a slot. */
  activeCount: number
  readonly waiting: Claim[]
}

export class Standby<Claim extends Limited> {
  /** The oldest first. */
  readonly waiting = new TransientSet<Claim>()
  readonly #shares = new TransientMap<string, Share<Claim>>()
  readonly #onActive: (claim: Claim, hasWaited: boolean) => void

  /** `onActive` gets each claim once it may start. */
  constructor(onActive: (claim: Claim, hasWaited: boolean) => void) {
    this.#onActive = onActive
  }

  /** Returns the number of claims of a share that have not ended. */
  countOf(share: string): number {
    const { activeCount = 0, waiting = [] } = this.#shares.get(share) ?? {}
    return activeCount + waiting.length
  }

  add(claim: Claim): void {
    if (claim.share === undefined) return this.#onActive(claim, false)
    const share = this.#shares.get(claim.share) ?? { allowance: 0, activeCount: 0, waiting: [] }
    this.#shares.set(claim.share, share)
    share.allowance = claim.allowance
    share.waiting.push(claim)
    this.waiting.add(claim)
    this.#admit(share, claim)
  }

  end(claim: Claim): void {
    const share = claim.share === undefined ? undefined : this.#shares.get(claim.share)
    if (share === undefined) return
    if (this.waiting.delete(claim)) share.waiting.splice(share.waiting.indexOf(claim), 1)
    else share.activeCount -= 1
    this.#admit(share)
    if (share.activeCount + share.waiting.length === 0) this.#shares.delete(claim.share as string)
  }

  #admit(share: Share<Claim>, added?: Claim): void {
    while (share.activeCount < share.allowance && share.waiting.length > 0) {
      const claim = share.waiting.shift() as Claim
      this.waiting.delete(claim)
      share.activeCount += 1
      this.#onActive(claim, claim !== added)
    }
  }
}
