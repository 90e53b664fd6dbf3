/**
 * Formation's only door to the archive of a peer with the option `backup`. It makes bootstraps and automatic recoveries depend
 * on the archive, and passes on what discovery learns.
 */
import type { Announcement } from '../step/announcement.ts'
import type { Reason } from '../step/reason.ts'
import type { FormationOptions } from '../step/recovered-state.ts'
import type { Listing, Registration, RegistryUse } from '../step/registry.ts'
import type { ZabState } from '../zab/state.ts'
import type { Applicant } from './archive/ownership/applicant.ts'
import type { Archiver } from './archive/archiver.ts'
import { awaitsHead } from './archive/ownership/pauses.ts'
import type { DiscoveredPeers } from './discovery/discovered-peers.ts'
import { describeUnreached, hasUnreachedSurvivor, type Unreached } from './discovery/unreached.ts'
import type { ArchiveOwner } from './membership/reconciler.ts'
import type { Choice } from './membership/search.ts'
import type { RecoveryAction } from './recovery/automatic.ts'
import type { Obstacle } from './support/obstacle.ts'
import {
  describe,
  describePendingRestore,
  describeRegistryOutage,
  reasonOf,
} from './support/reasons.ts'
import { freshProbeMs, leaderlessMs, longWaitMs, silentAddressMs } from './support/timing.ts'

interface Parts {
  readonly archiver: Archiver
  readonly state: ZabState
  readonly discovered: DiscoveredPeers
  readonly options: FormationOptions
  readonly voterCount: number
}

/** Where the peer stands in a round of formation's decisions. */
interface Standing {
  readonly hasData: boolean
  /** Whether the peer is synced with a leader, and when that last changed. */
  readonly synced: { readonly is: boolean; readonly sinceMs: number }
  /** True if a member has announced a leader. */
  readonly hearsLeader: boolean
  /** True on a leader that must list the registry's entries. */
  readonly needsEntries: boolean
}

export class ArchiveLink {
  /** With `bootstrap=false`, the replicas still gather as for a bootstrap, but only to restore. */
  readonly founderCount: number
  /** For the search and for automatic recovery. */
  readonly applicant: Applicant
  readonly #archiver: Archiver
  readonly #state: ZabState
  readonly #discovered: DiscoveredPeers
  readonly #options: FormationOptions
  readonly #mayStartEmpty: boolean
  #isLeaving = false
  /** Since when the peer has searched although it has a leader, because the head pauses its ensemble. */
  #pausedSinceMs = Infinity
  /** True while the peer has data, and searches because it has no leader. */
  #isSurvivor = false

  constructor({ archiver, state, discovered, options, voterCount }: Parts) {
    const { founderCount } = options
    this.founderCount = founderCount || (discovered.hasRegistry ? 1 : voterCount)
    this.#archiver = archiver
    this.applicant = archiver.applicant
    this.#state = state
    this.#discovered = discovered
    this.#options = options
    this.#mayStartEmpty = founderCount > 0
  }

  /** For the reconciler. */
  get owner(): ArchiveOwner {
    return this.#archiver
  }

