/**
 * Finds out whether the voters of an ensemble with a registry can use the archive, before a failover depends on that. A
 * follower would otherwise make no request. On a database, the checks also keep its connection open, which outlasts a new password.
 *
 * Invariant U17: a voter that could not continue after the loss of another says so.
 */
import { causeOf } from '../../../ensemble/cause.ts'
import { isPair } from '../../../ensemble/pair.ts'
import type { PeerId } from '../../../ids.ts'
import type { Announcement } from '../../../step/announcement.ts'
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import { rememberMs } from '../../support/timing.ts'
import type { Lease } from '../ownership/lease.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { headIdOf, ownPairingIn } from './head-identity.ts'
import { paceOf } from '../support/timing.ts'

interface CheckParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly lease: Lease | null
}

/** The interval between the checks of a leader that needs a proof. */
const proofRetryMs = 1_000

export class AccessCheck {
  readonly #parts: CheckParts
  readonly #answered = { onAnswer: () => this.#onChecked() }
  /** The last check, with the version of the configuration then. `headId` is `null` if the head has no casting vote. */
  #last: {
    readonly atMs: number
    readonly version: number | undefined
    readonly failure: string | undefined
    readonly headId: string | null | undefined
  } | null = null
  /** When each member has said that its requests fail, unless it has taken that back. */
  readonly #failingMs = new Map<PeerId, number>()
  #needsProof = false

  constructor(parts: CheckParts) {
    this.#parts = parts
  }

  /** Why this peer cannot use the head. */
  get failure(): string | undefined {
    return this.#parts.access.failure ?? this.#last?.failure
  }

  /** True on an observer of three or more voters, until a check has proved its access. It checks only while its leader has no lease. */
  get isUnproven(): boolean {
    const { state, zab } = this.#parts
    return zab.isFollowing && !state.isVoter && state.voters.length > 2 && this.#last === null
  }

  /** When a request has last proved that this peer can use the head. */
  get provenMs(): number {
    return this.#parts.access.provenMs
  }

  /** Another voter that cannot. A follower hears only from its leader. */
  get failingVoter(): PeerId | undefined {
    const { state, zab } = this.#parts
    const heard = zab.isFollowing ? [zab.followed] : state.voters
    return heard.find(
      (id) => id !== state.id && state.nowMs - (this.#failingMs.get(id) ?? -Infinity) < rememberMs,
    )
  }

  /** True if the head that this peer has last seen is not the one that its pair names, as after a restart of a database. */
  get hasOtherHead(): boolean {
    const { state, zab } = this.#parts
    const headId = zab.isFollowing ? this.#last?.headId : this.#headId
    if (headId === undefined) return false
    return headId === null || !causeOf(state.configurations.committed).headIds.includes(headId)
  }

  onProbed({ ensembleId, id, ownership }: Announcement): void {
    const { state } = this.#parts
    if (ensembleId !== state.ensembleId) return
    if (ownership?.isHeadFailing === true && state.voters.includes(id))
      this.#failingMs.set(id, state.nowMs)
    else this.#failingMs.delete(id)
  }

  /** Makes a leader check in its next step, unless a request has given it a proof since that time. */
  demandProof(sinceMs: number): void {
    this.#needsProof ||= this.provenMs < sinceMs
  }

  /** `isOwning` is true on a leader that serves, and has read its head. */
  step(isOwning: boolean, isAppending: boolean): void {
    const { state, zab, options, access, lease } = this.#parts
    const isPaired = state.voters.length === 2
    const needsProof = this.#needsProof
    this.#needsProof = false
    if (!zab.isFollowing) {
      this.#noteOwnRequests()
      if (isOwning && needsProof) access.read('check', proofRetryMs)
      // The leader's renewals are checks too, but a pair has no vote from a restart of its database until the next one.
      // An append notices that too.
      if (isOwning && isPaired && options.isDatabase && !isAppending)
        access.read('check', paceOf(options).checkMs.pair)
      return
    }
    // One of two that has stalled is an observer for a while, and must not lose its connection meanwhile.
    const mayBeNeeded = (options.isDatabase && state.voters.length < 3) || lease?.hasLeaderNone
    if (!state.isVoter && mayBeNeeded !== true) {
      this.#last = null
      return
    }
    if (state.nowMs >= this.#dueMs) access.read('check', 0, this.#answered)
  }

  /** A failure stays until a request proves that this peer may write. Neither a plain read nor a new role does. */
  #noteOwnRequests(): void {
    const { access } = this.#parts
    const { failure, reading, provenMs, failedMs } = access
    if (failure !== undefined) {
      this.#last = { atMs: failedMs, version: undefined, failure, headId: undefined }
    } else if (this.#last?.failure === undefined ? reading !== undefined : provenMs > failedMs) {
      this.#last = null
    }
  }

  get #dueMs(): number {
    const { state, options, lease } = this.#parts
    const { committed } = state.configurations
    const { checkMs, retryMs } = paceOf(options)
    const last = this.#last
    if (last === null) return -Infinity
    if (last.failure !== undefined || lease?.hasLeaderNone === true) return last.atMs + retryMs
    const isOutdated = last.version !== committed?.version && isPair(committed) && this.hasOtherHead
    return isOutdated
      ? -Infinity
      : last.atMs + checkMs[state.voters.length === 2 ? 'pair' : 'larger']
  }

  get #headId(): string | null | undefined {
    const { state, options, access } = this.#parts
    if (access.reading === undefined) return undefined
    const { head } = access.reading
    const pairing = head && ownPairingIn(head, state.ensembleId)
    return pairing ? headIdOf(pairing, options.origin) : null
  }

  #onChecked(): void {
    const { state, access } = this.#parts
    const { failure, reading } = access
    // The request was forgotten.
    if (failure === undefined && reading === undefined) return
    const version = state.configurations.committed?.version
    this.#last = { atMs: state.nowMs, version, failure, headId: this.#headId }
  }
}
