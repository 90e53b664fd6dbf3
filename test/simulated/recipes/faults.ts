/**
 * The faults of a run, drawn from its seed. Each class of faults is absent from half of the runs, so that
 * rare cases are not always covered by frequent ones.
 */
import type { Session } from 'conclave'
import type { TestEnsemble } from 'conclave/testing'
import type { Random } from '@conclave/sim'
import type { Fate } from './lost-replies.ts'
import type { WireSessions } from './wire-sessions.ts'

/** The time between the beginnings of two faults. */
const pauseMs = { from: 100, upTo: 6_000 }
/** The duration of a fault: from a moment to longer than a session timeout. */
const durationsMs = [20, 300, 2_000, 8_000, 15_000]

const classes = ['crash', 'partition', 'pause', 'expiry', 'lost replies'] as const
type FaultClass = (typeof classes)[number]

export class Faults {
  readonly #ensemble: TestEnsemble
  readonly #wires: WireSessions | undefined
  readonly #random: Random
  readonly #note: (line: string) => void
  readonly #classes: readonly FaultClass[]
  readonly #lossRate: number
  /** The peers that a crash or a pause affects now. */
  readonly #busy = new Set<number>()
  readonly #paused = new Set<number>()
  #isPartitioned = false
  #hasEnded = false

  constructor(
    ensemble: TestEnsemble,
    wires: WireSessions | undefined,
    random: Random,
    note: (line: string) => void,
  ) {
    this.#ensemble = ensemble
    this.#wires = wires
    this.#random = random
    this.#note = note
    this.#classes = classes.filter(() => random.chance(0.5))
    this.#lossRate = this.#classes.includes('lost replies') ? random.pick([0.02, 0.1, 0.3]) : 0
  }

  /** Draws what happens to a write. */
  fate(random: Random): Fate {
    const isLost = random.chance(this.#lossRate)
    const isApplied = random.chance(0.7)
    if (!isLost || this.#hasEnded) return 'answered'
    return isApplied ? 'reply-lost' : 'request-lost'
  }

  /** Returns true while the timers of the member's sessions stand still. */
  isBlocked(id: number): boolean {
    return this.#wires?.clocksOf(id).process.isPaused ?? this.#paused.has(id)
  }

  /** Causes faults for this time, then ends all of them. */
  async cause(forMs: number, sessions: ReadonlySet<Session>): Promise<void> {
    const { clock } = this.#ensemble
    const untilMs = clock.now() + forMs
    const running: Promise<void>[] = []
    const kinds = this.#classes.filter((one) => one !== 'lost replies')
    this.#note(`faults: ${this.#classes.join(', ')}`)
    while (clock.now() < untilMs) {
      await clock.sleep(this.#random.integer(pauseMs.from, pauseMs.upTo))
      if (kinds.length === 0) continue
      const durationMs = this.#random.pick(durationsMs)
      const fault = this.#begin(this.#random.pick(kinds), durationMs, sessions)
      // If the run fails meanwhile, the ensemble closes before anything awaits the fault.
      fault.catch(() => undefined)
      running.push(fault)
    }
    await Promise.all(running)
    this.#hasEnded = true
    this.#note('the faults have ended')
  }

  async #begin(
    kind: FaultClass,
    durationMs: number,
    sessions: ReadonlySet<Session>,
  ): Promise<void> {
    const ensemble = this.#ensemble
    const id = this.#random.pick(ensemble.peers).id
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
