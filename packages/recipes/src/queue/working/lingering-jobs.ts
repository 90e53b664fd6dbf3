/**
 * The jobs whose functions still run in this app although their worker sessions have ended. Other processes take them for
 * crashed. This one knows better, so it neither frees them nor starts them again.
 */
import { idOf, type Job } from '../format/job-batch.ts'
import type { Claim } from './claims.ts'

export class LingeringJobs {
  /** Each gets the name of a batch whose jobs may no longer be held back. */
  readonly listeners = new Set<(batch: string) => void>()
  /** Bounded by the slots of the app's workers. */
  readonly #claims = new Set<Claim>()
  readonly #heldBack = new Set<string>()

  /** Returns true if the job still runs here, or another with its id does, as before a retry by hand. */
  holdsBack(batch: string, { at, id }: Job): boolean {
    if (this.#claims.size === 0) return false
    const isHeld = this.#claims
      .values()
      .some((claim) => (claim.place.batch === batch && claim.place.at === at) || idOf(claim) === id)
    if (isHeld) this.#heldBack.add(batch)
    return isHeld
  }

  hasJobOf(worker: string): boolean {
    return this.#claims.values().some(({ workerSession }) => workerSession.name === worker)
  }

  add(claim: Claim): void {
    this.#claims.add(claim)
  }

  onEnded(claim: Claim): void {
    if (this.#claims.size === 0 || !this.#claims.delete(claim)) return
    const batches = new Set(this.#heldBack).add(claim.place.batch)
    this.#heldBack.clear()
    for (const batch of batches) for (const listener of this.listeners) listener(batch)
  }
}
