/**
 * Reports a holder that keeps the calls of this app waiting. One timer looks at all of them from time to time, so a call
 * pays for one entry in a map. Calls that time out count too: a hung holder must not hide behind their `timeoutMs`.
 */
import { CoordinationError } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import type { LinkedSignal } from '../abort-signals.ts'
import type { Clock } from '../clock.ts'
import { stuckMs, type Problem } from '../problem.ts'

const pollMs = 5_000
/** The number of names that one poll reads, the oldest first, and that are kept while no call waits for them. */
const maxNames = 500
/** Refused tries add names only below this number, so that they never displace those of waiting calls. */
const maxTriedNames = 100

/** Who is in the way. */
export interface Holder {
  /** Changes with each new owner. */
  readonly key: string
  readonly id: string
}

/** Begins a wait for `name`. The returned function ends it; `hasPassed` says that nobody was in the way any more. */
export type BeginWait = (
  name: string,
  find: () => Promise<Holder | undefined>,
) => (hasPassed: boolean) => void

interface Waited {
  readonly find: () => Promise<Holder | undefined>
  count: number
  /** When a call gave up last. */
  leftMs: number
  /** When a try was refused last. */
  refusedMs: number
  seen: { readonly key: string; readonly sinceMs: number; isReported?: true } | undefined
  problem: Problem | undefined
}

export class LongWaits {
  readonly #clock: Clock
  readonly #onError: (error: unknown, work: string) => void
  readonly #closing: LinkedSignal
  readonly #waited = new TransientMap<string, Waited>()
  #isLooking = false

  constructor(
    clock: Clock,
    onError: (error: unknown, work: string) => void,
    closing: LinkedSignal,
  ) {
    this.#clock = clock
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
      else waited.leftMs = this.#clock.now()
      if (waited.count === 0 && (hasPassed || this.#waited.size > maxNames))
        this.#waited.delete(name)
    }
  }

  /** Notes a try that has found the name taken. Callers expect that, so a stuck holder shows in `health()`, but not in `onError`. */
  onRefused(name: string, find: Waited['find']): void {
    if (this.#waited.size < maxTriedNames || this.#waited.has(name))
      this.#track(name, find).refusedMs = this.#clock.now()
  }

  #track(name: string, find: Waited['find']): Waited {
    let waited = this.#waited.get(name)
    if (waited === undefined) {
      waited = { find, count: 0, leftMs: 0, refusedMs: 0, seen: undefined, problem: undefined }
      this.#waited.set(name, waited)
    }
    if (!this.#isLooking) void this.#keepLooking()
    return waited
  }

  async #keepLooking(): Promise<void> {
    this.#isLooking = true
    try {
      while (this.#waited.size > 0) {
        await this.#clock.sleep(pollMs, this.#closing.signal)
        // A read fails if its session ends. The next poll has another one.
        await Promise.allSettled(
          [...this.#waited].slice(0, maxNames).map((one) => this.#poll(...one)),
        )
      }
      this.#isLooking = false
    } catch {
      // The app closes, or the clock of a test has ended with its ensemble.
    }
  }

  async #poll(name: string, waited: Waited): Promise<void> {
    const waitedMs = waited.count > 0 ? this.#clock.now() : waited.leftMs
    const wantedMs = Math.max(waitedMs, waited.refusedMs)
    if (this.#clock.now() - wantedMs > stuckMs) return void this.#waited.delete(name)
    const holder = await waited.find()
    if (holder === undefined || holder.key !== waited.seen?.key) {
      waited.seen = holder && { key: holder.key, sinceMs: this.#clock.now() }
      waited.problem = undefined
      if (holder === undefined) waited.refusedMs = 0
    } else if (waited.seen.isReported !== true && wantedMs - waited.seen.sinceMs >= stuckMs) {
      const message = `${name} is stuck: ${holder.id} has kept this process waiting for ${String(stuckMs)} ms; look at that process, and limit its function with maxRunMs and abandonAfterMs`
      waited.problem = { type: 'stuck', error: new CoordinationError('TIMEOUT', message) }
      if (waitedMs - waited.seen.sinceMs < stuckMs) return
      waited.seen.isReported = true
      this.#onError(waited.problem.error, name)
    }
  }
}
