/**
 * What one leader does with the archive during its epoch. As the head's *owner*, it renews the head, uploads its log, and
 * closes the head when it is the last to leave. Otherwise it stops serving, and claims the head. tenure-states.ts
 * chooses the state, and this file acts in it. renewed-head.ts composes the head, and saving/appends.ts stores the commits.
 *
 * The leader serves only while the marker in the tree is open. It opens the marker after it has written an open head,
 * and closes the head after the chain has the closed marker.
 *
 * If commits wait for the archive, the tenure begins before the leader is established, which needs its history saved (B15).
 *
 * Invariants: B1 no acknowledged write is missing from a closed head; B4 the head never goes back, and fencing tokens
 * rise; B6 an ensemble that has read the head of its successor does not serve; U14 an epoch has one writer of the head;
 * B12 a write is saved only by an acknowledged request of the owner, at its own version of the head; U16 an owner that a database has forgotten takes the head back.
 */
import type { Chain, Head } from '../../../step/archive.ts'
import type { UnsavedPages } from '../../../zab/unsaved-pages.ts'
import { epochOf, type Zxid } from '../../../zxid.ts'
import { sessionMarginMs } from '../../support/timing.ts'
import type { Claim } from './claim.ts'
import type { HeadGap } from '../head/head-gap.ts'
import { assertSaved } from '../support/invariants.ts'
import { isClosedMarker, type MarkerAccess } from '../head/marker-access.ts'
import { emptyStartWarning, replacedChainWarning } from '../support/notices.ts'
import { completesCopy, isLeftBehind, moveBlockerOf } from '../head/move.ts'
import { Overwrite } from './overwrite.ts'
import {
  appliedData,
  closedMarkerOf,
  discardsWrites,
  firstEpochAfter,
  hasForgotten,
  hasOwnMarker,
  isForeign,
  isFromOperator,
  isHeir,
  joinLineages,
  loggedData,
  outdatedGeneration,
  ownerOf,
  profileOf,
  savedUpToIn,
  type OwnData,
} from '../head/own-data.ts'
import type { ArchiveBlocker } from '../support/reasons.ts'
import { renewedHead, type RenewalParts } from './renewed-head.ts'
import { Appends } from '../saving/appends.ts'
import { SaveRequests } from '../saving/save-requests.ts'
import { planTransition, type TenureFacts, type TenureState } from './tenure-states.ts'
import { foreignPollMs, headHoldMs, paceOf, pollMs, renewMs, retryMs } from '../support/timing.ts'
import type { Uploads } from '../saving/uploads.ts'

export interface TenureParts extends RenewalParts {
  readonly gap: HeadGap
  readonly claim: Claim
  readonly uploads: Uploads
  readonly marker: MarkerAccess
  /** False if a restore cannot replace the store, even an empty one. */
  readonly mayRestore: boolean
}

/** What a leader does before it leaves: nothing, upload at once, or also close the head. */
export type Ending = 'none' | 'flush' | 'close'

type OwnerState = Extract<TenureState, 'opening' | 'owning' | 'closing' | 'closed'>

const ownerStates: readonly TenureState[] = ['opening', 'owning', 'closing', 'closed']

export class Tenure {
  readonly epoch: number
  readonly sinceMs: number
  readonly requests: SaveRequests
  /** Why the leader does not serve, or cannot upload. */
  blocker: ArchiveBlocker | null = { type: 'reading' }
  /** True once the ending is complete, or there is nothing to do for it. */
  hasEnded = false
  readonly #parts: TenureParts
  readonly #overwrite: Overwrite
  /** Only if commits wait for the archive. */
  readonly #unsaved: UnsavedPages | null
  readonly #appends: Appends | null
  /** The data of a leader that is not established, with the pages that it has not applied. */
  #logged: OwnData | undefined
  /** The last write that an acknowledged head of this ensemble has named. */
  #namedUpTo = 0 as Zxid
  /** The head under which the last step has allowed uploads. */
  #uploadsUnder: string | undefined
  #isDisplaced = false
  /** The archive has all writes up to this zxid, and from before this time. `null` if that is not known. */
  #saved: { readonly last: number; readonly upToMs: number } | null = null
  /** The end of the history that this leader began with. No chain can be beyond it until this leader uploads. */
  #inheritedLast: number
  /** The ending, and the last zxid when it began. */
  #ending: { readonly type: Ending; readonly upTo: number } = { type: 'none', upTo: 0 }
  /** An open head proves the ownership only if this leader has sent it at or after this time. */
  #confirmAfterMs: number
  /** True while a write of the head waits for an append in flight. */
  #isRenewalDue = false
  #hasWarnedOfLoss = false

