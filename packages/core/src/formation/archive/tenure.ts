/**
 * What one leader does with the archive during its epoch. As the head's *owner*, it renews the head, uploads its log, and
 * closes the head when it is the last to leave. Otherwise it stops serving, and claims the head.
 *
 * The leader serves only while the marker in the tree is open. It opens the marker after it has written an open head,
 * and closes the head after the chain has the closed marker.
 *
 * Invariants: B1 no acknowledged write is missing from a closed head; B4 the head never goes back, and fencing tokens
 * rise; B6 an ensemble that has read the head of its successor does not serve.
 */
import { markerPath, type ArchiveMarker } from '../../state/archive-marker.ts'
import type { Head } from '../../step/archive.ts'
import type { Zab } from '../../zab/zab.ts'
import { epochOf } from '../../zxid.ts'
import { sessionMarginMs } from '../support/timing.ts'
import type { Claim, ClaimParts } from './claim.ts'
import {
  appliedData,
  closedMarkerOf,
  firstEpochAfter,
  isForeign,
  isFromOperator,
  joinLineages,
  outdatedGeneration,
  ownerOf,
  type OwnData,
} from './own-data.ts'
import type { ArchiveBlocker } from './reasons.ts'
import { foreignPollMs, headHoldMs, pollMs, renewMs, retryMs } from './timing.ts'
import type { UploadParts, Uploads } from './uploads.ts'

export interface TenureParts extends ClaimParts, UploadParts {
  readonly zab: Zab
  readonly claim: Claim
  readonly uploads: Uploads
  /** Returns the applied marker. */
  readonly marker: () => ArchiveMarker | null
  /** Proposes a new marker. */
  readonly mark: (marker: ArchiveMarker) => void
  /** False if a restore cannot replace the store, even an empty one. */
  readonly mayRestore: boolean
}

/** What a leader does before it leaves: nothing, upload at once, or also close the head. */
export type Ending = 'none' | 'flush' | 'close'

export class Tenure {
  readonly epoch: number
  readonly sinceMs: number
  /** Why the leader does not serve, or cannot upload. */
  blocker: ArchiveBlocker | null = { type: 'reading' }
  /** True once the ending is complete, or there is nothing to do for it. */
  hasEnded = false
  readonly #parts: TenureParts
  /** The archive has all writes up to this zxid, and from before this time. `null` if that is not known. */
  #saved: { readonly last: number; readonly upToMs: number } | null = null
  /** The end of the history that this leader began with. No chain can be beyond it until this leader uploads. */
  #inheritedLast: number
  #ending: Ending = 'none'
  /** The last zxid when the ending began. */
  #flushUpTo = 0
  /** True from reading the head of another owner until this leader has written its own. */
  #isDisplaced = false
  /** The marker that is proposed, and the zxid of the one before. */
  #marking: { readonly marker: ArchiveMarker; readonly after: number } | null = null
  /** An open head proves the ownership only if this leader has sent it at or after this time. */
  #confirmAfterMs: number

  constructor(parts: TenureParts) {
    this.#parts = parts
    this.epoch = parts.state.currentEpoch
    this.sinceMs = this.#confirmAfterMs = parts.state.nowMs
    const inherited = parts.state.history.epochEnds().find(({ last }) => epochOf(last) < this.epoch)
    this.#inheritedLast = inherited?.last ?? Infinity
    parts.access.forget()
    parts.uploads.forget()
  }

  /** True if the leader must not serve, although the applied marker may still be open. */
  get isPausing(): boolean {
    return this.#isDisplaced || (this.#marking !== null && this.#marking.marker.closedAt !== null)
  }

  /** How long ago the archive last had all writes. */
  get ageMs(): number {
    const { state, replica, wallMs } = this.#parts
    const saved = this.#saved
    if (saved === null) return state.nowMs - this.sinceMs
    return saved.last >= replica().lastApplied ? 0 : Math.max(0, wallMs() - saved.upToMs)
  }

