/**
 * Claims the head for a survivor that has neither a quorum nor the archive, such as one whose password has expired. An empty replica
 * would otherwise wait for ever, or restore older data. The survivor announces the claim that it wants, and that replica writes it.
 * The recovered ensemble serves once relief.ts has made that replica its leader.
 *
 * Invariant U20: the two share the survivor's hold. The relay has seen the head unchanged for that long, and the survivor has echoed
 * no ping for that long.
 */
import type { EnsembleId } from '../../../ids.ts'
import type { Announcement, RelayedClaim, WantedClaim } from '../../../step/announcement.ts'
import type { ArchiveOptions, Head, Seed } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import { freshRequestMs } from '../../support/timing.ts'
import type { Claim, Claimant } from './claim.ts'
import type { HeadAccess } from '../head/head-access.ts'
import type { HeadWatch } from '../head/head-watch.ts'
import { firstEpochAfter, isFromOperator, ownerOf, type OwnData } from '../head/own-data.ts'
import { claimAfterMs, sessionGraceMs, usualSessionMs } from '../support/timing.ts'

interface RelayParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly watch: HeadWatch
  readonly claim: Claim
}

/** The survivor's side. */
export class ClaimWish {
  readonly #parts: RelayParts
  #quietSinceMs = Infinity
  #wish: { readonly claim: WantedClaim; askedMs: number; epoch?: number } | null = null

  constructor(parts: RelayParts) {
    this.#parts = parts
  }

  get wanted(): WantedClaim | undefined {
    return this.#wish?.claim
  }

  step(): void {
    const { state, zab } = this.#parts
    const isQuiet = zab.role === 'looking'
    this.#quietSinceMs = isQuiet ? Math.min(this.#quietSinceMs, state.nowMs) : Infinity
    if (!isQuiet || state.nowMs - (this.#wish?.askedMs ?? 0) > freshRequestMs) this.#wish = null
  }

  onHeard({ ownership }: Announcement): void {
    const { ensembleId, epoch } = ownership?.relayedClaim ?? {}
    if (this.#wish !== null && epoch !== undefined && ensembleId === this.#wish.claim.ensembleId)
      this.#wish.epoch = epoch
  }

  /** Call this as long as a recovery waits only for the claim. Returns the seed once the head has it. */
  ask({ data, ensembleId }: Claimant): Seed | null {
    const { state, options } = this.#parts
    const { marker, sessionMs = 0 } = data
    if (marker === null || marker.origin !== undefined || marker.closedAt !== null) return null
    if (data.isCorrupt === true || isFromOperator(data)) return null
    if (state.nowMs - this.#quietSinceMs < claimAfterMs + Math.max(usualSessionMs, sessionMs))
      return null
    const { service, generation } = marker
    const wish = (this.#wish ??= {
      claim: { ensembleId, origin: options.origin, service, generation, sessionMs },
      askedMs: 0,
    })
    wish.askedMs = state.nowMs
    if (wish.epoch === undefined) return null
    // An id begins at most one ensemble.
    this.#wish = null
    const closed = { service, generation, ensembleId: wish.claim.ensembleId, closedAt: data.last }
    // This peer has not seen the head, which may have a grace.
    const seeded = { ...closed, graceMs: sessionGraceMs }
    return { ensembleId: closed.ensembleId, epoch: wish.epoch, marker: seeded }
  }
}

export class ClaimRelay {
  readonly #parts: RelayParts
  #request: {
    readonly wanted: WantedClaim
    readonly survivor: Announcement
    readonly atMs: number
  } | null = null

  constructor(parts: RelayParts) {
    this.#parts = parts
  }

  get relayed(): RelayedClaim | undefined {
    const head = this.#parts.access.reading?.head
    if (!head || head.claimant !== this.#request?.wanted.ensembleId) return undefined
    return { ensembleId: head.claimant, epoch: firstEpochAfter(head) }
  }

  onHeard(survivor: Announcement): void {
    const wanted = survivor.ownership?.wantedClaim
    if (wanted !== undefined) this.#request = { wanted, survivor, atMs: this.#parts.state.nowMs }
  }

  /** A peer without a leader watches the head anyway, so this makes no read. */
  step(): void {
    if (this.#request === null) return
    const { state, zab, options, access, watch, claim } = this.#parts
    const { wanted, survivor, atMs } = this.#request
    if (zab.role !== 'looking' || state.nowMs - atMs > freshRequestMs) {
      this.#request = null
      return
    }
    const { reading } = access
    if (!reading?.head || reading.head.claimant === wanted.ensembleId) return
    const { head, withheld } = reading
    if (wanted.origin !== options.origin || !isHeadOf(head, survivor.ensembleId, wanted)) return
    if (withheld?.cause === 'refused') return
    const data = dataOf(survivor, wanted)
    const terms = { mayRestore: false, mayStartEmpty: false, beginsEnsemble: true }
    if (claim.blockerOf({ data, ensembleId: 0, ...terms }) !== null) return
    // The survivor can add no entry, so only the head leads to it after its recovery.
    const profile = head.profile && {
      ...head.profile,
      ...(withheld && { members: withheld.members }),
    }
    // As this peer's own claim, it would let this peer restore while the survivor reopens.
    const onAnswer = (): void => watch.discardHold()
    access.write({ ...head, profile, claimant: wanted.ensembleId }, { onAnswer })
  }
}

function isHeadOf(head: Head, owner: EnsembleId, { service, generation }: WantedClaim): boolean {
  return ownerOf(head) === owner && head.service === service && head.generation === generation
}

function dataOf({ ensembleId, last }: Announcement, wanted: WantedClaim): OwnData {
  const { service, generation, sessionMs } = wanted
  const marker = { service, generation, ensembleId, closedAt: null }
  return { ensembleId, lineage: [ensembleId], marker, isPristine: false, last, sessionMs }
}
