/**
 * What a peer with `volumes=false` does besides: it starts a lost ensemble again, and gives way to a successor.
 *
 *   restart-plan.ts  whether the replicas may start again, and which of them does it
 *   restart-hold.ts  how long they have agreed on that
 *   clearance.ts     when a peer may vote after a start, or after it has agreed
 *   lineage.ts       which of two ensembles continues
 *   epochs.ts        where the epochs of a new ensemble begin
 *
 * Invariants F14 to F18: docs/internals/PROTOCOL.md.
 */
import type { Configuration, MemberAddress } from '../ensemble/configuration.ts'
import type { Random } from '../random.ts'
import type { Announcement, HealingClaims } from '../step/announcement.ts'
import type { FormationOptions } from '../step/recovered-state.ts'
import type { Reopening } from '../step/reopening.ts'
import type { Zab } from '../zab/zab.ts'
import { foundersAmong, renewalCause } from './bootstrap.ts'
import type { Heard } from './discovered-peers.ts'
import type { Doubt, Obstacle, RestartBlock } from './obstacle.ts'
import { leaderlessMs, takeBackMs } from './timing.ts'
import { doubtOf, possibleRivals } from './clearance.ts'
import { bootstrapEpoch, clockEpochOf, epochsSkippedByRestart, recoveredIdOf } from './epochs.ts'
import { Hold, type HoldParts, type Pending } from './restart-hold.ts'
import { beats } from './lineage.ts'

export interface HealingParts extends HoldParts {
  readonly zab: Zab
  readonly random: Random
  readonly options: FormationOptions
}

/** What the peer must do now. */
export type Remedy = Reopening | { readonly type: 'found'; readonly configuration: Configuration }

export class Healing {
  readonly #parts: HealingParts
  readonly #hold: Hold
  /** `null` while the peer is synced with a leader. */
  #restart: Pending | RestartBlock | null = null
  /** A replica of an ensemble that beats this peer's; one with a leader, if there is one. */
  #successor: Heard | undefined
  /** Since when the peer has had reason not to vote, and what keeps it from voting again; `null` while it may vote. */
  #withheld: { readonly sinceMs: number; readonly doubt: Doubt | null } | null
  /** When a leader was last known. */
  #ledMs: number | undefined
  #heardEpoch = 0
  #wallMs = 0

  constructor(parts: HealingParts) {
    this.#parts = parts
    this.#hold = new Hold(parts)
    this.#withheld = parts.state.isBound
      ? { sinceMs: -Number.MAX_VALUE, doubt: { type: 'no-lookup' } }
      : null
  }

