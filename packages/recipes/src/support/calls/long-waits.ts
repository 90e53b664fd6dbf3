/**
 * Detects stuck holders: reports an owner of a lock or `once` that has blocked this app's calls for a minute. One timer
 * polls all awaited names, so a call costs only a map entry. Calls that have timed out count too, or a short
 * `timeoutMs` would hide a hung holder.
 */
import { CoordinationError } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import type { LinkedSignal } from '../abort-signals.ts'
import { localMsOf, type Clock } from '../clock.ts'
import { stuckMs, type Problem } from '../problem.ts'
import { isInOutage, type StorageWitness } from './storage-outage.ts'

const pollMs = 5_000
/**
 * The maximum number of names that one poll reads, oldest first. Beyond it, a name is dropped when its last waiter
 * leaves.
 */
const maxNames = 500
/** A failed `tryLock` adds its name only while fewer names are tracked, so that it never displaces a waiting call. */
const maxTriedNames = 100

/** The owner that blocks a call. */
export interface Holder {
  /** Changes with each new owner. */
  readonly key: string
  readonly id: string
  /** True if it is known to be a lock from `acquire`, which its owner may have forgotten to release. */
  readonly isHandle?: boolean
}

/**
 * Registers a wait for `name`. Call the returned function when the wait ends, with `hasPassed` false if the call gave
 * up.
 */
export type BeginWait = (
  name: string,
  find: () => Promise<Holder | undefined>,
) => (hasPassed: boolean) => void

interface TrackedWait {
  readonly find: () => Promise<Holder | undefined>
  /** The number of calls that are waiting. */
  count: number
  /** When a waiting call last gave up. */
  gaveUpMs: number
  /** When a non-blocking call, such as `tryLock`, last found the name taken. */
  refusedMs: number
  /** The holder at the last poll, and when it was first seen. */
  seen: { readonly key: string; readonly sinceMs: number; isReported?: true } | undefined
  problem: Problem | undefined
}

export class LongWaits {
  readonly #clock: Clock
  readonly #witness: StorageWitness
  readonly #onError: (error: unknown, work: string) => void
  readonly #closing: LinkedSignal
  readonly #waited = new TransientMap<string, TrackedWait>()
  #isPolling = false

  constructor(
    clock: Clock,
    witness: StorageWitness,
    onError: (error: unknown, work: string) => void,
    closing: LinkedSignal,
  ) {
    this.#clock = clock
    this.#witness = witness
    this.#onError = onError
    this.#closing = closing
  }

  get stuck(): readonly { readonly name: string; readonly problem: Problem }[] {
    return [...this.#waited].flatMap(([name, { problem }]) => (problem ? [{ name, problem }] : []))
  }

  readonly begin: BeginWait = (name, find) => {
    const waited = this.#track(name, find)
    waited.count += 1
    return (hasPassed) => {
      waited.count -= 1
      if (hasPassed) waited.seen = waited.problem = undefined
      else waited.gaveUpMs = localMsOf(this.#clock)
      if (waited.count === 0 && (hasPassed || this.#waited.size > maxNames))
        this.#waited.delete(name)
    }
  }

  /** Records that a call has got `name` without a wait. */
  onPassed(name: string): void {
    const waited = this.#waited.size === 0 ? undefined : this.#waited.get(name)
    if (waited !== undefined) this.begin(name, waited.find)(true)
  }

  /**
   * Records that a non-blocking call found the name taken. Such callers expect failure: a standby tries for as long as
   * the holder's callback runs. So only a handle counts as stuck for them, and only in `health()`, not in `onError`.
   */
  onRefused(name: string, find: TrackedWait['find']): void {
    if (this.#waited.size < maxTriedNames || this.#waited.has(name))
      this.#track(name, find).refusedMs = localMsOf(this.#clock)
  }

  #track(name: string, find: TrackedWait['find']): TrackedWait {
    let waited = this.#waited.get(name)
    if (waited === undefined) {
      waited = {
        find,
        count: 0,
        gaveUpMs: -Infinity,
        refusedMs: -Infinity,
        seen: undefined,
        problem: undefined,
      }
      this.#waited.set(name, waited)
    }
    if (!this.#isPolling) void this.#pollLoop()
    return waited
  }

  async #pollLoop(): Promise<void> {
    this.#isPolling = true
    try {
      while (this.#waited.size > 0) {
        await this.#clock.sleep(pollMs, this.#closing.signal)
        // Ignore reads that fail because the session has ended: the next poll uses the new session.
        await Promise.allSettled(
          [...this.#waited].slice(0, maxNames).map((one) => this.#poll(...one)),
        )
      }
      this.#isPolling = false
    } catch {
      // The app or the test clock has shut down.
    }
  }

  /**
   * Reads the holder of one name. It is stuck if calls still want the name `stuckMs` after that holder was first seen.
   * `onError` is told only if a call was actually waiting. Drops a name that nobody has wanted for `stuckMs`.
   */
  async #poll(name: string, waited: TrackedWait): Promise<void> {
    const lastWaitedMs = waited.count > 0 ? localMsOf(this.#clock) : waited.gaveUpMs
    const lastWantedMs = Math.max(lastWaitedMs, waited.refusedMs)
    if (localMsOf(this.#clock) - lastWantedMs > stuckMs) return void this.#waited.delete(name)
    // In an outage, calls wait for the storage, whoever seems to be the holder.
    const holder = isInOutage(this.#witness) ? undefined : await waited.find()
    const lastBlockedMs = holder?.isHandle === true ? lastWantedMs : lastWaitedMs
    if (holder === undefined || holder.key !== waited.seen?.key) {
      waited.seen = holder && { key: holder.key, sinceMs: localMsOf(this.#clock) }
      waited.problem = undefined
      if (holder === undefined) waited.refusedMs = -Infinity
    } else if (waited.seen.isReported !== true && lastBlockedMs - waited.seen.sinceMs >= stuckMs) {
      const message = `${name} is stuck: ${holder.id} has kept this process waiting for ${String(stuckMs)} ms; look at that process, and limit its function with maxRunMs and abandonAfterMs. If all replicas have crashed, their locks end by themselves within 90 s`
      waited.problem = { type: 'stuck', error: new CoordinationError('TIMEOUT', message) }
      if (lastWaitedMs - waited.seen.sinceMs < stuckMs) return
      waited.seen.isReported = true
      this.#onError(waited.problem.error, name)
    }
  }
}