  /** `isPaused` is true if the leader does not serve now. */
  step(ending: Ending, isPaused: boolean): void {
    const { state, access, options, replica, marker } = this.#parts
    // Test the archive before closing the marker: a successor could not serve while the archive is away.
    if (ending === 'close' && this.#ending !== 'close') this.#confirmAfterMs = state.nowMs
    if (ending !== this.#ending) {
      this.hasEnded = false
      this.#flushUpTo = ending === 'none' ? 0 : replica().lastApplied
    }
    this.#ending = ending
    if (this.#saved !== null && this.ageMs === 0)
      this.#saved = { ...this.#saved, upToMs: this.#parts.wallMs() }
    if (this.#marking !== null && this.#markerZxid > this.#marking.after) this.#marking = null
    const { reading, failure } = access
    if (reading === undefined) {
      if (failure !== undefined) this.blocker = { type: 'failing', failure }
      // A leader that has never served has nothing to upload.
      this.hasEnded ||= failure !== undefined && isPaused && access.writtenMs < this.sinceMs
      return access.read(this.#isDisplaced, isPaused || ending !== 'none' ? pollMs : retryMs)
    }
    const data = appliedData(state, replica(), marker())
    const { head } = reading
    if (head === null) {
      return reading.hasChains
        ? this.#replaceHead(data)
        : this.#takeOver(this.#parts.claim.newHead(data), data, 0)
    }
    if (isForeign(head, data, options.name)) {
      this.blocker = { type: 'foreign', name: head.name }
      this.hasEnded = true
      return access.read(false, isPaused ? pollMs : foreignPollMs)
    }
    const isOwner = ownerOf(head) === data.ensembleId && head.epoch <= this.epoch
    // A claimant may count on a closed marker: it has not outwaited the hold.
    const yields =
      head.claimant !== 0 &&
      head.claimant !== data.ensembleId &&
      data.marker?.closedAt !== null &&
      isPaused
    if (isOwner && this.#isOlderCopy(head, data)) {
      const marker = { ...closedMarkerOf(data, head), generation: outdatedGeneration }
      if (data.marker?.generation !== outdatedGeneration) this.#mark(marker)
      return this.#claim(head, { ...data, marker })
    }
    if (isOwner && !yields) return this.#own(head, data)
    // `conclave recover` has declared the owner lost.
    const isHeir =
      (isFromOperator(data) || (data.marker === null && !data.isPristine)) &&
      data.lineage.slice(0, -1).includes(ownerOf(head))
    if (isHeir) this.#takeOver(head, data, firstEpochAfter(head))
    else this.#claim(head, data)
  }

  get #markerZxid(): number {
    return this.#parts.replica().tree.get(markerPath)?.mzxid ?? 0
  }

  #mark(marker: ArchiveMarker): void {
    if (this.#marking !== null) return
    this.#marking = { marker, after: this.#markerZxid }
    this.#parts.mark(marker)
  }

  /** Returns true if the chain has writes of this very ensemble that its disks lack. */
  #isOlderCopy({ chain }: Head, { marker }: OwnData): boolean {
    return (
      chain !== null &&
      (chain.end.last > this.#inheritedLast || marker?.generation === outdatedGeneration)
    )
  }

  /** Replaces a head that somebody has deleted. Only a leader that has used it, and serves, knows that no other data is newer. */
  #replaceHead(data: OwnData): void {
    const { access, claim, uploads } = this.#parts
    if (data.isPristine || isClosedMarker(data.marker)) return this.#claim(null, data)
    // Parts of the chain may be deleted too.
    if (this.blocker?.type !== 'head-missing') uploads.forget()
    this.blocker = { type: 'head-missing' }
    this.hasEnded = data.marker === null
    if (data.marker === null) return access.read(false, retryMs)
    // The snapshot comes first, because a head without a chain would let other replicas start empty (B5).
    const head = claim.newHead(data)
    this.#inheritedLast = Infinity
    uploads.step(head, this.#ending !== 'none')
    const chain = uploads.chainFor(head)
    if (chain !== null) this.#takeOver({ ...head, chain, uploader: data.ensembleId }, data, 0)
  }

  /** Stops serving, also under later leaders, and tries to win the head. */
  #claim(head: Head | null, data: OwnData): void {
    const { claim, uploads, options, mayRestore } = this.#parts
    this.#isDisplaced = true
    this.#saved = null
    uploads.forget()
    const isPaused = data.isPristine || (isClosedMarker(data.marker) && !isFromOperator(data))
    if (head !== null && !isPaused) this.#mark(closedMarkerOf(data, head))
    const result = claim.step({
      data,
      ensembleId: data.ensembleId,
      mayRestore: this.#ending === 'none' && (data.isPristine ? mayRestore : options.replacesData),
      mayStartEmpty: true,
    })
    this.hasEnded = 'type' in result && result.type !== 'opening'
    if ('type' in result) this.blocker = result
    else if (head !== null) this.#takeOver(head, data, result.epoch)
  }

  /** Makes this ensemble the owner, in an epoch from `firstEpoch` on. */
  #takeOver(head: Head, data: OwnData, firstEpoch: number): void {
    const { state, zab, access, uploads } = this.#parts
    this.blocker =
      access.failure === undefined
        ? { type: 'opening' }
        : { type: 'failing', failure: access.failure }
    uploads.forget()
    if (this.epoch >= firstEpoch) {
      const lineage = joinLineages(head.lineage, data.lineage)
      return access.write({ ...this.#renewed(head), lineage, isClosed: false })
    }
    state.claimedEpoch = firstEpoch - 1
    zab.endEpoch()
  }

  #own(head: Head, data: OwnData): void {
    const { state, access, uploads, options } = this.#parts
    this.#inheritedLast = Infinity
    const isClosing = this.#ending === 'close' && options.closes
    const isOwnHead = head.epoch === this.epoch && head.claimant === 0
    const isConfirmed = isOwnHead && !head.isClosed && access.writtenMs >= this.#confirmAfterMs
    const { service, generation } = head
    const { marker, ensembleId } = data
    const isOwnMarker = marker?.ensembleId === ensembleId && marker.generation === generation
    const isMarked = isOwnMarker && (marker.closedAt !== null) === isClosing
    if (isConfirmed) this.#isDisplaced = false
    if (isConfirmed && !isMarked) {
      this.#mark({ service, generation, ensembleId, closedAt: isClosing ? data.last : null })
    }
    const chain = uploads.chainFor(head)
    const isClosed =
      isClosing &&
      isMarked &&
      this.#marking === null &&
      (chain?.end.last ?? 0) >= this.#markerZxid &&
      !uploads.isIncomplete(chain) &&
      isOwnHead
    // The first upload follows this leader's first write, after which no earlier leader can change the chain.
    if (isOwnMarker && isOwnHead && !isClosed)
      uploads.step(head, isClosing || (chain?.end.last ?? 0) < this.#flushUpTo)
    const uploader = chain === head.chain ? head.uploader : ensembleId
    const next = { ...this.#renewed(head), chain, uploader, isClosed }
    const isDue = !isClosed && (!isConfirmed || state.nowMs >= access.writtenMs + renewMs)
    const outlastsHold = next.sessionMs > Math.max(head.sessionMs, headHoldMs - sessionMarginMs)
    if (isDue || outlastsHold || chain !== head.chain || isClosed !== head.isClosed) {
      // This write may take effect even if it fails, so only a later one can confirm an open head.
      if (isClosed) this.#confirmAfterMs = state.nowMs + 1
      access.write(next)
    }
    const failure = access.failure ?? uploads.failure
    const usable = uploads.isIncomplete(head.chain) ? null : head.chain
    this.#saved = usable && {
      last: usable.end.last,
      upToMs: Math.max(this.#saved?.upToMs ?? 0, usable.upToMs),
    }
    this.hasEnded = isClosing
      ? head.isClosed && isClosed
      : (usable?.end.last ?? 0) >= this.#flushUpTo
    this.blocker = failure === undefined ? null : { type: 'failing', failure }
  }

  /** Returns the head with this leader's epoch and sessions, and without a claim. */
  #renewed(head: Head): Head {
    const { replica, options } = this.#parts
    let sessionMs = 0
    for (const { timeoutMs } of replica().sessions.sessions())
      sessionMs = Math.max(sessionMs, timeoutMs)
    return { ...head, name: options.name, epoch: this.epoch, claimant: 0, sessionMs }
  }
}

function isClosedMarker(marker: ArchiveMarker | null): boolean {
  return marker !== null && marker.closedAt !== null
}
