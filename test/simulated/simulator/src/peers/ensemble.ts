/**
 * A simulated ensemble: the peers (`Member`), their network, and the oracle that checks the invariants. Its methods
 * inject faults, such as crashes and corruption. The run's scenario decides when they are called.
 */
import {
  type Effect,
  type Event,
  type Limits,
  type Member as MemberOfList,
  type PeerId,
  type Timing,
} from '@conclave/core/internal'
import { Random, millisecondUs, secondUs, type Microseconds, type Scheduler } from '@conclave/sim'
import { FaultAtlas, type CorruptionBound } from './fault-atlas.ts'
import type { Coverage } from '../oracle/coverage.ts'
import type { Mark } from '../kernel/marks.ts'
import type { CrashPoint } from './crash-points.ts'
import type { DiskProfile } from '../disk/disk.ts'
import type { LogRot } from '../disk/log-rot.ts'
import type { Machine } from '../kernel/machine.ts'
import { Member, type StoreLoss } from './member.ts'
import type { ClockProfile } from './member-clock.ts'
import type { StepProfile } from './member-dependencies.ts'
import type { Parting } from '../network/link.ts'
import { Network, type NetworkProfile } from '../network/network.ts'
import { Oracle } from '../oracle/oracle.ts'
import { isBeforeFounding, restoredLog } from '../disk/restored-log.ts'
import { shuffled } from '../network/partitions.ts'
import { ChunkRegistry, type SnapshotRot } from '../disk/stored-snapshot.ts'
import type { Trace } from '../kernel/trace.ts'

/** The size, limits and environment of an ensemble. Part of a scenario. */
export interface EnsembleProfile {
  readonly members: readonly MemberOfList[]
  /** The peers that start outside the configuration, and can be added later. All others are "founders". */
  readonly guests: readonly PeerId[]
  readonly limits: Limits
  readonly timing: Timing
  readonly network: NetworkProfile
  readonly disk: DiskProfile
  readonly step: StepProfile
  /** One for each member, in the same order. */
  readonly clocks: readonly ClockProfile[]
  readonly damage: CorruptionBound
  /** True if every founder begins with a directory that was restored from the same backup. */
  readonly isRestored: boolean
}

/** A crash that waits for the peer to reach a point in the protocol, such as sending an ACK. See `crashAt`. */
export interface ArmedCrash {
  readonly point: CrashPoint
  readonly parting: Parting
  readonly everyone: boolean
  readonly withinUs: Microseconds
  readonly downUs: Microseconds
}

/** A pause that waits for such a point. See `pauseAt`. */
export interface ArmedPause {
  readonly point: CrashPoint
  readonly withinUs: Microseconds
  readonly forUs: Microseconds
}

/** A crash, and then `times` more, each soon after a start. */
export interface BootCrashes {
  readonly times: number
  readonly aliveUs: Microseconds
  readonly parting: Parting
  readonly downUs: Microseconds
}

/**
 * The peers that run after the faults: all, or only a random quorum (the `core`). With `connected-core` all run, but at
 * first only a random quorum is fully connected.
 */
export type Survivors = 'everyone' | 'core' | 'connected-core'

/** The kind of corruption to stored data, and its place. */
export type Rot =
  | { readonly place: 'log'; readonly kind: LogRot }
  | { readonly place: 'snapshot'; readonly kind: SnapshotRot }

/** Simulates the applications. Receives the effects for them. */
export interface ApplicationListener {
  onEffect(member: Member, effect: Effect): void
  onStepped(member: Member, events: readonly Event[]): void
  onStopped(member: Member): void
}

export interface EnsembleDependencies {
  readonly seed: number
  readonly profile: EnsembleProfile
  readonly machine: Machine
  readonly scheduler: Scheduler
  readonly trace: Trace
  /** Observes the run like the invariants. */
  readonly coverage: Coverage
}

const silentApplications: ApplicationListener = {
  onEffect: () => undefined,
  onStepped: () => undefined,
  onStopped: () => undefined,
}

export class Ensemble {
  readonly members: ReadonlyMap<PeerId, Member>
  readonly network: Network
  readonly oracle: Oracle
  applications: ApplicationListener = silentApplications
  readonly #dependencies: EnsembleDependencies
  /** Limits how many stores are lost or corrupt at the same time. */
  readonly atlas: FaultAtlas
  readonly #restartRandom: Random
  readonly #bootCrashes = new Map<PeerId, BootCrashes>()
  /** The end of the longest downtime of each member. Starts before it are ignored. */
  readonly #downUntil = new Map<PeerId, Microseconds>()
  #alive: readonly Member[]
  #faultsOver = false

