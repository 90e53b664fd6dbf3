/**
 * The faults of a run, drawn from its seed. Each class of faults is absent from half of the runs, so that
 * rare cases are not always covered by frequent ones.
 */
import type { Session } from 'conclave'
import type { TestEnsemble } from 'conclave/testing'
import type { Random } from '@conclave/sim'
import { jumpClocks, restore, type Disaster, type DisasterStep } from './disasters.ts'
import type { Fate } from '../../../packages/recipes/test/lost-replies.ts'
import type { WireSessions } from './wire-sessions.ts'

/** The ids of the members, and of their peers. */
export const memberIds = [1, 2, 3]
/** The time between the beginnings of two faults. */
const pauseMs = { from: 100, upTo: 6_000 }
/** The duration of a fault: from a moment to longer than a session timeout. */
const durationsMs = [20, 300, 2_000, 8_000, 15_000]

const classes = ['crash', 'partition', 'pause', 'expiry', 'lost replies'] as const
type FaultClass = (typeof classes)[number]
/** Replicas with shared storage answer the other classes with recoveries, which give them new ids. */
const classesBesideRestore: readonly FaultClass[] = ['expiry', 'lost replies']

export class Faults {
  readonly #ensemble: TestEnsemble
  readonly #wires: WireSessions | undefined
  readonly #random: Random
  readonly #note: (line: string) => void
  readonly #disaster: Disaster | undefined
  readonly #speedup: number
  readonly #classes: readonly FaultClass[]
  readonly #lossRate: number
  /** The peers that a crash or a pause affects now. */
  readonly #busy = new Set<number>()
  readonly #paused = new Set<number>()
  #isPartitioned = false
  #hasEnded = false
  /** The number of faults that last now, and when the last one ended. */
  #activeCount = 0
  #calmSinceMs = 0

  constructor(
    ensemble: TestEnsemble,
    wires: WireSessions | undefined,
    random: Random,
    note: (line: string) => void,
    { disaster, speedup }: { readonly disaster: Disaster | undefined; readonly speedup: number },
  ) {
    this.#speedup = speedup
    this.#ensemble = ensemble
    this.#wires = wires
    this.#random = random
    this.#note = note
    this.#disaster = disaster
    this.#classes = classes
      .filter(() => random.chance(0.5))
      .filter((one) => disaster !== 'restore' || classesBesideRestore.includes(one))
    this.#lossRate = this.#classes.includes('lost replies') ? random.pick([0.02, 0.1, 0.3]) : 0
  }

  /** For how long there has been no fault, in ms. */
  get calmMs(): number {
    return this.#activeCount > 0 ? 0 : this.#ensemble.nowMs - this.#calmSinceMs
  }

  /** Draws what happens to a write. */
  fate(random: Random): Fate {
    const isLost = random.chance(this.#lossRate)
    const isApplied = random.chance(0.7)
    if (!isLost || this.#hasEnded) return 'answered'
    this.#calmSinceMs = this.#ensemble.nowMs
    return isApplied ? 'reply-lost' : 'request-lost'
  }

  /** Returns true while the timers of the member's sessions stand still. */
  isBlocked(id: number): boolean {
    return this.#wires?.clocksOf(id).process.isPaused ?? this.#paused.has(id)
  }

  /** Implements `Member.block`. */
  block(id: number): (() => void) | undefined {
    const resume = this.#wires === undefined ? this.#blockPeer(id) : this.#wires.block(id)
    if (resume === undefined) return undefined
    this.#activeCount += 1
    return () => {
      resume()
      this.#onEnded()
    }
  }

  /** Causes faults for this time, then ends all of them. */
  async cause(
    forMs: number,
    sessions: ReadonlySet<Session>,
    onDisaster: (step: DisasterStep) => void,
  ): Promise<void> {
    const { clock } = this.#ensemble
    const shortened = (ms: number): number => Math.ceil(ms / this.#speedup)
    const untilMs = this.#nowMs + shortened(forMs)
    const running: Promise<void>[] = []
    const kinds = this.#classes.filter((one) => one !== 'lost replies')
    this.#note(`faults: ${this.#classes.join(', ')}`)
    if (this.#disaster !== undefined) {
      const cause = this.#disaster === 'restore' ? restore : jumpClocks
      const scene = { ensemble: this.#ensemble, random: this.#random, note: this.#note }
      running.push(this.#track(cause(scene, onDisaster)))
    }
    while (this.#nowMs < untilMs) {
      await clock.sleep(shortened(this.#random.integer(pauseMs.from, pauseMs.upTo)))
      if (kinds.length === 0) continue
      const durationMs = shortened(this.#random.pick(durationsMs))
      running.push(this.#track(this.#begin(this.#random.pick(kinds), durationMs, sessions)))
    }
    await Promise.all(running)
    this.#hasEnded = true
    this.#note('the faults have ended')
  }

  get #nowMs(): number {
    return Math.floor(this.#ensemble.nowMs)
  }

  #track(fault: Promise<void>): Promise<void> {
    this.#activeCount += 1
    // This also handles a rejection: if the run fails meanwhile, the ensemble closes before anything awaits the fault.
    fault.then(this.#onEnded, this.#onEnded)
    return fault
  }

  readonly #onEnded = (): void => {
    this.#activeCount -= 1
    this.#calmSinceMs = this.#ensemble.nowMs
  }

  #blockPeer(id: number): (() => void) | undefined {
    if (this.#busy.has(id) || this.#disaster === 'restore') return undefined
    this.#busy.add(id)
    this.#paused.add(id)
    this.#ensemble.pause(id)
    return () => {
      this.#ensemble.resume(id)
      this.#busy.delete(id)
      this.#paused.delete(id)
    }
  }

  async #begin(
    kind: FaultClass,
    durationMs: number,
    sessions: ReadonlySet<Session>,
  ): Promise<void> {
    const ensemble = this.#ensemble
    const id = this.#random.pick(memberIds)
    if (kind === 'expiry' && this.#wires !== undefined) {
      const part = this.#random.pick(['process', 'network'] as const)
      const clock = this.#wires.clocksOf(id)[part]
      if (clock.isPaused) return
      this.#note(`stop the ${part} of member ${id} for ${durationMs} ms`)
      clock.pause()
      await ensemble.clock.sleep(durationMs)
      clock.resume()
    } else if (kind === 'expiry') {
      const session = [...sessions].filter((one) => !one.alive.aborted).at(id - 1)
      if (session === undefined) return
      this.#note(`expire session ${session.id}`)
      // Rejects if the ensemble has no leader for long. Other faults cause that.
      await ensemble.expireSession(session).catch(() => undefined)
    } else if (kind === 'partition') {
      if (this.#isPartitioned) return
      this.#isPartitioned = true
      this.#note(`partition: peer ${id} alone`)
      ensemble.partition([id])
      await ensemble.clock.sleep(durationMs)
      this.#note('heal')
      ensemble.heal()
      this.#isPartitioned = false
    } else {
      if (this.#busy.has(id)) return
      this.#busy.add(id)
      this.#note(`${kind} peer ${id} for ${durationMs} ms`)
      if (kind === 'crash') ensemble.crash(id)
      else ensemble.pause(id)
      if (kind === 'pause') this.#paused.add(id)
      await ensemble.clock.sleep(durationMs)
      if (kind === 'crash') await ensemble.restart(id)
      else ensemble.resume(id)
      this.#note(`peer ${id} runs again`)
      this.#busy.delete(id)
      this.#paused.delete(id)
    }
  }
}
