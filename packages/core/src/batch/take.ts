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
import { commandKinds, type Command } from './commands.ts'
import type { Entry } from './entry.ts'
import type { FieldWriter } from './fields.ts'
import { blockingMs, costAfter, readGrants, redated, withGrant, type Grants } from './grants.ts'
import type { Addition, Step, Time } from './write-set.ts'

/** The longest fairness delay: a fraction of the window, capped at `maxMs`. */
const fairnessDelay = { part: 1 / 20, maxMs: 100 }

export interface TakeRequest {
  readonly key: string
  readonly cost: number
  readonly rate: { readonly limit: number; readonly perMs: number }
}

/** `Admission` in the recipes describes the fields. */
export interface TakeResult {
  readonly isAllowed: boolean
  readonly remaining: number
  readonly retryAfterMs: number
  readonly resetMs: number
  readonly sharedRoom?: number
}

/** What a process remembers of its takes. Times are the leader's. */
export interface TakeHistory {
  grantsOf(entry: Entry | undefined): Grants
  /** Returns when the key was refused last, or `-Infinity`. */
  refusedMs(key: string): number
  onRefused(key: string, nowMs: number): void
  /** Notes an allowed take that leaves no room for another one. */
  onSpent(key: string, nowMs: number): void
}

/** For the leader. A process runs the takes of the keys that it has been refused itself. */
export const noTakeHistory: TakeHistory = {
  grantsOf: readGrants,
  refusedMs: () => -Infinity,
  onRefused: () => undefined,
  onSpent: () => undefined,
}

export class Take implements Command<TakeResult> {
  readonly kind = commandKinds.take
  readonly isStrict = false
  readonly adds: Addition
  readonly #request: TakeRequest
  /** A random id of the process, for the stored list of recently granted processes. */
  readonly #tag: number
  readonly #history: TakeHistory

  constructor(adds: Addition, request: TakeRequest, tag: number, history: TakeHistory) {
    this.adds = adds
    this.#request = request
    this.#tag = tag
    this.#history = history
  }

  /**
   * The take is allowed from `freeMs`, when enough grants have left the window. A process that was just refused must
   * wait until `turnMs`, which adds its fairness delay.
   */
  apply(entry: Entry | undefined, time: Time): Step<TakeResult> {
    const { key, cost, rate } = this.#request
    const { limit, perMs } = rate
    const nowMs = Math.max(time.earliestMs, time.provenMs)
    const stored = this.#history.grantsOf(entry)
    const grants = redated(stored, nowMs)
    // Add 1 ms, because the leader's timestamps are rounded down.
    const windowMs = perMs + 1
    const remaining = Math.max(0, limit - costAfter(grants, nowMs - windowMs))
    const resetMs = resetMsOf(grants, nowMs, perMs)
    // The time of the grant that must expire first to make room; `Infinity` if that grant is not committed yet.
    const blockedMs = blockingMs(grants, limit - cost)
    const freeMs = (blockedMs === Infinity ? nowMs : blockedMs) + windowMs
    const maxDelayMs = Math.min(perMs * fairnessDelay.part, fairnessDelay.maxMs)
    const turnMs = freeMs + maxDelayMs * this.#delayFraction(grants, blockedMs)
    const wasJustRefused = nowMs - this.#history.refusedMs(key) <= maxDelayMs
    if (nowMs >= (wasJustRefused ? turnMs : freeMs) && time.hasPassed(freeMs)) {
      const next = withGrant(entry, grants, { cost, taker: this.#tag }, { perMs, time })
      return { entry: next, result: this.#allowed(remaining - cost, resetMs || perMs, nowMs) }
    }
    // If the condition below is false, the quota is free by the local estimate, but the leader's clock has not
    // confirmed it. That does not count as a refusal: the batch fetches the leader's time, and applies the take again.
    if (nowMs < freeMs || wasJustRefused) this.#history.onRefused(key, nowMs)
    const next =
      grants === stored
        ? entry
        : withGrant(entry, grants, { cost: 0, taker: this.#tag }, { perMs, time })
    return { entry: next, result: this.#refused(remaining, resetMs, Math.ceil(turnMs - nowMs)) }
  }

  writeArguments(writer: FieldWriter): void {
    const { cost, rate } = this.#request
    writer.number(rate.limit)
    writer.number(rate.perMs)
    writer.number(cost)
    writer.number(this.#tag)
  }

  saveResult(result: TakeResult, numbers: number[]): void {
    numbers.push(result.remaining + (result.sharedRoom ?? 0), result.resetMs, result.retryAfterMs)
  }

  loadResult(next: () => number, timeMs: number): TakeResult {
    const [room, resetMs, retryAfterMs] = [next(), next(), next()]
    if (retryAfterMs === 0) return this.#allowed(room, resetMs, timeMs)
    this.#history.onRefused(this.#request.key, timeMs)
    return this.#refused(room, resetMs, retryAfterMs)
  }

  #allowed(remaining: number, resetMs: number, nowMs: number): TakeResult {
    if (remaining < this.#request.cost) this.#history.onSpent(this.#request.key, nowMs)
    return { isAllowed: true, remaining, retryAfterMs: 0, resetMs }
  }

  #refused(room: number, resetMs: number, waitMs: number): TakeResult {
    // If the cost would fit, report the free quota as `sharedRoom` (left to other processes) instead of `remaining`.
    const remaining = room < this.#request.cost ? room : 0
    const retryAfterMs = Math.max(1, waitMs)
    return { isAllowed: false, remaining, retryAfterMs, resetMs, sharedRoom: room - remaining }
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
}

/** Returns the usage of a key without taking anything, for `peek`. */
export function peekUsage(
  entry: Entry | undefined,
  { cost, rate: { limit, perMs } }: TakeRequest,
  time: Time,
): TakeResult {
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
