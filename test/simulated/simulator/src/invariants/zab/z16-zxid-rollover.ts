/**
 * Z16: the counter part of a zxid never exceeds its limit, because the leader ends its epoch first (ZOOKEEPER-1277).
 */
import { counterOf, formatZxid, type LogRecord } from '@conclave/core/internal'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class ZxidRollover implements Invariant {
  readonly id = 'Z16'
  readonly #maxCounter: number

  constructor(maxCounter: number) {
    this.#maxCounter = maxCounter
  }

  onAppend(peer: ObservedPeer, records: readonly LogRecord[]): void {
    for (const record of records) {
      if (record.type !== 'page') continue
      const { last } = record.page
      demand(
        counterOf(last) <= this.#maxCounter,
        this.id,
        () =>
          `peer ${peer.id} appends ${formatZxid(last)}, but the highest counter is ${this.#maxCounter}`,
      )
    }
  }
}
