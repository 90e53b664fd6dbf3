/** Claims fires of node-cron like fires.ts, and lets the winner wait until the bucket has its claim. */
import type { Session } from '@conclave/core'
import { SaveWait, systemClock } from '@conclave/recipes'
import type { FireHost } from './fire-host.ts'
import { claimFire, type Fire } from './fires.ts'

export class DurableFires {
  readonly #host: FireHost
  /** The tasks with a waiting fire. Their later fires are not claimed, or an outage would end with all of them at once. */
  readonly #waiting = new Set<string>()

  constructor(host: FireHost) {
    this.#host = host
  }

  /** Returns true if this process should run the fire. Rejects if its session ends before the claim is saved. */
  async claim(fire: Fire): Promise<boolean> {
    const { task } = fire.wait
    if (this.#waiting.has(task)) return false
    this.#waiting.add(task)
    try {
      return await claimFire(this.#host, {
        ...fire,
        confirm: (session) => this.#save(session, fire),
      })
    } finally {
      this.#waiting.delete(task)
    }
  }

  #save(session: Session, { key }: Fire): Promise<void> {
    const { onError } = this.#host
    return new SaveWait(`fire ${key}`, { clock: systemClock, onError }).in(session, [])
  }
}
