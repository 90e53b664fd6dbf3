/**
 * Keeps a peer that is short of CPU from slowing the others. Each peer measures how late its thread runs, and learners tell the leader
 * in their pongs. A peer is *starved* while it is far later than the best voter, so nothing changes if all are equally slow.
 *
 * A starved peer gets no read lease (granted-leases.ts), and a vote (formation/membership/policy.ts) or the leadership only if no other can.
 * No rule of safety depends on any of that.
 */
import { formatAddress } from '../ensemble/configuration.ts'
import type { PeerId } from '../ids.ts'
import { Throttle } from '../throttle.ts'
import type { Learner } from './learner.ts'
import type { ZabState } from './state.ts'

/** A starved peer is at least `minMs` late, and `factor` times as late as the best voter. A tenth of a CPU makes a thread 40 to 90 ms late. */
const starved = { minMs: 30, factor: 5 }
/** A leader hands over, and a peer is reported, once it has been starved for this long. */
const lastingMs = 10_000
/** If the leader's own work is what starves it, its successor fares no better. */
const handOverEveryMs = 60_000
const rewarnMs = 600_000

/** What a peer keeps beyond one leadership. */
export class StarvationMemory {
  /** How late this peer's own thread runs. */
  lateMs = 0
  handedOverMs = -Infinity
  readonly warnings = new Throttle(rewarnMs)
  /** Returns true for a voter that would soon hand over again, such as one that is stopping. */
  isUnfit: (peer: PeerId) => boolean = () => false
}

export class Starvation {
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<PeerId, Learner>
  /** Since when each peer has been starved. */
  #sinceMs = new Map<PeerId, number>()

  constructor(state: ZabState, learners: ReadonlyMap<PeerId, Learner>) {
    this.#state = state
    this.#learners = learners
  }

  /** The voter to hand over to, so that no starved one is elected. `null` if none is starved, or no other could lead. */
  get successor(): PeerId | null {
    if (this.#sinceMs.size === 0) return null
    const { isUnfit } = this.#state.starvation
    const fit = this.#voters.filter(({ peer }) => !this.isStarved(peer) && !isUnfit(peer))
    return fit.sort((a, b) => a.lateMs - b.lateMs)[0]?.peer ?? null
  }

  isStarved(peer: PeerId): boolean {
    return this.#sinceMs.has(peer)
  }

  /** Judges all peers. Returns the successor if this leader should hand over now, unless `mayHandOver` returns false. */
  step(mayHandOver: () => boolean): PeerId | null {
    const { id, nowMs, starvation: own } = this.#state
    if (!this.#isAnyLate() && this.#sinceMs.size === 0) return null
    const bestMs = Math.min(own.lateMs, ...this.#voters.map(({ lateMs }) => lateMs))
    const peers = [{ peer: id, lateMs: own.lateMs }, ...this.#learners.values()]
    const late = peers.filter(
      ({ lateMs }) => lateMs >= Math.max(starved.minMs, starved.factor * bestMs),
    )
    this.#sinceMs = new Map(late.map(({ peer }) => [peer, this.#sinceMs.get(peer) ?? nowMs]))
    const lasting = late.filter(({ peer }) => nowMs - (this.#sinceMs.get(peer) ?? 0) >= lastingMs)
    if (lasting[0] !== undefined) this.#maybeWarn(lasting[0], bestMs)
    const isDue = lasting[0]?.peer === id && nowMs - own.handedOverMs >= handOverEveryMs
    const successor = isDue && mayHandOver() ? this.successor : null
    if (successor !== null) own.handedOverMs = nowMs
    return successor
  }

  /** The other voters that are synced. */
  get #voters(): Learner[] {
    const { voters } = this.#state
    return [...this.#learners.values()].filter(
      ({ peer, stage }) => stage === 'synced' && voters.includes(peer),
    )
  }

  /** The fast path of each step. */
  #isAnyLate(): boolean {
    for (const { lateMs } of this.#learners.values()) if (lateMs >= starved.minMs) return true
    return this.#state.starvation.lateMs >= starved.minMs
  }

  #maybeWarn({ peer, lateMs }: Pick<Learner, 'peer' | 'lateMs'>, bestMs: number): void {
    const { id, nowMs, members, output, starvation: own } = this.#state
    if (!own.warnings.admits(nowMs)) return
    const address = members.find((one) => one.id === peer)?.address
    const name = `${peer === id ? 'this replica, ' : ''}peer ${String(peer)}${address ? ` at ${formatAddress(address)}` : ''}`
    const message = `a replica is short of CPU: ${name}. Its thread runs ${String(lateMs)} ms late, and that of the fastest replica ${String(bestMs)} ms. The others wait for it only if they need its vote. Raise its limit of CPU, or move it to a machine with less load`
    output.add({ type: 'warn', code: 'CONCLAVE_SHORT_OF_CPU', message })
  }
}
