/** Claims fires of node-cron like fires.ts, and lets the winner wait until the bucket has its claim. */
import type { Session } from '@conclave/core'
import { SaveWait, systemClock, warnOfError, type App } from '@conclave/recipes'
import { claimFire, type Fire } from './fires.ts'

/** The end of a fire's key, after the name of its task. */
const scheduledTime = /:\d{4}-\d\d-\d\dT[\d:.]+Z$/

export class DurableFires {
  readonly #source: App | Session
  /** The tasks with a waiting fire. Their later fires are not claimed, or an outage would end with all of them at once. */
  readonly #waiting = new Set<string>()

  constructor(source: App | Session) {
    this.#source = source
  }

  /** Returns true if this process should run the fire. Rejects if its session ends before the claim is saved. */
  async claim(fire: Fire): Promise<boolean> {
    const task = fire.key.replace(scheduledTime, '')
    if (this.#waiting.has(task)) return false
    this.#waiting.add(task)
    try {
      return await claimFire(this.#source, {
        ...fire,
        confirm: (session) => this.#save(session, fire),
      })
    } finally {
      this.#waiting.delete(task)
    }
  }

  #save(session: Session, { key }: Fire): Promise<void> {
    const source = this.#source
    const onError = 'eachSession' in source ? source.reportError.bind(source) : warnOfError
    return new SaveWait(`fire ${key}`, { clock: systemClock, onError }).in(session, [])
  }
}
