/**
 * The option `backup` in the core: keeps the data in an *archive* outside the replicas, restores it, and uses the
 * archive's head to keep a second ensemble out. step/archive.ts has the terms. The driver does all transfers.
 *
 *   tenure.ts       what a leader does: renew, upload, close, or stop serving
 *   claim.ts        how an ensemble becomes the head's owner, and restores
 *   uploads.ts      when to upload what
 *   head-access.ts  the requests for the head, and how long it has not changed
 *   own-data.ts     whether the own data or the chain is newer
 *
 * Invariants B1 to B7: docs/internals/PROTOCOL.md.
 */
import type { EnsembleId } from '../../ids.ts'
import { decodeMarker, markerPath, type ArchiveMarker } from '../../state/archive-marker.ts'
import type { ArchiveEvent, Seed } from '../../step/archive.ts'
import type { CoreStatus } from '../../step/effects.ts'
import { defaultCloseMs } from '../support/timing.ts'
import { Claim, type Claimant } from './claim.ts'
import { HeadAccess } from './head-access.ts'
import {
  closedMarkerOf,
  isForeign,
  isPristine,
  loggedData,
  replacesCorrupt,
  type OwnData,
} from './own-data.ts'
import { describeBlocker, type ArchiveBlocker } from './reasons.ts'
import { Tenure, type Ending, type TenureParts } from './tenure.ts'
import { calmMs, firstLookMs, headHoldMs, pollMs, rewarnMs, warnAfterMs } from './timing.ts'
import { Uploads } from './uploads.ts'

export type ArchiverParts = Omit<TenureParts, 'access' | 'claim' | 'uploads' | 'marker' | 'wallMs'>

/** What `status()` shows of the archive. Only a leader knows more than its URL. */
export interface ArchiveView {
  readonly label: string
  readonly ageMs: number | undefined
  readonly failure: string | undefined
  /** True while a leader that leaves is still uploading, and nothing has failed. */
  readonly isEnding: boolean
}

/** A bootstrap or an automatic recovery that formation is ready for. */
export interface Intent {
  readonly ensembleId: EnsembleId
  readonly mayStartEmpty: boolean
  readonly isClosing: boolean
}

