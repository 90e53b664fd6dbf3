/**
 * Simulates the latency of a disk's fsyncs, which run one at a time. A sync can be slow, and the device can stall.
 * Syncs that are pending when the peer stops never complete.
 */
import type { Random, Microseconds, Scheduler } from '@conclave/sim'
import type { DiskProfile } from './disk.ts'
import { ActiveFaults } from '../kernel/active-faults.ts'

interface Sync {
  readonly done: () => void
}

export class SyncDevice {
  readonly #scheduler: Scheduler
  readonly #profile: DiskProfile
  readonly #random: Random
  /** Waiting syncs, in order. */
  #waiting: Sync[] = []
  #busyUntil: Microseconds = 0
  #stalledUntil: Microseconds = 0
  readonly #slow = new ActiveFaults<{ readonly byUs: Microseconds }>()
  #isCalm = false

  constructor(scheduler: Scheduler, profile: DiskProfile, random: Random) {
    this.#scheduler = scheduler
    this.#profile = profile
    this.#random = random
  }

  /** Requests a sync, and calls `done` when it has completed. */
  whenSynced(done: () => void): void {
    const { syncUs, slowSyncChance, slowSyncUs } = this.#profile
    let delay = this.#random.exponential(syncUs)
    for (const { byUs } of this.#slow.active) delay += byUs
    if (this.#random.chance(slowSyncChance) && !this.#isCalm) {
      delay += this.#random.exponential(slowSyncUs)
    }
    this.#busyUntil = Math.max(this.#scheduler.now, this.#busyUntil, this.#stalledUntil) + delay
    const sync = { done }
    this.#waiting.push(sync)
    this.#scheduler.at(this.#busyUntil, () => this.#finish(sync))
  }

  /** Drops all waiting syncs. */
  drop(): void {
    this.#waiting = []
    this.#busyUntil = this.#scheduler.now
  }

  /** Ends all faults. Waiting syncs complete now, in order, and later ones are never slow. */
  heal(): void {
    this.#isCalm = true
    this.#slow.clear()
    this.#stalledUntil = 0
    this.#busyUntil = this.#scheduler.now
    for (const sync of this.#waiting) this.#scheduler.after(0, () => this.#finish(sync))
  }

  /** Makes each later sync take this much longer. Returns a function that ends the fault. */
  slowDown(byUs: Microseconds): () => void {
    return this.#slow.begin({ byUs })
  }

  /** Delays all later syncs until this time, or longer if another stall lasts longer. */
  stall(until: Microseconds): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, until)
  }

  #finish(sync: Sync): void {
    const at = this.#waiting.indexOf(sync)
    if (at < 0) return
    this.#waiting.splice(at, 1)
    sync.done()
  }
}
