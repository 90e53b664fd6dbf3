/**
 * The sliding-window algorithm of an exact rate limiter: decides whether to allow a *take* (a request for quota), given
 * the key's stored *grants* (the takes that were allowed).
 *
 * Invariant: a take is allowed only on the basis of a timestamp that the leader has issued, and is stamped with a later
 * one. So no window on the leader's clock exceeds the limit, even if the local clock is wrong.
 *
 * Fairness: when quota becomes free, the process closest to the leader would win every race. So a recently refused
 * process delays its next take briefly, and the most recently granted process delays longest. Processes thus take turns
 * without extra writes.
 */
import type { Entropy } from '../support/entropy.ts'
import type { Entry } from '../table/layout.ts'
import type { Step, Time } from '../table/write-set.ts'
import type { Admission, Rate, Usage } from './counting/counts.ts'
import { blockingMs, costAfter, readGrants, withGrant, type Grants } from './grants.ts'

/** The longest fairness delay: a fraction of the window, capped at `maxMs`. */
const fairnessDelay = { part: 1 / 20, maxMs: 100 }
const maxRefusedKeys = 10_000

export class Taker {
  /** A random id of this process, for the stored list of recently granted processes. */
  readonly #tag: number
  /** When each key was refused last. */
  readonly #refused = new Map<string, number>()
  /** Caches the last decoded entry, because a flood of requests hits the same key. */
  #last: { readonly entry: Entry | undefined; readonly grants: Grants } | undefined

  constructor(entropy: Entropy) {
    this.#tag = Math.floor(entropy.fraction() * 2 ** 30)
  }

  /**
   * Decides a take, and returns the result with the entry to store. The take is allowed from `freeMs`, when enough
   * grants have left the window. A process that was just refused must wait until `turnMs`, which adds its fairness
   * delay.
   */
  take(
    key: string,
    cost: number,
    rate: Rate,
    entry: Entry | undefined,
    time: Time,
  ): Step<Admission> {
    const { limit, perMs } = rate
    const nowMs = Math.max(time.earliestMs, time.provenMs)
    if (this.#last === undefined || this.#last.entry !== entry) {
      this.#last = { entry, grants: readGrants(entry) }
    }
    const { grants } = this.#last
    // Add 1 ms, because the leader's timestamps are rounded down.
    const windowMs = perMs + 1
    const remaining = Math.max(0, limit - costAfter(grants, nowMs - windowMs))
    const resetMs = resetMsOf(grants, nowMs, perMs)
    // The time of the grant that must expire first to make room; `Infinity` if that grant is not committed yet.
    const blockedMs = blockingMs(grants, limit - cost)
    const freeMs = (blockedMs === Infinity ? nowMs : blockedMs) + windowMs
    const maxDelayMs = Math.min(perMs * fairnessDelay.part, fairnessDelay.maxMs)
    const turnMs = freeMs + maxDelayMs * this.#delayFraction(grants, blockedMs)
    const wasJustRefused = nowMs - (this.#refused.get(key) ?? -Infinity) <= maxDelayMs
    if (nowMs >= (wasJustRefused ? turnMs : freeMs) && time.hasPassed(freeMs)) {
      const next = withGrant(entry, grants, { cost, taker: this.#tag }, { perMs, time })
      const result = {
        isAllowed: true,
        remaining: remaining - cost,
        retryAfterMs: 0,
        resetMs: resetMs || perMs,
      }
      return { entry: next, result }
    }
    // If the condition below is false, the quota is free by the local estimate, but the leader's clock has not
    // confirmed it. That does not count as a refusal: the batch fetches the leader's time, and calls `take` again.
    if (nowMs < freeMs || wasJustRefused) this.#onRefused(key, nowMs)
    const retryAfterMs = Math.max(1, Math.ceil(turnMs - nowMs))
    // If the cost would fit, report the free quota as `sharedRoom` (left to other processes) instead of `remaining`.
    const left = remaining < cost ? remaining : 0
    const sharedRoom = remaining - left
    return {
      entry,
      result: { isAllowed: false, remaining: left, retryAfterMs, resetMs, sharedRoom },
    }
  }

  /**
   * Returns this process's fraction of the longest delay: 1 if it got the latest grant, and less the older its last
   * grant is.
   */
  #delayFraction({ takers }: Grants, blockedMs: number): number {
    const at = takers.indexOf(this.#tag)
    if (at >= 0) return (at + 1) / takers.length
    // Processes without a recent grant go first, in a pseudo-random order that changes with each grant.
    const lot = (Math.imul(this.#tag ^ blockedMs, 0x9e3779b1) >>> 0) / 2 ** 32
    return lot / (2 * takers.length + 1)
  }

  #onRefused(key: string, nowMs: number): void {
    if (this.#refused.size >= maxRefusedKeys) this.#refused.clear()
    this.#refused.set(key, nowMs)
  }
}

/** Returns the usage of a key without taking anything, for `peek`. */
export function usageOf(entry: Entry | undefined, cost: number, rate: Rate, time: Time): Usage {
  const { limit, perMs } = rate
  const nowMs = Math.max(time.earliestMs, time.provenMs)
  const grants = readGrants(entry)
  const remaining = Math.max(0, limit - costAfter(grants, nowMs - perMs - 1))
  const freeMs = Math.min(blockingMs(grants, limit - cost), nowMs) + perMs + 1
  const retryAfterMs = Math.max(0, Math.ceil(freeMs - nowMs))
  const resetMs = resetMsOf(grants, nowMs, perMs)
  return { isAllowed: remaining >= cost, remaining, retryAfterMs, resetMs }
}

function resetMsOf({ grants }: Grants, nowMs: number, perMs: number): number {
  const oldest = grants.find(({ atMs }) => atMs > nowMs - perMs - 1)
  return oldest ? Math.min(Math.ceil(oldest.atMs + perMs + 1 - nowMs), perMs) : 0
}
