/**
 * The jobs whose functions still run in this app although their worker sessions have ended. Other processes take them for
 * crashed. This one knows better, so it neither frees them nor starts them again.
 */
import type { Claim } from './claims.ts'

export class LingeringJobs {
  /** Each gets the name of a batch that has one lingering job fewer. */
  readonly listeners = new Set<(batch: string) => void>()
  /** Bounded by the slots of the app's workers. */
  readonly #claims = new Set<Claim>()

  has(batch: string, at: number): boolean {
    if (this.#claims.size === 0) return false
    return this.#claims.values().some(({ place }) => place.batch === batch && place.at === at)
  }

  hasJobOf(worker: string): boolean {
    return this.#claims.values().some(({ workerSession }) => workerSession.name === worker)
  }

  add(claim: Claim): void {
    this.#claims.add(claim)
  }

  onEnded(claim: Claim): void {
    if (this.#claims.size === 0 || !this.#claims.delete(claim)) return
    for (const listener of this.listeners) listener(claim.place.batch)
  }
}