  get announced(): Pick<Announcement, 'hasArchive' | 'ownership'> {
    return { hasArchive: true, ownership: this.#archiver.ownership }
  }

  get label(): string {
    return this.#archiver.view.label
  }

  /** On a leader: why it cannot use the archive. */
  get failure(): string | undefined {
    return this.#archiver.view.failure
  }

  /** True while the ensemble does not serve until it owns an open head. */
  get awaitsHead(): boolean {
    return awaitsHead(this.#archiver.pause)
  }

  /** True while this leader may still finish its uploads, or close the head. */
  get isEnding(): boolean {
    return this.#archiver.isEnding
  }

  /** True on a follower whose leader has said that it has no lease. */
  get awaitsLease(): boolean {
    return this.#archiver.lease?.hasLeaderNone === true
  }

  /** True if this leader's ensemble runs twice, and the other leader has the head (U14). */
  get isForked(): boolean {
    return this.#archiver.pair?.fork.isProven === true
  }

  onLeaving(): void {
    this.#isLeaving = true
  }

  onProbed(answer: Announcement, askedMs: number): void {
    this.#archiver.onProbed(answer, askedMs)
  }

  onHeard(other: Announcement): void {
    this.#archiver.onHeard(other)
  }

  /** Returns the listing with the members that only the archive can vouch for. */
  onRegistryConsulted(own: Registration, listing: Listing | null): Listing | null {
    this.#archiver.roster.onRegistered(own)
    return listing?.members.length === 0
      ? { ...listing, members: this.applicant.lockedOut }
      : listing
  }

  /** For a survivor whose lookup has failed: what an empty replica that reads the registry has found there (U20). */
  get borrowedListing(): Listing | null {
    const { nowMs, ensembleId } = this.#state
    if (!this.#isSurvivor) return null
    const reader = this.#discovered.introduced.find(
      ({ hasData, ownership, atMs }) =>
        !hasData && ownership && ownership.isHeadFailing !== true && nowMs - atMs <= freshProbeMs,
    )
    if (reader === undefined) return null
    const entries = reader.sightings.map(({ directoryId, address }) => ({
      directoryId,
      addresses: [address],
    }))
    return { owners: [ensembleId], members: [], entries, isPartial: true }
  }

  /** Warns if this peer stops now as the last leader, and its last writes are not in the archive. */
  warnIfUnfinished(): void {
    this.#archiver.warnIfUnfinished()
  }

  /** Only a peer that cannot serve, or a leader that misses something, reads the registry. A settled ensemble does not. */
  step({ hasData, synced, hearsLeader, needsEntries }: Standing): void {
    const isSearching = synced.is
      ? this.awaitsHead && !this.#isLeaving
      : this.#watch(hasData, synced.sinceMs, hearsLeader)
    this.#isSurvivor = hasData && isSearching && !synced.is
    this.#useRegistry(isSearching ? 'search' : needsEntries ? 'list' : 'none', synced.is)
  }

  /** Lets a peer without a leader watch the head, and returns true if it does. An ordinary election causes no request. */
  #watch(hasData: boolean, leaderlessSinceMs: number, hearsLeader: boolean): boolean {
    if (hasData && this.#state.nowMs - leaderlessSinceMs < leaderlessMs) return false
    if (hearsLeader && this.#discovered.hasRegistry) this.applicant.restartHold()
    // The time without a leader begins again whenever an empty peer finds an ensemble, or loses it.
    const hasMissedOwner = this.applicant.ownerSeenMs > leaderlessSinceMs + silentAddressMs
    const hasMissedSurvivor =
      !this.applicant.hasSeenClosedHead &&
      hasUnreachedSurvivor(this.#discovered, this.#options.directoryId)
    const isCutOff = hasMissedOwner || hasMissedSurvivor
    const isStray = this.#discovered.hasRegistry && !hasData && isCutOff
    const yields = this.#discovered.isUnreached ? 'unreached' : isStray ? 'stray' : undefined
    this.applicant.watch(this.#mayStartEmpty, yields)
    return true
  }

  /** Tells the lookups what to do with the registry, and how urgent that is. */
  #useRegistry(use: RegistryUse, hasLeader: boolean): void {
    const { nowMs } = this.#state
    if (!this.#discovered.hasRegistry) return
    this.#pausedSinceMs =
      hasLeader && use === 'search' ? Math.min(this.#pausedSinceMs, nowMs) : Infinity
    const waitsLong = hasLeader
      ? nowMs - this.#pausedSinceMs >= longWaitMs
      : this.applicant.isSparing
    this.#discovered.registryUse = use
    this.#discovered.isSparing = use === 'list' || (use === 'search' && waitsLong)
  }

  /** Returns the action as the archive allows it, or `null` if it must wait. */
  clear(action: RecoveryAction, isClosing: boolean): RecoveryAction | null {
    if (action.type !== 'bootstrap' && action.type !== 'recover') return action
    const { ensembleId } = action.type === 'bootstrap' ? action.configuration : action
    const seed = this.applicant.clear({
      ensembleId,
      mayStartEmpty: this.#mayStartEmpty,
      isClosing,
    })
    if (seed === null) return null
    if (action.type === 'recover')
      return { ...action, ...seed, epoch: Math.max(action.epoch, seed.epoch ?? 0) }
    if (seed.ensembleId === undefined) return action
    // An owner that has uploaded nothing may still run. It no longer serves, so its replicas must join this ensemble (F17).
    const claimed = { ensembleId: seed.ensembleId, supersedes: this.applicant.owners }
    return { ...action, configuration: { ...action.configuration, ...claimed } }
  }

  /** The same for the choice of a peer without data. */
  clearChoice(choice: Choice): Choice {
    if (choice.type !== 'bootstrap') return choice
    const cleared = this.clear(choice, false)
    if (cleared?.type === 'bootstrap') return cleared
    return {
      type: 'wait',
      obstacle: { type: 'bootstrap-pending', count: choice.configuration.members.length },
    }
  }

  /** Returns the status of a peer that is not ready. */
  reasonOf(obstacle: Obstacle): Reason {
    const registry = this.#discovered.hasRegistry ? this.#state.options.archive : undefined
    const outage = registry && describeRegistryOutage(obstacle, registry.label)
    if (outage) return notRoutine(outage, null)
    const reason = this.#reasonFor(obstacle) ?? reasonOf(obstacle)
    const isCutOff = ['bootstrap-pending', 'recovery-pending', 'recovery-blocked'].includes(
      obstacle.type,
    )
    const mayRun = !this.applicant.hasSeenClosedHead && !this.applicant.isRestoring
    const unreached = isCutOff && mayRun && describeUnreached(this.#discovered, this.#options)
    if (!unreached) return reason
    const { wait } = this.applicant
    const onlyWaits = obstacle.type !== 'recovery-blocked' && !needsAttention(wait)
    return notRoutine(describeCutOff(unreached, onlyWaits ? null : reason), null)
  }

  /** Returns the status of a peer that is about to bootstrap or recover, if the archive delays or replaces that. */
  #reasonFor(obstacle: Obstacle): Reason | null {
    const { wait, hasSeenChain } = this.applicant
    if (obstacle.type === 'bootstrap-pending')
      return wait ?? (hasSeenChain ? notRoutine(describePendingRestore(0), null) : null)
    if (obstacle.type === 'recovery-blocked' && obstacle.blocker.type === 'all-stores-corrupt')
      return wait && notRoutine(describe(obstacle), wait)
    if (obstacle.type !== 'recovery-pending') return null
    if (wait !== null && (obstacle.inMs === 0 || needsAttention(wait))) return wait
    const isRestore = obstacle.how === 'bootstrap' && hasSeenChain
    return notRoutine(isRestore ? describePendingRestore(obstacle.inMs) : describe(obstacle), null)
  }
}

/** Returns true if the archive's reason is the cause of a wait, and not a step that every recovery takes. */
function needsAttention(wait: Reason | null): boolean {
  return wait !== null && wait.routineStep === null && wait.isHold !== true
}

/** `other` is a second cause, which would remain if the unreached members have crashed. */
function describeCutOff({ fact, remedy }: Unreached, other: Reason | null): string {
  if (other !== null)
    return `${fact}${remedy === null ? '' : `: if they run, ${remedy}`}; ${other.reason}`
  if (remedy === null) return fact
  return `${fact}, and waits until the previous replicas have certainly stopped. After a crash that takes 15 to 40 s; if they still run, ${remedy}`
}

/** Puts a problem before another reason. The whole is not routine, even if that reason is. */
function notRoutine(problem: string, other: Reason | null): Reason {
  return { reason: other === null ? problem : `${problem}; ${other.reason}`, routineStep: null }
}