  constructor(parts: TenureParts) {
    this.#parts = parts
    this.requests = new SaveRequests(parts)
    this.#overwrite = new Overwrite(parts)
    this.#unsaved = parts.zab.unsaved
    this.#appends = this.#unsaved && new Appends(parts, this.#unsaved)
    this.epoch = parts.state.currentEpoch
    this.sinceMs = this.#confirmAfterMs = parts.state.nowMs
    const inherited = parts.state.history.epochEnds().find(({ last }) => epochOf(last) < this.epoch)
    this.#inheritedLast = inherited?.last ?? Infinity
    parts.access.forget()
    parts.uploads.forget()
    parts.marker.forget()
  }

  /** What the head has last proved. A new leader presumes that it is the owner, so that it needs no archive. */
  get isDisplaced(): boolean {
    return this.#isDisplaced
  }

  /** How long ago the archive last had all writes. */
  get ageMs(): number {
    const { state, replica, wallMs } = this.#parts
    const saved = this.#saved
    if (saved === null) return state.nowMs - this.sinceMs
    return saved.last >= replica().lastApplied ? 0 : Math.max(0, wallMs() - saved.upToMs)
  }

  /** The last write that every successor would have. */
  get savedUpTo(): Zxid {
    return this.#unsaved?.savedUpTo ?? this.#namedUpTo
  }

