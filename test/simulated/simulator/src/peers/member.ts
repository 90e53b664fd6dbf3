/**
 * One peer of a simulated ensemble: the core (the protocol's pure state machine), a disk, a clock, and the loop that a
 * real peer's driver runs around the core.
 *
 * Incoming events are queued. Each step passes a clock tick and the queued events to the core, which returns effects,
 * such as sends and appends. These are performed in random order, except that disk effects keep theirs. A crash loses
 * the core, the queue and unsynced data. During a pause, events pile up in the queue.
 *
 * The peer reports what it does to the *oracle*, which checks the invariants.
 */
import {
  noPage,
  type CallId,
  type CoreView,
  type Effect,
  type Event,
  type PageEnd,
  type PeerId,
  type RecentChanges,
  type SessionId,
  type Zxid,
} from '@conclave/core/internal'
import { hash, Random, type Microseconds } from '@conclave/sim'
import { isEventAt, isEffectAt, type CrashPoint } from './crash-points.ts'
import { Disk } from '../disk/disk.ts'
import { isForDisk } from '../disk/disk-effects.ts'
import type { Network } from '../network/network.ts'
import type { LogImage } from '../disk/log-image.ts'
import { stepCore, type SimulatedCore } from '../kernel/machine.ts'
import { MemberClock } from './member-clock.ts'
import type { MemberDependencies } from './member-dependencies.ts'
import type { Parting } from '../network/link.ts'
import type { ObservedPeer } from '../observed/observation.ts'
import { ActiveFaults } from '../kernel/active-faults.ts'
import type { StoredSnapshot } from '../disk/stored-snapshot.ts'
import { Violation } from '../kernel/violation.ts'

/**
 * How a store is lost: it is deleted, or quarantined as corrupt, or replaced by the backup that the
 * ensemble began with.
 */
export type StoreLoss = 'wipe' | 'damage' | 'restore'

/** A point at which the peer will crash or pause. */
interface ArmedPoint {
  readonly point: CrashPoint
  readonly action: 'crash' | 'pause'
  /** Performs the crash or pause. Called in the middle of a step. */
  readonly onReached: () => void
}

export class Member implements ObservedPeer {
  readonly id: PeerId
  readonly disk: Disk
  /**
   * The logs of the stores that this peer has lost. The peer is "amnesiac" until a leader has brought it up to date.
   */
  readonly #lost: LogImage[] = []
  readonly #dependencies: MemberDependencies
  readonly #random: Random
  /** Counts the starts, so that callbacks from before a restart can be ignored. */
  #incarnation = 0
  #core: SimulatedCore | null = null
  #view: CoreView | null = null
  #pending: Event[] = []
  #stepDue = false
  #pausedUntil: Microseconds = 0
  readonly clock: MemberClock
  /** Several points can be armed at once. All are cancelled when the peer stops. */
  readonly armed = new ActiveFaults<ArmedPoint>()
  /** The effects that remain after a pause in the middle of a step. */
  readonly interrupted = new InterruptedStep()
  #isClosing = false

  constructor(dependencies: MemberDependencies) {
    this.#dependencies = dependencies
    this.id = dependencies.options.id
    const { seed, scheduler, disk: profile } = dependencies
    this.#random = new Random(seed, 'step', this.id)
    this.clock = new MemberClock(dependencies.clock, scheduler)
    this.disk = new Disk({
      ...dependencies,
      peer: this.id,
      profile,
      onDurable: (records) => dependencies.oracle().onDurable(this, records),
      onFailed: (reason) => this.#onDiskFailed(reason),
      reached: (mark) => dependencies.listener.reached(mark),
    })
    this.disk.wipe(dependencies.backup)
  }

  get incarnation(): number {
    return this.#incarnation
  }

  get isRunning(): boolean {
    return this.#core !== null
  }

  get core(): SimulatedCore | null {
    return this.#core
  }

  /** The state of the core after its last step; `null` while the peer is down. */
  get view(): CoreView | null {
    return this.#view
  }

  get lost(): readonly LogImage[] {
    return this.#lost
  }

  get isAmnesiac(): boolean {
    return this.#lost.length > 0
  }

  get durable(): LogImage {
    return this.disk.durable
  }

