/**
 * The takes of one exact limiter in this process. The core's batch/take.ts decides them. This remembers the keys that are at their
 * limit: for fairness, and because the leader needs a commit even to refuse a take.
 */
import {
  readGrants,
  Take,
  type Addition,
  type Entry,
  type Grants,
  type Mutation,
  type TakeHistory,
} from '@conclave/core/internal'
import type { Entropy } from '../support/entropy.ts'
import type { LimiterRequest, Usage } from './counting/counts.ts'

const maxKeys = 10_000

export class Taker implements TakeHistory {
  /** A random id of this process, for the stored list of recently granted processes. */
  readonly #tag: number
  /** When each key was refused last. */
  readonly #refused = new Map<string, number>()
  /** When each key was last seen to have no room. */
  readonly #spent = new Map<string, number>()
  /** Caches the last decoded entry, because a flood of requests hits the same key. */
  #last: { readonly entry: Entry | undefined; readonly grants: Grants } | undefined

  constructor(entropy: Entropy) {
    this.#tag = Math.floor(entropy.fraction() * 2 ** 30)
  }

  /** Returns a command, unless the take is likely to be refused. `nowMs` is about the leader's time. */
  take(adds: Addition, request: LimiterRequest, nowMs: number): Mutation<Usage> {
    const take = new Take(adds, request, this.#tag, this)
    const spentMs = this.#spent.get(request.key)
    if (spentMs === undefined || nowMs - spentMs > 2 * request.rate.perMs) return take
    return { apply: (entry, time) => take.apply(entry, time), adds, isStrict: take.isStrict }
  }

  /** This method and the next three implement `TakeHistory`. */
  grantsOf(entry: Entry | undefined): Grants {
    if (this.#last === undefined || this.#last.entry !== entry)
      this.#last = { entry, grants: readGrants(entry) }
    return this.#last.grants
  }

  refusedMs(key: string): number {
    return this.#refused.get(key) ?? -Infinity
  }

  onRefused(key: string, nowMs: number): void {
    note(this.#refused, key, nowMs)
    this.onSpent(key, nowMs)
  }

  onSpent(key: string, nowMs: number): void {
    note(this.#spent, key, nowMs)
  }
}

function note(times: Map<string, number>, key: string, nowMs: number): void {
  if (times.size >= maxKeys) times.clear()
  times.set(key, nowMs)
}
