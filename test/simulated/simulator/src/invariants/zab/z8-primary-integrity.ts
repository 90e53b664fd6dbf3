/**
 * Z8: before a leader broadcasts the first page (batch of txns) of its epoch, it has applied every committed page of
 * earlier epochs.
 */
import { epochOf, formatZxid, type Zxid } from '@conclave/core/internal'
import type { Invariant, Observed, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class PrimaryIntegrity implements Invariant {
  readonly id = 'Z8'
  readonly #observed: Observed
  readonly #checked = new Set<number>()

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStep({ peer, effects, after }: Step): void {
    const { role, phase, epoch } = after.status
    if (role !== 'leader' || phase !== 'broadcast' || this.#checked.has(epoch)) return
    const broadcasts = effects.some(
      (effect) =>
        effect.type === 'append-log' &&
        effect.records.some(
          (record) => record.type === 'page' && epochOf(record.page.first) === epoch,
        ),
    )
    if (!broadcasts) return
    this.#checked.add(epoch)
    const { pages } = this.#observed.committed
    const earlier = pages.findLast((page) => epochOf(page.last) < epoch)?.last ?? (0 as Zxid)
    demand(
      after.lastApplied >= earlier,
      this.id,
      () =>
        `peer ${peer.id} broadcasts in epoch ${epoch}, but has applied only ` +
        `${formatZxid(after.lastApplied)} of ${formatZxid(earlier)}`,
    )
  }
}