export class Archiver {
  readonly #parts: TenureParts
  #tenure: Tenure | null = null
  #ending: Ending = 'none'
  #closeBy: { readonly regularMs: number; readonly overtimeMs: number } | null = null
  #wallMs = 0
  #nextMs = 0
  /** True once this run of the peer has had an answer from the archive, or has followed a leader. */
  #hasLooked = false
  /** True once this run of the peer has been unable to use the archive as a leader. */
  #hasFailed = false
  #marker: { readonly zxid: number; readonly value: ArchiveMarker | null } = {
    zxid: 0,
    value: null,
  }
  #logged: OwnData | null = null
  #startBlocker: ArchiveBlocker | null = null
  #failingSinceMs: number | null = -Infinity
  #warnedMs = -Infinity

  constructor(given: ArchiverParts) {
    const parts = { ...given, access: new HeadAccess(given.state), wallMs: () => this.#wallMs }
    const marker = (): ArchiveMarker | null => this.#appliedMarker
    this.#parts = { ...parts, claim: new Claim(parts), uploads: new Uploads(parts), marker }
  }

  /** True while the ensemble must accept no write, and confirm no session. A new ensemble begins so. */
  get isPaused(): boolean {
    const { state, zab, replica } = this.#parts
    const tenure = this.#tenure
    if (tenure?.isPausing === true) return true
    if (
      !this.#hasLooked &&
      zab.role === 'leader' &&
      state.nowMs < (tenure?.sinceMs ?? Infinity) + firstLookMs
    )
      return true
    const marker = this.#appliedMarker
    if (marker === null) return isPristine(replica())
    // B4: an operator's ensemble has skipped more epochs than a restore does, so the head must learn its epoch first.
    if (marker.ensembleId !== state.ensembleId) return zab.role === 'leader' && !this.#hasFailed
    if (marker.closedAt === null) return false
    return zab.role === 'leader' || !this.#hasSessionAfterMarker
  }

  /** True if a leader without the option has ignored a closed marker. */
  get #hasSessionAfterMarker(): boolean {
    for (const { hostedSince } of this.#parts.replica().sessions.sessions()) {
      if (hostedSince > this.#marker.zxid) return true
    }
    return false
  }

  /** The state of the ending that `end` has asked for. */
  get progress(): 'running' | 'failing' | 'done' {
    const tenure = this.#tenure
    if (tenure?.hasEnded === true) return 'done'
    return tenure?.blocker?.type === 'failing' ? 'failing' : 'running'
  }

  /** True if this leader has closed the head, so that the data needs no successor. */
  get isClosed(): boolean {
    return (
      this.progress === 'done' &&
      this.#parts.access.reading?.head?.isClosed === true &&
      this.#tenure?.blocker === null
    )
  }

  /** True if a peer without a leader has read a closed head. */
  get hasSeenClosedHead(): boolean {
    return this.#parts.access.reading?.head?.isClosed === true
  }

  /** True if a peer without a leader has read a head that names data. A bootstrap then becomes a restore. */
  get hasSeenChain(): boolean {
    return Boolean(this.#parts.access.reading?.head?.chain)
  }

  /** The ensembles that have owned the head, as a peer without a leader has read it. */
  get owners(): readonly EnsembleId[] {
    return this.#parts.access.reading?.head?.lineage ?? []
  }

  /** Returns true if the head, as a peer without a leader has read it, can replace a corrupt store of this ensemble. */
  replacesCorrupt(ensembleId: EnsembleId): boolean {
    return replacesCorrupt(this.#parts.access.reading?.head ?? null, ensembleId)
  }

  /** Why a bootstrap or a recovery would have to wait for the archive now. */
  get startReason(): string | null {
    return this.#startBlocker && describeBlocker(this.#startBlocker, this.#parts.options.label)
  }

  get view(): ArchiveView {
    const tenure = this.#tenure
    const isEnding = this.#ending !== 'none' && tenure !== null && this.progress === 'running'
    return {
      label: this.#parts.options.label,
      ageMs: tenure?.ageMs,
      failure: this.#failure,
      isEnding,
    }
  }

  get restsUntilMs(): number {
    if (this.#tenure === null) return Infinity
    return this.#ending === 'none' ? this.#nextMs : -Infinity
  }

  /** A peer that is synced with a paused ensemble is not ready. */
  amend(status: CoreStatus): CoreStatus {
    if (this.#isCorruptAndAlone && this.startReason !== null)
      return { ...status, reason: `${status.reason}; ${this.startReason}` }
    if (!status.ready || !this.isPaused) return status
    const blocker =
      this.#tenure === null
        ? ({ type: 'closed' } as const)
        : (this.#tenure.blocker ?? { type: 'opening' })
    return {
      ...status,
      hasJoined: false,
      reason: describeBlocker(blocker, this.#parts.options.label),
    }
  }

  tick(wallMs: number): void {
    this.#wallMs = wallMs
  }

  handle(event: ArchiveEvent): void {
    const { access, uploads, claim } = this.#parts
    this.#nextMs = 0
    this.#hasLooked = true
    if (event.type === 'head-accessed') access.onAccessed(event)
    else if (event.type === 'uploaded') uploads.onUploaded(event)
    else if (event.type === 'chain-checked') uploads.onChecked(event.incompleteId)
    else claim.onPrepared(event.failure)
  }

  /** Tells a leader what to do before it leaves. */
  end(ending: Ending): void {
    if (ending === this.#ending) return
    this.#ending = ending
    this.#stepTenure()
  }

  /** Closes a peer without discovery, after its ending. It gets overtime as long as nothing fails. */
  closeAfterEnding(withinMs = defaultCloseMs, overtimeMs = 0): void {
    const regularMs = this.#parts.state.nowMs + 0.8 * withinMs
    this.#closeBy ??= { regularMs, overtimeMs: regularMs + overtimeMs }
    this.end('close')
  }

  step(): void {
    const { state, zab, options } = this.#parts
    this.#stepTenure()
    if (this.#isCorruptAndAlone && this.#ending === 'none')
      this.clear({ ensembleId: 0, mayStartEmpty: false, isClosing: false })
    const [closeBy, { progress }] = [this.#closeBy, this]
    if (closeBy === null) return
    // If the head does not close, the disks keep the data, so the ending is not worth a long wait.
    const untilMs = options.closes
      ? { running: closeBy.overtimeMs, failing: closeBy.regularMs, done: 0 }
      : { running: closeBy.regularMs, failing: 0, done: 0 }
    if (this.#tenure !== null && state.nowMs < untilMs[progress]) return
    this.warnIfUnfinished()
    this.#closeBy = null
    zab.close()
  }

  /** Warns if this peer stops now as the last leader, and its last writes are not in the archive. */
  warnIfUnfinished(): void {
    if (this.#tenure === null || this.#ending !== 'close' || this.progress === 'done') return
    const why = this.#failure ?? 'the upload has taken longer than close() may wait'
    const message = `this replica closes, but its last writes are not backed up: ${why}`
    this.#parts.state.outbox.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  /** True for a standalone peer whose store is quarantined. It never leads, and has no formation that would restore (B8). */
  get #isCorruptAndAlone(): boolean {
    const { state, options } = this.#parts
    return state.damaged !== null && options.replacesData && state.options.formation === undefined
  }

  #stepTenure(): void {
    const { state, zab, access } = this.#parts
    if (zab.servedLearners === null) {
      if (zab.isFollowing) {
        this.#hasLooked = true
        access.forget()
      }
      this.#tenure = null
      return
    }
    if (this.#tenure?.epoch !== state.currentEpoch) {
      this.#tenure = new Tenure(this.#parts)
      this.#nextMs = 0
    }
    const { isPaused } = this
    if (state.nowMs < this.#nextMs && !isPaused && this.#ending === 'none') return
    this.#nextMs = state.nowMs + calmMs
    this.#tenure.step(this.#ending, isPaused)
    this.#hasFailed ||= this.#failure !== undefined
    this.#maybeWarn()
  }

  /** Reads the head of a peer without a leader now and then, so that this hold runs beside that of formation. */
  watch(mayStartEmpty: boolean): void {
    const { access, claim } = this.#parts
    const claimant = this.#claimantOf({ ensembleId: 0, mayStartEmpty, isClosing: false })
    this.#startBlocker = claim.blockerOf(claimant) ?? claim.restoreBlocker
    access.read(true, pollMs)
  }

  /**
   * Asks whether formation may bootstrap or recover. Returns `null` while it must wait, or if a restore takes its place.
   * Otherwise returns what the new ensemble must begin with.
   */
  clear(intent: Intent): Partial<Seed> | null {
    const { state, access, claim, options } = this.#parts
    const claimant = this.#claimantOf(intent)
    const { data } = claimant
    const head = access.reading?.head ?? null
    // The head of another service is left alone, and does not keep this one from recovering.
    const hasData = !data.isPristine && !data.isCorrupt
    if (head !== null && hasData && isForeign(head, data, options.name)) return {}
    if (intent.isClosing) {
      // The last copy cannot wait for a claim. Its ensemble will, with a closed marker.
      if (state.nowMs - access.changedMs < headHoldMs) return null
      const known = head ?? (data.marker && { ...data.marker, lineage: [] })
      return known === null
        ? {}
        : { marker: { ...closedMarkerOf(data, known), ensembleId: intent.ensembleId } }
    }
    const result = claim.step(claimant)
    this.#startBlocker = 'type' in result ? result : null
    return 'type' in result ? null : result
  }

  #claimantOf({ ensembleId, mayStartEmpty }: Intent): Claimant {
    const { state, replica } = this.#parts
    const before = this.#logged
    const isKnown =
      before?.last === state.history.end.last &&
      before.ensembleId === state.ensembleId &&
      before.isCorrupt === (state.damaged !== null)
    const data = isKnown ? before : loggedData(state, replica())
    this.#logged = data
    return {
      data,
      ensembleId,
      mayRestore: true,
      mayStartEmpty: mayStartEmpty || data.lineage.length > 0,
    }
  }

  get #appliedMarker(): ArchiveMarker | null {
    const znode = this.#parts.replica().tree.get(markerPath)
    const zxid = znode?.mzxid ?? 0
    if (zxid !== this.#marker.zxid) this.#marker = { zxid, value: decodeMarker(znode?.data) }
    return this.#marker.value
  }

  get #failure(): string | undefined {
    const blocker = this.#tenure?.blocker ?? null
    if (blocker === null || ['reading', 'opening', 'restoring'].includes(blocker.type))
      return undefined
    return describeBlocker(blocker, this.#parts.options.label)
  }

  /** Warns of a failure that the service would not notice. A paused one says why it waits. */
  #maybeWarn(): void {
    const { nowMs, outbox } = this.#parts.state
    const failure = this.#failure
    if (this.#tenure?.blocker === null) this.#failingSinceMs = null
    if (failure === undefined || this.isPaused) return
    this.#failingSinceMs ??= nowMs
    if (nowMs - this.#failingSinceMs < warnAfterMs || nowMs - this.#warnedMs < rewarnMs) return
    this.#warnedMs = nowMs
    const message = `the ensemble continues, but its writes are not backed up: ${failure}`
    outbox.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }
}