  get appended(): LogImage {
    return this.disk.appended
  }

  get snapshot(): StoredSnapshot | null {
    return this.disk.snapshot
  }

  get snapshotEnd(): PageEnd {
    return this.disk.snapshot?.end ?? noPage
  }

  get nowMs(): number {
    return this.clock.nowMs
  }

  sessionDeadlineMs(session: SessionId): number | undefined {
    return this.#core?.sessionDeadlineMs(session)
  }

  get appliedUnderLease(): Zxid | undefined {
    const core = this.#core
    return core !== null && this.nowMs < core.reads.leaseEnd.nowMs
      ? core.replica.lastApplied
      : undefined
  }

  isCurrent(path: string | undefined): boolean {
    return this.#core?.reads.isCurrent(path, this.nowMs, this.clock.wallMs) === true
  }

  get recent(): RecentChanges | undefined {
    return this.#core?.recent
  }

  /** Opens the store, and runs with the recovered state. */
  start(): void {
    const { seed, options, machine, oracle, trace, scheduler, network, listener } =
      this.#dependencies
    this.#incarnation += 1
    this.#pending = []
    this.interrupted.take()
    this.#stepDue = false
    this.#pausedUntil = 0
    this.#isClosing = false
    this.armed.clear()
    trace.note(scheduler.now, this.id, `start ${this.#incarnation}`)
    const damage = this.disk.findCorruption()
    if (damage !== null) this.#quarantine(damage)
    // The peer was repairing a corrupt store, but stopped before the repair was durable. So it is amnesiac again.
    if (this.durable.damaged !== null && !this.isAmnesiac) this.#lost.push(this.durable)
    const incarnation = this.#incarnation
    const recovered = this.disk.open((event) => {
      if (incarnation === this.#incarnation) this.push(event)
    })
    const coreSeed = hash(seed, 'core', this.id, incarnation)
    this.#core = machine.createCore({ ...options, seed: coreSeed }, recovered)
    this.#view = this.#core.inspect()
    oracle().onStart(this, recovered)
    network().start(this.id)
    this.#scheduleTicks(incarnation)
    listener.onStarted(this)
  }

  /** Adds an event to the next step. */
  push(event: Event): void {
    if (this.#core === null) return
    const armed = this.armed.active.find(({ point }) => isEventAt(event, point))
    if (armed !== undefined) {
      this.armed.end(armed)
      armed.onReached()
      if (armed.action === 'crash') return
    }
    this.#pending.push(event)
    this.#scheduleStep()
  }

  #scheduleStep(): void {
    if (this.#stepDue) return
    this.#stepDue = true
    const { scheduler, step } = this.#dependencies
    const incarnation = this.#incarnation
    const delay = this.#random.exponential(step.batchUs)
    scheduler.after(delay, () => this.#stepWhenAwake(incarnation))
  }

  /** Returns true if a call waits for the next step. */
  hasPending(call: CallId): boolean {
    return this.#pending.some((event) => 'call' in event && event.call === call)
  }

  /** Loses the core and all unsynced data. `parting` says whether other peers see a connection reset or silence. */
  crash(parting: Parting): void {
    if (this.#core === null) return
    const { trace, scheduler } = this.#dependencies
    trace.note(scheduler.now, this.id, `crash, ${parting}`)
    this.disk.crash()
    this.#stop(parting, 'crash')
  }

  /** Crashes, and loses the store. */
  loseStore(how: StoreLoss): void {
    this.crash('silence')
    if (how === 'damage') this.#quarantine('found damaged')
    else this.#lose(how, () => this.disk.wipe(how === 'restore' ? this.#dependencies.backup : []))
  }

  /** Replaces the corrupt store by an empty one that contains the reason. */
  #quarantine(reason: string): void {
    this.#dependencies.listener.reached('damage-found')
    this.#lose(`set aside: ${reason}`, () => this.disk.damage(reason))
  }

  #lose(what: string, loss: () => void): void {
    const { trace, scheduler, oracle } = this.#dependencies
    trace.note(scheduler.now, this.id, what)
    this.#lost.push(this.disk.durable)
    loss()
    oracle().onStop(this, true)
  }

  /** Stops the peer after an I/O error. Returns false instead if a planted bug makes the peer ignore such errors. */
  #onDiskFailed(reason: string): boolean {
    const { trace, scheduler, machine, listener } = this.#dependencies
    if (machine.ignoresStorageFailures === true) return false
    trace.note(scheduler.now, this.id, `stops itself: ${reason}`)
    listener.reached('disk-refused')
    this.disk.crash()
    this.#stop('reset', 'crash')
    listener.onFailed(this)
    return true
  }

  /** Called when an established leader has brought the peer up to date. */
  noteHealed(): void {
    this.#lost.length = 0
  }

  /** Stops the peer's loop until this time, or the end of a longer pause. Network and disk continue. */
  pauseUntil(until: Microseconds): void {
    const { trace, scheduler } = this.#dependencies
    trace.note(scheduler.now, this.id, `pause until ${until}`)
    this.#pausedUntil = Math.max(this.#pausedUntil, until)
  }

  /** Ends a pause, if there is one. */
  resume(): void {
    this.#pausedUntil = 0
    if (this.#stepDue) {
      const incarnation = this.#incarnation
      this.#dependencies.scheduler.after(0, () => this.#stepWhenAwake(incarnation))
    }
  }

  /** Asks the peer to close, as its application would. */
  close(): void {
    if (this.#core === null) return
    this.#isClosing = true
    this.push({ type: 'close-requested' })
  }

  /** True from `close` until the next start. */
  get isClosing(): boolean {
    return this.#isClosing
  }

  #scheduleTicks(incarnation: number): void {
    const { scheduler, step } = this.#dependencies
    scheduler.after(step.tickUs, () => {
      if (incarnation !== this.#incarnation || this.#core === null) return
      if (!this.#stepDue) this.#stepWhenAwake(incarnation)
      this.#scheduleTicks(incarnation)
    })
  }

  #stepWhenAwake(incarnation: number): void {
    if (incarnation !== this.#incarnation || this.#core === null) return
    const { scheduler } = this.#dependencies
    if (scheduler.now < this.#pausedUntil) {
      this.#stepDue = true
      scheduler.at(this.#pausedUntil, () => this.#stepWhenAwake(incarnation))
      return
    }
    this.#stepDue = false
    if (this.#performEach(this.interrupted.take())) this.#step(this.#core)
  }

  #step(core: SimulatedCore): void {
    const { trace, scheduler, oracle, listener } = this.#dependencies
    const events: Event[] = [this.clock.tick(), ...this.#pending]
    this.#pending = []
    if (events.length > 1) for (const event of events) trace.event(scheduler.now, this.id, event)
    const before = this.#view ?? core.inspect()
    const effects = stepCore(core, events, this.id)
    // A tick without effects changes nothing that the checks can see.
    if (events.length === 1 && effects.length === 0) return
    const after = core.inspect()
    this.#view = after
    for (const effect of effects) {
      if (effect.type !== 'append-log') continue
      trace.effect(scheduler.now, this.id, effect)
      oracle().onAppend(this, effect.records)
      this.disk.perform(effect)
    }
    this.#reportHealedLearners(effects)
    oracle().onStep({ peer: this, events, effects, before, after })
    this.#performAll(effects, after.lastApplied > before.lastApplied)
    listener.onStepped(this, events)
  }

  /** Reports the peers that this established leader brings up to date in this step. */
  #reportHealedLearners(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.type !== 'send') continue
      if (!effect.messages.some((message) => message.type === 'up-to-date')) continue
      // A message on an outdated link never arrives, and its receiver may have lost its store in the meantime.
      const { network, listener } = this.#dependencies
      if (network().isShared(this.id, effect.to)) listener.onHealed(effect.to)
    }
  }

  /**
   * Performs the effects in random order. If the step reaches an armed point, the peer crashes or pauses after a random
   * number of them. `applies` is true if the step has applied txns.
   */
  #performAll(effects: readonly Effect[], applies: boolean): void {
    const order = drawOrder(effects, this.#random)
    const armed = this.armed.active.find(
      ({ point }) =>
        (applies && point === 'apply') || effects.some((effect) => isEffectAt(effect, point)),
    )
    if (armed === undefined) {
      this.#performEach(order)
      return
    }
    const cut = this.#random.integer(0, order.length)
    if (!this.#performEach(order.slice(0, cut))) return
    this.armed.end(armed)
    const network = this.#dependencies.network()
    if (armed.action === 'pause') this.interrupted.keep(order.slice(cut), this.id, network)
    armed.onReached()
  }

  /** Performs the effects. Returns false if one of them has stopped the peer. */
  #performEach(effects: readonly Effect[]): boolean {
    const incarnation = this.#incarnation
    for (const effect of effects) {
      this.#perform(effect)
      if (incarnation !== this.#incarnation || this.#core === null) return false
    }
    return true
  }

  #perform(effect: Effect): void {
    const { trace, scheduler, network, oracle, listener } = this.#dependencies
    trace.effect(scheduler.now, this.id, effect)
    if (isForDisk(effect)) {
      this.disk.perform(effect)
      return
    }
    switch (effect.type) {
      case 'send':
        for (const message of effect.messages) oracle().onSend(this, effect.to, message)
        network().send(this.id, effect.to, effect.messages)
        break
      case 'disconnect':
        network().disconnect(this.id, effect.peer, effect.reason)
        break
      case 'deliver':
      case 'open-session':
      case 'fail-session':
      case 'report':
        listener.onEffect(this, effect)
        break
      case 'step-again':
        this.#scheduleStep()
        break
      case 'finish-close':
        this.disk.close()
        this.#stop('reset', 'close')
        break
      case 'fail':
        throw new Violation('FAIL', `peer ${this.id} fails: ${effect.code}: ${effect.detail}`)
      default:
        throw new Violation('FAIL', `the listed peer ${this.id} asks for ${effect.type}`)
    }
  }

  #stop(parting: Parting, how: 'crash' | 'close'): void {
    const { network, oracle, listener } = this.#dependencies
    this.#core = null
    this.#view = null
    this.#pending = []
    this.armed.clear()
    network().stop(this.id, parting)
    oracle().onStop(this, false)
    listener.onStopped(this, how)
  }
}

/**
 * Draws the order in which a driver performs the effects of a step. Every order is allowed, except
 * that effects for the disk keep theirs, `open-session` comes first, and the end of the peer last.
 * Leaves out the appends, which the disk already has.
 */
function drawOrder(effects: readonly Effect[], random: Random): readonly Effect[] {
  const others = effects.filter((effect) => effect.type !== 'append-log')
  if (others.length < 2) return others
  return shuffled(others, random).sort((a, b) => rankOf(a) - rankOf(b))
}

function shuffled(effects: readonly Effect[], random: Random): Effect[] {
  const order = [...effects]
  if (random.chance(0.5)) return order
  for (let at = order.length - 1; at > 0; at -= 1) {
    const other = random.integer(0, at)
    const moved = order[at] as Effect
    order[at] = order[other] as Effect
    order[other] = moved
  }
  const forDisk = effects.filter(isForDisk)
  return order.map((effect) => (isForDisk(effect) ? (forDisk.shift() as Effect) : effect))
}

function rankOf(effect: Effect): number {
  if (effect.type === 'open-session') return 0
  return effect.type === 'finish-close' || effect.type === 'fail' ? 2 : 1
}

/**
 * The remaining effects of a step that a pause has interrupted. They are performed after the pause,
 * except those for a link that has been replaced: they are lost with it, as in a real transport.
 */
class InterruptedStep {
  #left: (() => readonly Effect[]) | null = null

  /** True while effects wait. The peer and its applications do nothing during that time. */
  get isWaiting(): boolean {
    return this.#left !== null
  }

  /** Keeps these effects until the peer continues. */
  keep(effects: readonly Effect[], peer: PeerId, network: Network): void {
    const linkOf = (effect: Effect): unknown => {
      if (effect.type === 'send') return network.connectionAt(peer, effect.to)
      return effect.type === 'disconnect' ? network.connectionAt(peer, effect.peer) : null
    }
    const links = new Map(effects.map((effect) => [effect, linkOf(effect)]))
    this.#left = () => effects.filter((effect) => linkOf(effect) === links.get(effect))
  }

  /** Removes and returns the effects that can still be performed. */
  take(): readonly Effect[] {
    const left = this.#left?.() ?? []
    this.#left = null
    return left
  }
}
