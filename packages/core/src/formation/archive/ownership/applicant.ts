/**
 * What a peer without a leader does with the archive: it watches the head, and claims it before a bootstrap or an
 * automatic recovery. tenure.ts has the leader's side.
 */
import type { EnsembleId } from '../../../ids.ts'
import type { Replica } from '../../../state/replica.ts'
import type { ArchiveOptions, Seed } from '../../../step/archive.ts'
import type { Reason } from '../../../step/reason.ts'
import type { Registration } from '../../../step/registry.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { Claim, Claimant } from './claim.ts'
import type { ClaimWish } from './claim-relay.ts'
import type { HeadAccess } from '../head/head-access.ts'
import type { HeadWatch } from '../head/head-watch.ts'
import { isClosedMarker } from '../head/marker-access.ts'
import { isForeign, loggedData, originOf, replacesCorrupt, type OwnData } from '../head/own-data.ts'
import { reasonOfBlocker, type ArchiveBlocker } from '../support/reasons.ts'

interface ApplicantParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly watch: HeadWatch
  readonly claim: Claim
  readonly claimWish: ClaimWish
  readonly replica: () => Replica
}

/** A bootstrap or an automatic recovery that formation is ready for. */
export interface Intent {
  readonly ensembleId: EnsembleId
  readonly mayStartEmpty: boolean
  readonly isClosing: boolean
}

export class Applicant {
  readonly #parts: ApplicantParts
  #yields: Claimant['yields']
  #logged: OwnData | null = null
  #blocker: ArchiveBlocker | null = null

  constructor(parts: ApplicantParts) {
    this.#parts = parts
  }

  /** True if the peer has read a closed head. */
  get hasSeenClosedHead(): boolean {
    return this.#parts.access.reading?.head?.isClosed === true
  }

  /** True if the peer has read a head that names data. A bootstrap then becomes a restore. */
  get hasSeenChain(): boolean {
    return Boolean(this.#parts.watch.head?.chain)
  }

  /** True if this peer has begun to restore the chain. */
  get isRestoring(): boolean {
    return this.hasSeenChain && this.#parts.watch.holdsClaim
  }

  /** True for a leader with a registry, until a read has shown that the head is not that of another service. */
  get mayBeForeign(): boolean {
    const { watch, options, zab } = this.#parts
    if (!options.isRegistry || zab.role !== 'leader' || watch.head === null) return false
    return watch.head === undefined || isForeign(watch.head, this.#data, options.name)
  }

  /** How long the head has not changed, including the time before a restart. */
  get unchangedMs(): number {
    return this.#parts.watch.record.unchangedMs
  }

  /** True if no quorum is worth waiting for, because the last leader has closed the registry's head. */
  get hasOwnerEnded(): boolean {
    const { options, watch } = this.#parts
    return options.isRegistry && watch.head?.isClosed === true
  }

  /** True if the peer has waited for long, and no end is in sight. */
  get isSparing(): boolean {
    return this.#parts.claim.polling.isSparing
  }

  /** When this peer has last seen that a living owner had written the head. */
  get ownerSeenMs(): number {
    const { hasSeenOwnerAlive, changedMs } = this.#parts.watch
    return hasSeenOwnerAlive ? changedMs : -Infinity
  }

  /** The ensembles that have owned the head. */
  get owners(): readonly EnsembleId[] {
    return this.#parts.access.reading?.head?.lineage ?? []
  }

  /** The members that an inherited head has named, if they cannot name themselves again (U16). */
  get lockedOut(): readonly Registration[] {
    const { reading } = this.#parts.access
    return reading?.head && reading.withheld?.isLockedOut === true ? reading.withheld.members : []
  }

  /** True if this peer's ensemble has never served, and the head no longer has its claim. It has nothing to lose (U6). */
  get hasLostClaim(): boolean {
    const { state, watch } = this.#parts
    const { head } = watch
    if (!head || [0, head.claimant, ...head.lineage].includes(state.ensembleId)) return false
    const data = this.#data
    if (data.isCorrupt || isForeign(head, data, head.name)) return false
    return data.isPristine || (isClosedMarker(data.marker) && originOf(data, head) === undefined)
  }

  /** Begins the hold again, because a leader has answered (U1). */
  restartHold(): void {
    this.#parts.watch.restartHold()
  }

  /** Returns true if the head can replace a corrupt store of this ensemble. */
  replacesCorrupt(ensembleId: EnsembleId): boolean {
    return replacesCorrupt(this.#parts.watch.head ?? null, ensembleId)
  }

  /** Why a bootstrap or a recovery would have to wait for the archive now. */
  get wait(): Reason | null {
    return this.#blocker && reasonOfBlocker(this.#blocker, this.#parts.options.label)
  }

  /** Reads the head now and then, so that this hold runs beside that of formation. `yields` holds until the next call. */
  watch(mayStartEmpty: boolean, yields: Claimant['yields']): void {
    const { claim } = this.#parts
    this.#yields = yields
    const claimant = this.#claimantOf({ ensembleId: 0, mayStartEmpty, isClosing: false })
    this.#blocker = claim.blockerOf(claimant) ?? claim.restoreBlocker
    claim.polling.step(this.#blocker)
  }

  /**
   * Asks whether formation may bootstrap or recover. Returns `null` while it must wait, or if a restore takes its place.
   * Otherwise returns what the new ensemble must begin with.
   */
  clear(intent: Intent): Partial<Seed> | null {
    const { access, options, claimWish } = this.#parts
    const claimant = this.#claimantOf(intent)
    if (!options.isRegistry) return this.#claim(claimant)
    // Only the head shows that the others are gone (U1).
    const relayed = access.failure === undefined ? null : claimWish.ask(claimant)
    return relayed ?? this.#claim({ ...claimant, mayRestore: !intent.isClosing })
  }

  #claim(claimant: Claimant): Seed | null {
    const result = this.#parts.claim.step(claimant)
    this.#blocker = 'type' in result ? result : null
    return 'type' in result ? null : result
  }

  get #data(): OwnData {
    const { state, replica } = this.#parts
    const before = this.#logged
    const isKnown =
      before?.last === state.history.end.last &&
      before.ensembleId === state.ensembleId &&
      before.isCorrupt === (state.damaged !== null)
    this.#logged = isKnown ? before : loggedData(state, replica())
    return this.#logged
  }

  #claimantOf({ ensembleId, mayStartEmpty }: Intent): Claimant {
    const data = this.#data
    return {
      data,
      ensembleId,
      yields: this.#yields,
      mayRestore: true,
      beginsEnsemble: true,
      mayStartEmpty: mayStartEmpty || data.lineage.length > 0,
    }
  }
}
