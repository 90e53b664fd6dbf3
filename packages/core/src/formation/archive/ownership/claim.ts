/**
 * Wins the head of the archive for an ensemble that does not own it, and restores the chain if that is the newest data.
 * The claimant is a replica that is about to bootstrap or recover, or a leader that may not serve yet.
 *
 * A claim only keeps other claimants out. It changes neither the chain nor the owner, and an owner that still serves
 * removes it with its next renewal.
 *
 * Invariants: B3 a head is claimed only if it is missing or closed, or has not changed for the hold, and its sessions have expired
 * or are kept (U15); B5 nobody starts empty beside a chain; B8 only a chain of its own service replaces a corrupt store;
 * B11 a drill never claims; U16 a head that a database has
 * lost or inherited is claimed only after a living owner would have written it; B10, U22, U24 only the service's own replicas claim it.
 */
import type { EnsembleId } from '../../../ids.ts'
import type { Random } from '../../../random.ts'
import type { ArchiveOptions, Head, Seed } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import { adoptionOf, differenceWithData, lacksSecretOf } from '../../identity/identity.ts'
import { strangerAt } from '../../identity/strangers.ts'
import { recoveredIdOf } from '../../recovery/epochs.ts'
import { sessionMarginMs } from '../../support/timing.ts'
import type { HeadAccess } from '../head/head-access.ts'
import type { HeadWatch } from '../head/head-watch.ts'
import { assertMayClaim } from '../support/invariants.ts'
import {
  closedMarkerOf,
  comparableLastOf,
  firstEpochAfter,
  firstGeneration,
  isChainNewer,
  isForeign,
  isFromOperator,
  joinLineages,
  keptGraceOf,
  originOf,
  ownerOf,
  profileOf,
  replacesCorrupt,
  type OwnData,
} from '../head/own-data.ts'
import { Polling } from '../head/polling.ts'
import type { ArchiveBlocker } from '../support/reasons.ts'
import { moveBlockerOf } from '../head/move.ts'
import type { Roster } from './roster.ts'
import {
  afterFailureMs,
  backoffMs,
  claimAfterMs,
  headHoldMs,
  overdueMs,
  renewMs,
  strayHoldMs,
  usualSessionMs,
} from '../support/timing.ts'

interface ClaimParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly watch: HeadWatch
  readonly roster: Roster
  readonly random: Random
  readonly wallMs: () => number
}

export interface Claimant {
  readonly data: OwnData
  /** The ensemble that continues with `data`, unless the chain is newer. */
  readonly ensembleId: EnsembleId
  /** False if nothing may replace the store. */
  readonly mayRestore: boolean
  /** False for a leader, whose own data gets no seed, and so cannot keep the owner's sessions. */
  readonly beginsEnsemble: boolean
  /** False with `bootstrap=false`. */
  readonly mayStartEmpty: boolean
  /** With a registry: why the replica lets others go first. It is empty and has not reached them (U5), or they have not reached it (U10). */
  readonly yields?: 'stray' | 'unreached' | undefined
}

/** A restore of one chain. The driver builds the new store while this peer renews the claim. */
interface Restore {
  /** Changes with the data that the head names, and with its owner. */
  readonly key: string
  readonly ensembleId: EnsembleId
  failure?: string | undefined
  failureCount: number
  nextMs: number
  /** When the store was complete. */
  preparedMs?: number
  /** True if the store lacks the end of the chain, and so perhaps locks that are held. */
  isDamaged?: boolean
}

export class Claim {
  readonly polling: Polling
  readonly #parts: ClaimParts
  /** The id in this peer's last claim for its own data. Formation draws a new one each time that it asks. */
  #claimedId: EnsembleId = 0
  #restore: Restore | null = null
  /** The restore that the driver works on, which may be an outdated one. */
  #preparing: Restore | null = null
  #hasReopened = false

  constructor(parts: ClaimParts) {
    this.#parts = parts
    this.polling = new Polling(parts)
  }

