/** Checks F15 and F17 of docs/internals/PROTOCOL.md when a peer moves its files. `../registry/warden.ts` checks who serves. */
import type { Announcement, Reopening } from '@conclave/core/internal'
import type { Pod, Service } from './service.ts'

export const factsOf = ({ replica }: Pick<Pod, 'replica'>): Announcement =>
  replica.inside.started.core.announce()
export const isClosing = ({ replica }: Pick<Pod, 'replica'>): boolean =>
  replica.inside.started.backend.isClosing
export const hasIntactData = (pod: Pod): boolean =>
  factsOf(pod).hasData && factsOf(pod).healing?.isDamaged !== true
const lineageOf = (one: Announcement): number[] => [
  ...(one.configuration?.supersedes ?? []),
  one.ensembleId,
]

export class Referee {
  readonly #service: Service
  #failure: string | undefined

  constructor(service: Service) {
    this.#service = service
  }

  fail(why: string): void {
    this.#failure ??= why
  }

  /** Throws if an invariant is broken. */
  look(): void {
    if (this.#failure !== undefined) throw new Error(this.#failure)
  }

  onReopening(pod: Pod, reopening: Reopening): void {
    const own = factsOf(pod)
    if (reopening.type === 'take-back' && own.hasData) this.fail('F15: a synced store is dropped')
    if (reopening.type !== 'set-aside') return
    if (reopening.successorId === own.ensembleId) {
      if (!this.#service.world.oracle.isForked) this.fail('U14: files are set aside without a fork')
      return
    }
    const epochs = this.#service.pods
      .map(factsOf)
      .filter((one) => lineageOf(one).includes(reopening.successorId))
      .map(({ epoch }) => epoch)
    if (Math.max(...epochs) <= own.epoch) this.fail('F17: the winner has not risen above the loser')
    if (lineageOf(own).includes(reopening.successorId) && !own.ownership?.hasLostClaim)
      this.fail('F17: an ancestor wins')
  }
}