  /** `isPaused` is true if the leader does not serve now. */
  step(ending: Ending, isPaused: boolean): void {
    const { state, zab, replica, marker, wallMs } = this.#parts
    if (ending !== this.#ending.type) this.#beginEnding(ending)
    if (this.#saved !== null && this.ageMs === 0) this.#saved = { ...this.#saved, upToMs: wallMs() }
    const isEstablished = zab.status.phase === 'broadcast'
    const data = isEstablished
      ? appliedData(state, replica(), marker.applied)
      : (this.#logged ??= loggedData(state, replica()))
    const { to, isDisplaced } = planTransition(this.#factsOf(data, isPaused))
    this.#uploadsUnder = undefined
    if (this.#mustAbandon(to, data, isEstablished)) this.#unsaved?.abandon()
    if (!isEstablished && this.#unsaved?.isEmpty === true) return
    this.#isDisplaced = isDisplaced ?? this.#isDisplaced
    this.#overwrite.onTransition(to)
    this.#act(isEstablished || to === 'reading' ? to : 'opening', data, isPaused)
    if (this.#unsaved !== null) this.#unsaved.isStalled = this.blocker?.type === 'failing'
  }

  /** Appends the pages that a quorum has. Call this at the end of every step. */
  append(): void {
    if (this.#appends?.isDue !== true) return
    const { reading } = this.#parts.access
    if (reading?.head && reading.version === this.#uploadsUnder) this.#upload(reading.head)
  }

  /** Returns true if that changes nothing else. */
  onAppended({ end, upToMs }: Chain): boolean {
    const { state, access, options } = this.#parts
    this.#unsaved?.onSaved(end.last)
    this.#saved = { last: end.last, upToMs }
    const isRenewed = state.nowMs < access.writtenMs + paceOf(options).renewMs
    return isRenewed && this.blocker === null && this.requests.isEmpty && !this.#isRenewalDue
  }

  /** Returns true if pages that cannot be saved keep the leader from what might save them: a new marker, or other members. */
  #mustAbandon(to: TenureState, data: OwnData, isEstablished: boolean): boolean {
    const { state, access, options, lease } = this.#parts
    if (this.#unsaved?.isEmpty !== false) return false
    const head = access.reading?.head
    if (head && ownerStates.includes(to) && !hasOwnMarker(head, data)) return true
    const isFailing = this.blocker?.type === 'failing' && lease?.leftMs === 0
    if (isEstablished) {
      const isBlocking = isFailing && state.machine.isReconfiguring
      return isBlocking || ['claiming', 'outdated', 'staying-out', 'moved'].includes(to)
    }
    if (data.marker?.ensembleId !== data.ensembleId || isClosedMarker(data.marker)) return true
    if (isFailing && state.nowMs >= this.sinceMs + paceOf(options).leaseMs) return true
    return to !== 'reading' && !(ownerStates.includes(to) && head?.chain)
  }

  #beginEnding(type: Ending): void {
    const { state, replica, uploads } = this.#parts
    // The chain may soon be the only copy of the data.
    if (type === 'close') uploads.requestCheck()
    // Test the archive before closing the marker: a successor could not serve while the archive is away.
    if (type === 'close') this.#confirmAfterMs = state.nowMs
    this.#ending = { type, upTo: type === 'none' ? 0 : replica().lastApplied }
    this.hasEnded = false
  }

  #factsOf(data: OwnData, isPaused: boolean): TenureFacts {
    const { access, claim, options } = this.#parts
    const { reading } = access
    if (reading === undefined) return { head: 'unread' }
    const { head } = reading
    if (head === null) {
      const isInUse = !data.isPristine && !isClosedMarker(data.marker)
      return { head: reading.hasChains ? 'deleted' : 'unused', isInUse }
    }
    const isDump = this.#overwrite.isDump(head, this.#isDisplaced)
    if (isForeign(head, data, options.name) || (isDump && claim.isOtherBranch(head, data)))
      return { head: 'foreign', needsHead: options.replacesData, isDump }
    if (isLeftBehind(head, data.marker))
      return { head: 'left-behind', needsHead: options.replacesData }
    if (options.isDatabase && hasForgotten(head, data))
      return { head: 'other-owner', isForgotten: true }
    if (ownerOf(head) !== data.ensembleId || head.epoch > this.epoch || this.#isRivals(head))
      return { head: 'other-owner', isHeir: isHeir(head, data), isDrill: claim.isDrill(head, data) }
    const hasRival = head.claimant !== 0 && head.claimant !== data.ensembleId
    return {
      head: 'own',
      isOlderCopy: this.#isOlderCopy(head, data),
      mustYield: hasRival && data.marker?.closedAt !== null && isPaused,
      isConfirmed: this.#isConfirmed(head),
      isClosing: this.#isClosing,
      isChainFinal: this.#isChainFinal(head, data),
      wasClosed:
        head.isClosed && head.epoch < this.epoch && isClosedMarker(data.marker) && !access.isBusy,
    }
  }

  /** Returns true if another leader of this very epoch has written the head: see fork.ts. */
  #isRivals(head: Head): boolean {
    const own = this.#parts.state.options.formation?.directoryId
    return head.epoch === this.epoch && (profileOf(head)?.leader ?? own) !== own
  }

  get #isClosing(): boolean {
    return this.#ending.type === 'close' && this.#parts.options.replacesData
  }

  /** Returns true if the head is from this leader. No earlier leader can change the chain after that. */
  #hasWritten(head: Head): boolean {
    return head.epoch === this.epoch && head.claimant === 0
  }

  #isConfirmed(head: Head): boolean {
    const { writtenMs } = this.#parts.access
    return this.#hasWritten(head) && !head.isClosed && writtenMs >= this.#confirmAfterMs
  }

  #isOlderCopy({ chain, uploader }: Head, { marker, ensembleId }: OwnData): boolean {
    const { state, lease } = this.#parts
    if (chain === null) return false
    if (marker?.generation === outdatedGeneration) return true
    const replaced = marker?.origin === 'file' ? (marker.closedAt ?? 0) : 0
    if (chain.end.last > Math.max(this.#inheritedLast, replaced)) return true
    // The copy may have had elections since, which raise its zxids.
    const isOwnChain = lease !== null && uploader === ensembleId && chain.end.last > replaced
    return isOwnChain && !state.history.reaches(chain.end.last)
  }

  #isChainFinal(head: Head, data: OwnData): boolean {
    const { state, uploads, marker } = this.#parts
    // C12: the successor of a closed head writes at once. The closed marker has stopped the renewals of read leases.
    if (uploads.isChecking || !state.notedLeases.isEmpty) return false
    const chain = uploads.chainFor(head)
    const isMarked =
      hasOwnMarker(head, data) && isClosedMarker(data.marker) && marker.proposed === null
    const isUploaded = (chain?.end.last ?? 0) >= marker.zxid && !uploads.isIncomplete(chain)
    return this.#hasWritten(head) && isMarked && isUploaded
  }

  #act(state: TenureState, data: OwnData, isPaused: boolean): void {
    const { access, claim } = this.#parts
    const found = access.reading?.head ?? null
    const head = (): Head => found ?? claim.newHead(data)
    switch (state) {
      case 'reading':
        return this.#read(isPaused)
      case 'foreign':
        return this.#leaveAlone(head(), data, isPaused)
      case 'moved':
        this.blocker = moveBlockerOf(head())
        this.hasEnded = true
        return access.read('read', pollMs)
      case 'overwritten':
        return this.#replaceDump(data)
      case 'repairing':
        return this.#repair(data)
      case 'outdated':
        return this.#giveUpData(head(), data)
      case 'staying-out':
        return this.#stayOut(head(), data)
      case 'taking-over':
        return this.#takeOver(head(), data, found === null ? 0 : firstEpochAfter(found))
      case 'taking-back':
        return this.#takeOver({ ...head(), generation: claim.newHead(data).generation }, data, 0)
      case 'claiming':
        return this.#claim(found, data)
      case 'left-closed':
        this.blocker = null
        this.hasEnded = true
        return
      case 'opening':
      case 'owning':
      case 'closing':
      case 'closed':
        return this.#own(state, head(), data)
    }
  }

  #read(isPaused: boolean): void {
    const { access, lease, options } = this.#parts
    const { failure } = access
    if (failure !== undefined) this.blocker = { type: 'failing', failure }
    // A leader that has never served has nothing to upload.
    this.hasEnded ||= failure !== undefined && isPaused && access.writtenMs < this.sinceMs
    const isUrgent =
      isPaused || lease !== null || this.#ending.type !== 'none' || !this.requests.isEmpty
    const intervalMs = Math.min(isUrgent ? pollMs : Infinity, paceOf(options).retryMs)
    access.read(this.#isDisplaced ? 'probe' : 'read', intervalMs)
  }

  #leaveAlone({ name }: Head, data: OwnData, isPaused: boolean): void {
    this.blocker = { type: 'foreign', name, hasData: !data.isPristine }
    this.hasEnded = true
    this.#parts.access.read('read', isPaused ? pollMs : foreignPollMs)
  }

  /** Waits for a living owner of the dump's head, and then begins a new head in its place. */
  #replaceDump(data: OwnData): void {
    const { access, claim } = this.#parts
    const keptAs = this.#overwrite.keptAs()
    this.#saved = null
    if (keptAs !== undefined) return this.#takeOver(claim.newHead(data), data, 0, keptAs)
    this.blocker = { type: 'inherited' }
    this.hasEnded = true
    access.read('read', pollMs)
  }

  /** Replaces a head that somebody has deleted, if this ensemble has used it. */
  #repair(data: OwnData): void {
    const { access, claim, uploads } = this.#parts
    // Parts of the chain may be deleted too.
    if (this.blocker?.type !== 'head-missing') uploads.forget()
    this.blocker = { type: 'head-missing' }
    this.hasEnded = data.marker === null
    if (data.marker === null) return access.read('read', retryMs)
    // The snapshot comes first, because a head without a chain would let other replicas start empty (B5).
    const head = claim.newHead(data)
    this.#inheritedLast = Infinity
    uploads.step(head, { isUrgent: this.#ending.type !== 'none', isAwaited: false })
    const chain = uploads.chainFor(head)
    if (chain !== null) this.#takeOver({ ...head, chain, uploader: data.ensembleId }, data, 0)
  }

  /** Marks the data as older than every chain, and claims the head in order to restore. */
  #giveUpData(head: Head, data: OwnData): void {
    const marker = { ...closedMarkerOf(data, head), generation: outdatedGeneration }
    if (data.marker?.generation !== outdatedGeneration) this.#parts.marker.propose(marker)
    this.#claim(head, { ...data, marker })
  }

  /** Marks the data as that of a drill, so that no later leader claims the head either (B11). */
  #stayOut(head: Head, data: OwnData): void {
    const isMarked = data.marker?.origin === 'drill' && !isFromOperator(data)
    if (!isMarked) this.#parts.marker.propose({ ...closedMarkerOf(data, head), origin: 'drill' })
    this.blocker = { type: 'drill' }
    this.hasEnded = isMarked
  }

