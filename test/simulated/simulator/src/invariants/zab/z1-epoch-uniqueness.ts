/**
 * Z1: an epoch never has more than one established leader, or two incarnations of the same one. A
 * leader is established once a quorum has sent ACK-LD. Its phase is then broadcast.
 */
import { demand } from '../../kernel/violation.ts'
import type { Invariant, Step } from '../../observed/observation.ts'

export class EpochUniqueness implements Invariant {
  readonly id = 'Z1'
  readonly #leaders = new Map<number, string>()

  /** The number of epochs that had an established leader. */
  get epochs(): number {
    return this.#leaders.size
  }

  onStep({ peer, after }: Step): void {
    const { role, phase, epoch } = after.status
    if (role !== 'leader' || phase !== 'broadcast') return
    const leader = `peer ${peer.id}, start ${peer.incarnation}`
    const known = this.#leaders.get(epoch)
    if (known === undefined) this.#leaders.set(epoch, leader)
    else
      demand(known === leader, this.id, () => `epoch ${epoch} is led by ${known} and by ${leader}`)
  }
}