  get claims(): HealingClaims {
    const { state, options } = this.#parts
    return {
      view: this.#hold.view,
      holdMs: this.#hold.holdMs,
      hasAgreed: this.pending?.inMs === 0,
      isDamaged: state.damaged !== null,
      isSuperseded: options.isSuperseded,
      heardEpoch: this.#heardEpoch,
      clockEpoch: clockEpochOf(this.#wallMs),
    }
  }

  get mayVote(): boolean {
    return this.#withheld === null
  }

  /** The restart whose time runs. */
  get pending(): Pending | null {
    return this.#restart !== null && 'actor' in this.#restart ? this.#restart : null
  }

  /** The addresses that must be probed for it. */
  get watched(): readonly MemberAddress[] {
    return this.#hold.addresses
  }

  step(own: Announcement, wallMs: number): Remedy | null {
    const { introduced } = this.#parts.discovered
    this.#wallMs = wallMs
    this.#raiseEpochs(own, introduced)
    const successors = introduced.filter((one) => beats(one, own))
    this.#successor = successors.find((one) => this.#isLed(one)) ?? successors[0]
    const keepsFiles = this.#parts.options.hasSetAside === true && !own.hasData
    if (own.leader !== 0 || keepsFiles) this.#hold.end()
    this.#restart = own.leader !== 0 || keepsFiles ? null : this.#hold.step(own)
    this.#decideVote(own)
    if (own.isLeaving) return null
    if (keepsFiles) return this.#maybeTakeBack(introduced)
    return this.#maybeSetAside(own) ?? this.#maybeRestart(own)
  }

  /** Returns what the peer waits for, given what it would wait for with volumes. */
  amend(obstacle: Obstacle | null): Obstacle | null {
    const { pending } = this
    const restart = this.#restart
    const doubt = this.#withheld?.doubt ?? null
    const isLost = obstacle?.type === 'leaderless' || obstacle?.type === 'seen-data'
    if (this.#successor?.leader) return { type: 'superseded', by: this.#successor.ensembleId }
    // A first bootstrap does not wait that long.
    if (pending !== null && (isLost || pending.type === 'recover')) {
      const { type: how, actor, inMs } = pending
      return { type: 'restarting', how, address: actor.address, inMs }
    }
    const hasQuorum = obstacle?.type === 'leaderless' && obstacle.hasQuorum
    if (isLost && !hasQuorum && restart !== null && !('actor' in restart)) {
      const missing = obstacle.type === 'leaderless' ? obstacle.missing : []
      return { type: 'restart-blocked', missing, block: restart }
    }
    if (doubt !== null && (hasQuorum || obstacle?.type === 'joining')) {
      return { type: 'doubting', doubt }
    }
    return obstacle
  }

  /** F18: the next epoch that this peer chooses is above all that it has heard of. A winner ends a lower one (F17). */
  #raiseEpochs(own: Announcement, introduced: readonly Heard[]): void {
    const { state, zab } = this.#parts
    for (const { epoch, healing } of [own, ...introduced]) {
      this.#heardEpoch = Math.max(this.#heardEpoch, epoch, healing?.heardEpoch ?? 0)
    }
    const clocks = [own, ...introduced].map(({ healing }) => healing?.clockEpoch ?? 0)
    state.knownEpoch = own.hasData ? this.#heardEpoch : bootstrapEpoch(clocks, this.#heardEpoch) - 1
    const isOutbid = introduced.some((one) => beats(own, one) && one.epoch >= own.epoch)
    if (isOutbid && own.leader !== 0) zab.endEpoch()
  }

  #decideVote(own: Announcement): void {
    const { state, zab, discovered, options } = this.#parts
    const { nowMs } = state
    // A successor that starts at the same moment may have seen this peer without its number, and taken its own (F16).
    const isBeaten =
      this.#successor !== undefined ||
      (own.leader === 0 && possibleRivals(discovered, nowMs).some((one) => beats(one, own)))
    if (isBeaten || this.pending?.inMs === 0 || options.isSuperseded) {
      this.#withheld = { sinceMs: nowMs, doubt: null }
      zab.resign()
    } else if (this.#withheld !== null) {
      const { sinceMs } = this.#withheld
      const doubt = doubtOf(own, discovered, sinceMs, nowMs)
      this.#withheld = doubt === null ? null : { sinceMs, doubt }
    }
  }

  #isLed({ leader, atMs }: Heard): boolean {
    return leader !== 0 && this.#parts.state.nowMs - atMs < leaderlessMs
  }

  /**
   * F17: the files stay in use until the successor serves above their epoch. A successor without `volumes=false` never raises
   * its epoch for that, so it is not waited for.
   */
  #maybeSetAside(own: Announcement): Remedy | null {
    const successor = this.#successor
    if (successor === undefined || !this.#isLed(successor)) return null
    if (successor.healing !== undefined && successor.epoch <= own.epoch) return null
    return { type: 'set-aside', successorId: successor.ensembleId }
  }

  /** F15: files that are set aside may be the only data if the successor is lost before this peer has synced. */
  #maybeTakeBack(introduced: readonly Heard[]): Remedy | null {
    const { nowMs } = this.#parts.state
    if (this.#ledMs === undefined || introduced.some((one) => this.#isLed(one))) this.#ledMs = nowMs
    return nowMs - this.#ledMs >= takeBackMs ? { type: 'take-back' } : null
  }

  #maybeRestart(own: Announcement): Remedy | null {
    const { state, random, discovered, voterCount } = this.#parts
    const { pending } = this
    if (pending?.inMs !== 0 || !pending.isConfirmed || pending.actor.boot !== own.boot) return null
    if (pending.type === 'recover') {
      const ensembleId = recoveredIdOf(this.#wallMs, random.uint32())
      return { type: 'recover', ensembleId, epoch: state.epochFloor + epochsSkippedByRestart }
    }
    // Some replicas may still name an ensemble whose data is lost. Empty replicas join the lowest id, so the new id must be below those.
    const entered = [own, ...discovered.heard].map((one) => one.ensembleId || Infinity)
    const ensembleId = Math.max(1, random.identifier() % Math.min(...entered))
    const members = foundersAmong(pending.listed, voterCount)
    const configuration = { ensembleId, version: 1, members, cause: renewalCause, supersedes: [] }
    return { type: 'found', configuration }
  }
}