  /** Closes the marker, so that later leaders do not serve either, and tries to win the head. */
  #claim(head: Head | null, data: OwnData): void {
    const { claim, uploads, marker, options, mayRestore } = this.#parts
    this.#saved = null
    uploads.forget()
    const isPaused = data.isPristine || (isClosedMarker(data.marker) && !isFromOperator(data))
    if (head !== null && !isPaused) marker.propose(closedMarkerOf(data, head))
    const result = claim.step({
      data,
      ensembleId: data.ensembleId,
      mayRestore:
        this.#ending.type === 'none' && (data.isPristine ? mayRestore : options.replacesData),
      mayStartEmpty: true,
      beginsEnsemble: false,
    })
    this.hasEnded = 'type' in result && result.type !== 'opening'
    if ('type' in result) this.blocker = result
    else if (head !== null) this.#takeOver(head, data, result.epoch)
  }

  /** Makes this ensemble the owner, in an epoch from `firstEpoch` on. */
  #takeOver(head: Head, data: OwnData, firstEpoch: number, keptAs?: string): void {
    const { state, zab, access, uploads } = this.#parts
    this.blocker =
      access.failure === undefined
        ? { type: 'opening' }
        : { type: 'failing', failure: access.failure }
    uploads.forget()
    if (this.epoch >= firstEpoch) {
      this.#maybeWarnOfLoss(head, data)
      const lineage = joinLineages(head.lineage, data.lineage)
      return this.#write({ ...this.#renewed(head, data, false), lineage }, keptAs)
    }
    state.claimedEpoch = firstEpoch - 1
    zab.endEpoch()
  }

  /** Warns before the write that replaces the chain, whose answer may be lost. */
  #maybeWarnOfLoss(head: Head, data: OwnData): void {
    const { state, options } = this.#parts
    if (this.#hasWarnedOfLoss || head.chain === null) return
    this.#hasWarnedOfLoss = discardsWrites(head, data, state.history.start.last)
    if (this.#hasWarnedOfLoss) state.output.add(replacedChainWarning(options, head.chain))
  }

  /** Keeps the marker, the chain and the head up to date. */
  #own(state: OwnerState, head: Head, data: OwnData): void {
    const { access, uploads } = this.#parts
    this.#inheritedLast = Infinity
    if (access.reading?.head && access.reading.withoutTail) uploads.onTail(head.chain)
    if (state === 'owning') this.#maybeMark(head, data, null)
    if (state === 'closing') this.#maybeMark(head, data, data.last)
    const mayUpload = state !== 'closed' && hasOwnMarker(head, data) && this.#hasWritten(head)
    if (access.isAcknowledged) this.#noteNamed(head)
    const renewal = this.#planRenewal(state, head, data)
    this.#isRenewalDue = renewal.need === 'now'
    if (renewal.need === 'routine' && mayUpload && this.#appends?.hasTurn === true)
      this.#upload(head)
    this.#isRenewalDue = renewal.need !== 'none'
    if (this.#isRenewalDue && this.#appends?.holdsHead !== true) this.#renew(renewal.next)
    if (mayUpload && access.reading?.head) this.#uploadsUnder = access.reading.version
    if (mayUpload) this.#upload(head)
    const failure = access.failure ?? uploads.failure
    this.blocker = failure === undefined ? null : { type: 'failing', failure }
    // A database also shows a commit whose wait for the standby was cancelled, and which a failover would lose (B12).
    this.hasEnded = access.isAcknowledged && this.#isEnded(state, head)
  }

  #noteNamed(head: Head): void {
    const { state, access, uploads } = this.#parts
    const { chain } = head
    if (chain === null || uploads.isIncomplete(chain)) {
      this.#saved = null
      return
    }
    const upTo = savedUpToIn(head)
    if (upTo > this.#namedUpTo) assertSaved(upTo, access.reading, state.ensembleId)
    this.#namedUpTo = upTo
    this.#unsaved?.onSaved(upTo)
    if (this.#unsaved !== null && this.savedUpTo >= this.#unsaved.quorumUpTo) uploads.onAllSaved()
    this.#saved = {
      last: Math.max(chain.end.last, this.#unsaved?.savedUpTo ?? 0),
      upToMs: Math.max(this.#saved?.upToMs ?? 0, chain.upToMs),
    }
  }

  #isEnded(state: OwnerState, head: Head): boolean {
    if (this.#isClosing) return state === 'closed' && head.isClosed
    const isSaved = this.#saved !== null && this.savedUpTo >= this.#ending.upTo
    return (isSaved || this.#ending.upTo === 0) && !this.#parts.uploads.isChecking
  }

  #maybeMark(head: Head, data: OwnData, closedAt: Zxid | null): void {
    const isCurrent = hasOwnMarker(head, data) && data.marker?.moves === head.moves
    if (isCurrent && isClosedMarker(data.marker) === (closedAt !== null)) return
    const { state, marker, options } = this.#parts
    // With discovery, the warning of the bootstrap has said this.
    if (data.isPristine && marker.proposed === null && state.options.formation === undefined)
      state.output.add(emptyStartWarning(options.label))
    const { service, generation, moves } = head
    marker.propose({ service, generation, ensembleId: data.ensembleId, closedAt, moves })
  }

  #upload(head: Head): void {
    const { gap, uploads } = this.#parts
    const chain = uploads.chainFor(head)
    const last = chain?.end.last ?? 0
    const isUrgent = this.#isClosing || last < this.#ending.upTo
    if (this.#appends !== null) {
      if (!this.#isRenewalDue) this.#appends.step(head, isUrgent)
      return
    }
    // Callers share one upload, which begins as soon as the head may be written again.
    const isAwaited = chain === head.chain && gap.isOver && last < this.requests.upTo
    uploads.step(head, { isUrgent, isAwaited })
  }

  /** Returns the next head, and whether to write it. A `routine` write is due only by its time. */
  #planRenewal(
    state: OwnerState,
    head: Head,
    data: OwnData,
  ): { readonly next: Head; readonly need: 'none' | 'routine' | 'now' } {
    const { access, uploads, marker } = this.#parts
    const { nowMs } = this.#parts.state
    const chain = uploads.chainFor(head)
    const uploader = chain === head.chain ? head.uploader : data.ensembleId
    const completes = this.#hasWritten(head) && completesCopy(head, chain, marker)
    const copiedFrom = completes ? undefined : head.copiedFrom
    const next = this.#renewed({ ...head, chain, uploader, copiedFrom }, data, state === 'closed')
    const isDue = next.isClosed ? !head.isClosed : !this.#isConfirmed(head)
    const outlastsHold = next.sessionMs > Math.max(head.sessionMs, headHoldMs - sessionMarginMs)
    if (isDue || outlastsHold || completes || this.#mustName(head, chain) || !access.isAcknowledged)
      return { next, need: 'now' }
    const isOld = !next.isClosed && nowMs >= access.writtenMs + this.#intervalBetween(head, next)
    return { next, need: isOld && this.#appends?.expectsPages !== true ? 'routine' : 'none' }
  }

  #renew(next: Head): void {
    // This write may take effect even if it fails, so only a later one can confirm an open head.
    if (next.isClosed) this.#confirmAfterMs = this.#parts.state.nowMs + 1
    this.#write(next)
  }

  /** Returns true if only a head can save what the chain has gained. */
  #mustName(head: Head, chain: Chain | null): boolean {
    if (chain === head.chain || chain === null) return false
    const unsaved = this.#unsaved
    if (unsaved === null || chain.id !== head.chain?.id || chain.end.last > unsaved.savedUpTo)
      return true
    const isAwaited = this.savedUpTo < Math.max(this.requests.upTo, this.#ending.upTo)
    return isAwaited && this.savedUpTo < chain.end.last && this.#parts.gap.isOver
  }

  #write(head: Head, keptAs?: string): void {
    const { state, access, lease } = this.#parts
    lease?.onSending(head)
    access.write(head, { keptAs, isTailFinal: head.chain?.end.last === state.history.end.last })
  }

  #intervalBetween(head: Head, next: Head): number {
    const { lease, options } = this.#parts
    if (lease === null) return renewMs
    if (!lease.isHeld) return 0
    const isSame = JSON.stringify(head.profile?.members) === JSON.stringify(next.profile?.members)
    return paceOf(options)[isSame ? 'renewMs' : 'headGapMs']
  }

  #renewed(head: Head, data: OwnData, isClosed: boolean): Head {
    const own = { epoch: this.epoch, isClosed, logged: this.#logged }
    return renewedHead(this.#parts, head, data, { ...own, savedUpToMs: this.#saved?.upToMs ?? 0 })
  }
}
