/**
 * Client-side load balancing over a group's members: weighted round-robin or random, with a cooldown for members that
 * have failed.
 */
import { checkOptions, durationOption, wordOption } from '@conclave/runtime'
import { link } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import type { Member } from './member.ts'

/** Options of `Group.discover`. */
export interface DiscoveryOptions {
  /** The order of the members. A member with twice the weight is picked twice as often. Default: `round-robin`. */
  readonly order?: 'round-robin' | 'random' | undefined
  /** For how long `failed()` leaves out a member, in ms, from 1 to 86,400,000. Default: 10,000. */
  readonly restMs?: number | undefined
}

/** The options that `DiscoveryOptions` has. */
export const discoveryKeys = ['order', 'restMs']

/** A member that has an address. */
export interface ReachableMember extends Member {
  /** Where to reach it. */
  readonly address: string
}

interface Dependencies {
  readonly clock: Clock
  readonly entropy: Entropy
}

/**
 * The members of a group that have an address and a weight. Follows the group until it is closed. After the end of the
 * session it keeps the members that it knew last.
 */
export class Discovery implements Disposable {
  readonly #members: () => readonly Member[]
  readonly #order: 'round-robin' | 'random'
  readonly #restMs: number
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #closing = link()
  #reachable: readonly ReachableMember[] = []
  /** When each failed member's cooldown ends, by member id. */
  readonly #cooldownUntil = new Map<string, number>()
  /** How long each member has waited for its turn, in units of weight. */
  readonly #credits = new Map<string, number>()

  /** @internal Call `Group.discover`. */
  constructor(members: () => readonly Member[], options: DiscoveryOptions, context: Dependencies) {
    checkOptions(options, discoveryKeys, 'discover()')
    const { order = 'round-robin', restMs = 10_000 } = options
    this.#members = members
    this.#order = wordOption(order, 'order', ['round-robin', 'random'])
    this.#restMs = durationOption(restMs, 'restMs', 1, 86_400_000)
    this.#clock = context.clock
    this.#entropy = context.entropy
  }

  /** @internal Resolves after the first reading of the group, and rejects if that fails. */
  begin(run: (signal: AbortSignal, onChange: () => void) => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const onChange = (): void => {
        this.#update()
        resolve()
      }
      run(this.#closing.signal, onChange).catch(reject)
    })
  }

  /** All reachable members, including those in cooldown, oldest first. */
  get members(): readonly ReachableMember[] {
    return this.#reachable
  }

  /**
   * Returns the member for the next request, or `undefined` if there is none. If all members are in cooldown, picks one
   * anyway.
   */
  pick(): ReachableMember | undefined {
    const healthy = this.#reachable.filter(({ id }) => !this.#isCoolingDown(id))
    const candidates = healthy.length > 0 ? healthy : this.#reachable
    return this.#order === 'random' ? this.#pickAtRandom(candidates) : this.#pickInTurn(candidates)
  }

  /** Leaves out a member for `restMs`, because a request to it has failed. */
  failed(member: Pick<Member, 'id'>): void {
    if (!this.#reachable.some(({ id }) => id === member.id)) return
    this.#cooldownUntil.set(member.id, this.#clock.now() + this.#restMs)
  }

  /** Stops following the group. Calling it again has no effect. */
  close(): void {
    this.#closing.abort(undefined)
  }

  /** The same as `close()`. */
  [Symbol.dispose](): void {
    this.close()
  }

  #isCoolingDown(id: string): boolean {
    const leftMs = (this.#cooldownUntil.get(id) ?? 0) - this.#clock.now()
    // The upper bound ends the cooldown if the clock was set back.
    return leftMs > 0 && leftMs <= this.#restMs
  }

  #update(): void {
    this.#reachable = this.#members().filter(isReachable)
    const present = new Set(this.#reachable.map(({ id }) => id))
    for (const known of [this.#cooldownUntil, this.#credits]) {
      for (const id of known.keys()) if (!present.has(id)) known.delete(id)
    }
  }

  #pickAtRandom(candidates: readonly ReachableMember[]): ReachableMember | undefined {
    let left = this.#entropy.fraction() * totalWeight(candidates)
    return candidates.find(({ weight }) => (left -= weight) < 0) ?? candidates.at(-1)
  }

  /**
   * Smooth weighted round-robin: each member gains its weight in credit; the richest is picked, and pays the total
   * weight.
   */
  #pickInTurn(candidates: readonly ReachableMember[]): ReachableMember | undefined {
    const credits = this.#credits
    let picked: ReachableMember | undefined
    for (const member of candidates) {
      const credit = (credits.get(member.id) ?? 0) + member.weight
      credits.set(member.id, credit)
      if (picked === undefined || credit > (credits.get(picked.id) ?? 0)) picked = member
    }
    if (picked !== undefined) {
      credits.set(picked.id, (credits.get(picked.id) ?? 0) - totalWeight(candidates))
    }
    return picked
  }
}

function isReachable(member: Member): member is ReachableMember {
  return member.address !== undefined && member.weight > 0
}

function totalWeight(members: readonly Member[]): number {
  return members.reduce((sum, { weight }) => sum + weight, 0)
}