  constructor(dependencies: EnsembleDependencies) {
    this.#dependencies = dependencies
    const { seed, profile, machine, scheduler, trace, coverage } = dependencies
    this.#restartRandom = new Random(seed, 'restart')
    const founders = profile.members.filter(({ id }) => !profile.guests.includes(id))
    const backup = profile.isRestored ? restoredLog(machine.codec, founders) : []
    const chunks = new ChunkRegistry()
    const members = new Map<PeerId, Member>()
    this.members = members
    for (const [index, self] of profile.members.entries()) {
      const { limits, timing } = profile
      const { id } = self
      const { codec } = machine
      const member = new Member({
        seed,
        options: { id, members: listOf(self, founders), codec, limits, timing },
        machine,
        scheduler,
        network: () => this.network,
        oracle: () => this.oracle,
        trace,
        chunks,
        disk: profile.disk,
        backup: founders.includes(self) ? backup : [],
        step: profile.step,
        clock: profile.clocks[index] ?? { rate: 1, offsetMs: 0, wallOffsetMs: 0 },
        listener: {
          onEffect: (from, effect) => this.applications.onEffect(from, effect),
          onStepped: (from, events) => this.applications.onStepped(from, events),
          onStopped: (from) => this.applications.onStopped(from),
          onHealed: (peer) => members.get(peer)?.noteHealed(),
          onStarted: (started) => this.#onStarted(started),
          onFailed: (failed) => this.#startSoon(failed, this.#restartRandom.exponential(secondUs)),
          reached: (mark) => coverage.reach(mark),
        },
      })
      members.set(id, member)
    }
    this.#alive = [...members.values()]
    this.oracle = new Oracle({
      scheduler,
      codec: machine.codec,
      peers: members,
      founders,
      maxCounter: profile.limits.maxCounter,
      watchers: [coverage],
    })
    this.atlas = new FaultAtlas(this.#alive, profile.damage, this.oracle)
    this.network = new Network({
      seed,
      peers: [...members.keys()],
      scheduler,
      profile: profile.network,
      listener: {
        onLinkUp: (to, peer) => members.get(to)?.push({ type: 'link-up', peer }),
        onLinkDown: (to, peer, reason) => {
          members.get(to)?.push({ type: 'link-down', peer, reason })
        },
        onMessages: (to, from, messages) => {
          const member = members.get(to)
          for (const message of messages) member?.push({ type: 'message-received', from, message })
        },
      },
    })
  }

  /**
   * The peer that leads an established epoch, or `null`. If there are several, the highest epoch.
   */
  get leader(): Member | null {
    let leader: Member | null = null
    for (const member of this.members.values()) {
      const status = member.view?.status
      if (status?.role !== 'leader' || status.phase !== 'broadcast') continue
      const best = leader?.view?.status.epoch ?? -1
      if (status.epoch > best) leader = member
    }
    return leader
  }

  start(): void {
    for (const member of this.members.values()) this.#startSoon(member, 0)
  }

  crash(member: Member, parting: Parting, downUs: Microseconds): void {
    member.crash(parting)
    this.#startSoon(member, downUs)
  }

  /**
   * Crashes the member when it next reaches the point, if that happens within `withinUs`. With
   * `everyone`, all members crash at that moment, as in a power failure.
   */
  crashAt(member: Member, { point, parting, everyone, withinUs, downUs }: ArmedCrash): void {
    const onReached = (): void => {
      this.reached('crashed-at-point')
      const all = everyone ? [...this.members.values()] : [member]
      for (const one of all) this.crash(one, parting, downUs)
    }
    const cancel = member.armed.begin({ point, action: 'crash', onReached })
    this.#dependencies.scheduler.after(withinUs, cancel)
  }

  /** Pauses the member when it next reaches the point, if that happens within `withinUs`. */
  pauseAt(member: Member, { point, withinUs, forUs }: ArmedPause): void {
    const { scheduler } = this.#dependencies
    const onReached = (): void => {
      this.reached('paused-at-point')
      member.pauseUntil(scheduler.now + forUs)
    }
    scheduler.after(withinUs, member.armed.begin({ point, action: 'pause', onReached }))
  }

  /** Crashes the member, and again soon after each of its next starts. */
  crashBoots(member: Member, crashes: BootCrashes): void {
    // If a crash loop is already in progress, keep the loop with more crashes left.
    const left = this.#bootCrashes.get(member.id)?.times ?? 0
    if (left < crashes.times) this.#bootCrashes.set(member.id, crashes)
    this.crash(member, crashes.parting, crashes.downUs)
  }

  #onStarted(member: Member): void {
    const crashes = this.#bootCrashes.get(member.id)
    if (crashes === undefined) return
    const { times, aliveUs, parting, downUs } = crashes
    if (times > 1) this.#bootCrashes.set(member.id, { ...crashes, times: times - 1 })
    else this.#bootCrashes.delete(member.id)
    const { incarnation } = member
    this.#dependencies.scheduler.after(this.#restartRandom.integer(0, aliveUs), () => {
      if (this.#faultsOver || member.incarnation !== incarnation || !member.isRunning) return
      this.reached('crashed-in-boot')
      this.crash(member, parting, downUs)
    })
  }

  /** Counts a rare situation that this run has reached, for the coverage statistics. */
  reached(mark: Mark): void {
    this.#dependencies.coverage.reach(mark)
  }

  /** Asks the member to close, as its application would. It starts again later. */
  close(member: Member, downUs: Microseconds): void {
    if (!member.isRunning) return
    member.close()
    this.#startSoon(member, downUs)
  }

  /** Destroys the member's store, if `FaultAtlas` allows that. */
  loseStore(member: Member, how: StoreLoss, downUs: Microseconds): void {
    if (!this.atlas.mayCorrupt(member, how)) return
    member.loseStore(how)
    this.#startSoon(member, downUs)
  }

  /**
   * Corrupts stored data of the member, which it will find later. Returns a description, or `null`.
   */
  rot(member: Member, place: Rot, choice: number): string | null {
    if (!this.atlas.mayCorrupt(member, 'damage')) return null
    const { disk } = member
    const hit =
      place.place === 'log' ? disk.rotLog(place.kind, choice) : disk.rotSnapshot(place.kind, choice)
    if (hit !== null) this.reached(`rot-${place.kind}`)
    return hit
  }

  /**
   * Ends all faults and starts all members. With `core`, only a random quorum of the members that
   * still have their data is started; the others stay down for good. Members with undetected corruption
   * restart, because only a start reads everything.
   */
  heal(survivors: Survivors): void {
    this.#faultsOver = true
    if (survivors === 'core' && this.canRecover) this.#alive = this.#drawCore()
    const alive = new Set(this.#alive)
    this.network.heal()
    for (const member of this.members.values()) {
      member.armed.clear()
      member.clock.resumeApp()
      member.resume()
      member.disk.heal()
      if (!alive.has(member)) member.crash('reset')
      else {
        if (member.disk.isRotten) member.crash('reset')
        this.#startSoon(member, 0)
      }
    }
  }

  /**
   * Ends all faults and picks a random quorum, which stays fully connected. Randomly blocks traffic to and from the
   * remaining peers, until `heal` is called. Returns the quorum.
   */
  connectCore(): readonly Member[] {
    this.heal('everyone')
    const random = new Random(this.#dependencies.seed, 'survivors', 2)
    const core = this.#drawCore()
    const others = [...this.members.values()].filter((member) => !core.includes(member))
    for (const { id } of others) {
      for (const remote of [...this.members.keys()].filter((one) => one !== id)) {
        if (random.chance(0.6)) this.network.block(id, remote)
        if (random.chance(0.6)) this.network.block(remote, id)
      }
    }
    return core
  }

  /** The members that run or will start: all of them, until the faults have ended. */
  get alive(): readonly Member[] {
    return this.#alive
  }

  /** True if a quorum still has what was committed. */
  get canRecover(): boolean {
    return !isBeforeFounding(this.oracle.committed.end) && this.atlas.hasQuorum
  }

  #drawCore(): readonly Member[] {
    const random = new Random(this.#dependencies.seed, 'survivors')
    return this.atlas.coreOf(shuffled(random, this.atlas.whole))
  }

  /**
   * Starts the member after 0.5 to 1.5 times `downUs`, or within 100 ms once the faults have ended. The start is
   * dropped if the member has restarted meanwhile or must stay down. It is retried if the member is still closing, or
   * its disk is full.
   */
  #startSoon(member: Member, downUs: Microseconds): void {
    const delay = Math.floor(downUs * (0.5 + this.#restartRandom.unit()))
    const { incarnation } = member
    const { scheduler } = this.#dependencies
    const startsAt = scheduler.now + (this.#faultsOver ? Math.min(delay, 100_000) : delay)
    const downUntil = Math.max(startsAt, this.#downUntil.get(member.id) ?? 0)
    this.#downUntil.set(member.id, downUntil)
    scheduler.at(startsAt, () => {
      if (member.incarnation !== incarnation || !this.#alive.includes(member)) return
      if (!this.#faultsOver && scheduler.now < (this.#downUntil.get(member.id) ?? 0)) return
      // The member is still closing: try again later.
      if (member.isRunning) {
        if (downUs > 0) this.#startSoon(member, downUs)
      } else if (member.disk.failures.isFull(scheduler.now)) {
        this.reached('open-without-space')
        this.#startSoon(member, 200 * millisecondUs)
      } else member.start()
    })
  }
}

/** Returns the list of members that a peer starts with: the founders and itself. */
function listOf(self: MemberOfList, founders: readonly MemberOfList[]): readonly MemberOfList[] {
  return founders.includes(self) ? founders : [...founders, self]
}