  /** The state of this peer's restore, while the head has its claim. */
  get restoreBlocker(): ArchiveBlocker | null {
    const restore = this.#restore
    if (restore === null || restore.ensembleId !== this.#parts.access.reading?.head?.claimant)
      return null
    return restore.failure === undefined
      ? { type: 'restoring' }
      : { type: 'failing', failure: restore.failure }
  }

  /** Gives up the own claim, because this peer follows a leader. A later one needs the whole hold again. */
  forget(): void {
    this.#claimedId = 0
    this.#restore = null
  }

  /** Returns a head for an archive that has none. */
  newHead({ marker }: OwnData): Head {
    const { random, options } = this.#parts
    const service = marker?.service ?? random.identifier()
    const generation = Math.max(marker?.generation ?? 0, firstGeneration)
    const owner = { lineage: [], epoch: 0, claimant: 0, sessionMs: 0, isClosed: false }
    const { name } = options
    return { service, name, generation, counter: 0, ...owner, chain: null, uploader: 0 }
  }

  /** Returns why the claimant could not claim the head now, or `null` if it could. */
  blockerOf(claimant: Claimant): ArchiveBlocker | null {
    const { data, mayRestore, mayStartEmpty } = claimant
    const { access, watch, options } = this.#parts
    const { reading, failure } = access
    if (reading === undefined)
      return failure === undefined ? { type: 'reading' } : { type: 'failing', failure }
    const { head } = reading
    if (head === null && reading.hasChains) return { type: 'head-missing' }
    if (data.isCorrupt && !replacesCorrupt(head, data.ensembleId)) return { type: 'no-replacement' }
    if (head !== null && isForeign(head, data, options.name))
      return { type: 'foreign', name: head.name, hasData: !data.isPristine }
    const moveBlocker = head && moveBlockerOf(head)
    if (moveBlocker !== null) return moveBlocker
    const difference = head && differenceWithData(head, options, data)
    if (difference !== null) return { type: 'differs', difference }
    const stranger = reading.head && strangerAt(reading, options, data)
    if (stranger !== null) return { type: 'stranger', stranger }
    if (!head?.chain && !mayStartEmpty) return { type: 'nothing-to-restore' }
    if (head === null) return watch.missingMs < this.#doubtMsOf(data) ? { type: 'empty' } : null
    if (reading.withheld?.isServed === true)
      return { type: 'copied', adoption: adoptionOf(head, options) }
    if (this.isDrill(head, data)) return { type: 'drill' }
    if (isChainNewer(head, data) && !mayRestore) return { type: 'data-is-older' }
    return this.#waitFor(head, claimant)
  }

  /** Returns true if the data is from a backup file, and its ensemble has seen another owner alive. */
  isDrill(head: Head, data: OwnData): boolean {
    const origin = originOf(data, head)
    return origin === 'drill' || (origin === 'file' && this.#parts.watch.hasSeenOwnerAlive)
  }

  /** Returns true if the head's owner has another secret, and neither descends from the other, as with production and a copy of it. */
  isOtherBranch(head: Head, { ensembleId, lineage }: OwnData): boolean {
    const isInLine = head.lineage.includes(ensembleId) || lineage.includes(ownerOf(head))
    return !isInLine && lacksSecretOf(head, this.#parts.options)
  }

  #hasOwnClaim({ claimant }: Head, ensembleId: EnsembleId): boolean {
    const stored = this.#parts.watch.record.claimant
    const ownIds = [ensembleId, this.#claimedId, this.#restore?.ensembleId, stored]
    return claimant !== 0 && ownIds.includes(claimant)
  }

  /** Returns the blocker that only time removes, if there is one. */
  #waitFor(head: Head, claimant: Claimant): ArchiveBlocker | null {
    const { data, ensembleId, yields } = claimant
    const { watch, access } = this.#parts
    const { unchangedMs, failedAfterMs = 0 } = watch.record
    const isInherited = access.reading?.head && access.reading.inherited !== undefined
    // An earlier claim may have had the short hold, which counts only with the sessions (U15).
    if (this.#hasOwnClaim(head, ensembleId) && (!isInherited || head.isClosed)) return null
    const holdMs = this.#holdMsOf(head, claimant)
    const overMs = unchangedMs - holdMs
    if (overMs < 0) return occupantOf(head)
    if (isInherited && unchangedMs < this.#doubtMsOf(data)) return { type: 'inherited' }
    if (unchangedMs - failedAfterMs < Math.min(holdMs, afterFailureMs)) return occupantOf(head)
    return yields !== undefined && overMs < strayHoldMs ? { type: yields } : null
  }

  /** Returns how long the head must stay unchanged. */
  #holdMsOf(head: Head, claimant: Claimant): number {
    const { options } = this.#parts
    const { holdMs, graceMs = 0 } = profileOf(head) ?? {}
    const keepsSessions = mayKeepSessions(head, claimant)
    if (holdMs !== undefined && keepsSessions && head.claimant === 0) return holdMs
    const lateMs = keepsSessions ? 0 : graceMs
    const sessionsMs = head.sessionMs === 0 ? 0 : head.sessionMs + lateMs + sessionMarginMs
    if (head.isClosed && head.claimant === 0) return sessionsMs
    if (head.isClosed || !options.replacesData) return Math.max(headHoldMs, sessionsMs)
    // The owner may still serve while its lease lasts, and its sessions expire only after that (U1).
    const longestMs = Math.max(usualSessionMs, head.sessionMs, claimant.data.sessionMs ?? 0)
    return Math.max(headHoldMs, claimAfterMs + lateMs + longestMs)
  }

  /**
   * Returns how long a head that is missing or inherited must stay so. A database may have forgotten an owner that serves, and a bucket may have been emptied.
   * That writes again within a renewal. But if it cannot, a member must outwait its lease (U1).
   */
  #doubtMsOf({ isPristine, sessionMs = 0 }: OwnData): number {
    const { isDatabase, isFolder, isRegistry } = this.#parts.options
    if (isFolder || !isRegistry) return 0
    if (isPristine) return overdueMs
    return isDatabase ? claimAfterMs + Math.max(usualSessionMs, sessionMs) : 0
  }

  /**
   * Advances the claim. Returns the seed once the claimant may continue with its own data; its id is the claimant's
   * at the time of the claim. A restore never returns: it ends with the effect `reopen`.
   */
  step(claimant: Claimant): Seed | ArchiveBlocker {
    const { access, watch, options } = this.#parts
    const blocker = this.blockerOf(claimant)
    if (blocker !== null || access.reading === undefined) {
      this.polling.step(blocker)
      return blocker ?? { type: 'reading' }
    }
    const { data } = claimant
    const head = access.reading.head ?? this.newHead(data)
    const keepsSessions = mayKeepSessions(head, claimant)
    if (!this.#hasOwnClaim(head, claimant.ensembleId))
      assertMayClaim(access.reading, watch.record, { ...data, keepsSessions }, options)
    if (isChainNewer(head, data)) return this.#stepRestore(head, data)
    const ensembleId = head.claimant
    if (ensembleId !== 0 && [claimant.ensembleId, this.#claimedId].includes(ensembleId)) {
      // An id begins at most one ensemble.
      this.#claimedId = 0
      const marker = { ...closedMarkerOf(data, head), ensembleId, graceMs: keptGraceOf(head) }
      return { ensembleId, epoch: firstEpochAfter(head), marker }
    }
    if (!access.isBusy) this.#claimedId = claimant.ensembleId
    access.write({ ...head, claimant: claimant.ensembleId })
    return { type: 'opening' }
  }

  onPrepared(failure: string | undefined, isDamaged = false): void {
    const restore = this.#preparing
    const { nowMs } = this.#parts.state
    this.#preparing = null
    if (restore === null) return
    restore.failure = failure
    restore.isDamaged = isDamaged
    if (failure === undefined) restore.preparedMs = nowMs
    else restore.nextMs = nowMs + backoffMs((restore.failureCount += 1))
  }

  #stepRestore(head: Head, data: OwnData): ArchiveBlocker {
    const { state, access, roster, random, wallMs } = this.#parts
    const { nowMs, output } = state
    const key = JSON.stringify([head.generation, head.chain, head.lineage, firstEpochAfter(head)])
    if (this.#restore?.key !== key) {
      this.#restore = {
        key,
        ensembleId: recoveredIdOf(wallMs(), random.uint32()),
        failureCount: 0,
        nextMs: nowMs,
      }
    }
    const restore = this.#restore
    const { ensembleId, preparedMs = Infinity } = restore
    const graceMs = keptGraceOf(head)
    const lacksLocks = restore.isDamaged === true && graceMs !== undefined
    const readyMs = preparedMs + (lacksLocks ? graceMs + head.sessionMs + sessionMarginMs : 0)
    // The last renewal comes after the restore, so that the switch of the stores follows a valid claim at once.
    const renewAfterMs = Math.max(nowMs - renewMs, nowMs < readyMs ? -Infinity : readyMs)
    if (head.claimant !== ensembleId || access.writtenMs < renewAfterMs) {
      const hostname = roster.own?.hostname
      const restorer = hostname === undefined ? undefined : { ensembleId, hostname }
      access.write({ ...head, claimant: ensembleId, restorer })
    } else if (preparedMs < Infinity) {
      if (!this.#hasReopened && nowMs >= readyMs) this.#reopen(data)
    } else if (this.#preparing === null && nowMs >= restore.nextMs) {
      const { service, generation, chain } = head
      const closedAt = chain?.end.last ?? null
      const marker = { service, generation, ensembleId, closedAt, graceMs }
      const seed = {
        ensembleId,
        epoch: Math.max(firstEpochAfter(head), state.epochFloor + 1),
        marker,
      }
      const supersedes = joinLineages(head.lineage, data.lineage)
      this.#preparing = restore
      output.add({
        type: 'prepare-restore',
        head,
        seed,
        supersedes,
        ownLast: comparableLastOf(data, head),
      })
    }
    return this.restoreBlocker ?? { type: 'restoring' }
  }

  #reopen({ isPristine }: OwnData): void {
    const { state } = this.#parts
    this.#hasReopened = true
    state.output.add({ type: 'reopen', reopening: { type: 'restore', hasData: !isPristine } })
  }
}

/** Returns true if the claimant's ensemble will have every session that the owner may still confirm. */
function mayKeepSessions(head: Head, { data, beginsEnsemble }: Claimant): boolean {
  if (keptGraceOf(head) === undefined) return false
  if (isChainNewer(head, data)) return true
  // An ensemble that has lost its claim may have ended them.
  const hasSessions = data.ensembleId === ownerOf(head) || data.marker?.graceMs !== undefined
  return beginsEnsemble && hasSessions && !isFromOperator(data)
}

function occupantOf({ claimant, restorer }: Head): ArchiveBlocker {
  if (claimant === 0) return { type: 'in-use' }
  return { type: 'claimed', hostname: restorer?.ensembleId === claimant ? restorer.hostname : null }
}
