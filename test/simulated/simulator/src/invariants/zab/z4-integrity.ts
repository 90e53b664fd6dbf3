/**
 * Z4: each zxid is assigned once, by the leader of its epoch. So two different pages (batches of txns) never end at the
 * same zxid or overlap.
 */
import {
  epochOf,
  formatZxid,
  type LogRecord,
  type Page,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

interface Made {
  readonly first: Zxid
  readonly crc: number
}

interface Epoch {
  /** Its leader: the first peer that appends a page of it. */
  readonly maker: PeerId
  /** The last zxid that the leader has made. */
  readonly last: Zxid
}

export class Integrity implements Invariant {
  readonly id = 'Z4'
  readonly #made = new Map<Zxid, Made>()
  readonly #epochs = new Map<number, Epoch>()

  onAppend(peer: ObservedPeer, records: readonly LogRecord[]): void {
    for (const record of records) {
      if (record.type !== 'page') continue
      const { first, last, crc } = record.page
      const known = this.#made.get(last)
      if (known === undefined) this.#noteNew(peer.id, record.page)
      else {
        demand(
          known.crc === crc && known.first === first,
          this.id,
          () => `two different pages end at ${formatZxid(last)}`,
        )
      }
    }
  }

  #noteNew(peer: PeerId, { first, last, crc }: Page): void {
    const epoch = this.#epochs.get(epochOf(first))
    demand(
      epoch === undefined || epoch.maker === peer,
      this.id,
      () => `${formatZxid(last)} was not made by the leader of its epoch, ${epoch?.maker}`,
    )
    demand(
      epoch === undefined || epoch.last < first,
      this.id,
      () => `page ${formatZxid(first)}..${formatZxid(last)} overlaps another page`,
    )
    this.#epochs.set(epochOf(first), { maker: peer, last })
    this.#made.set(last, { first, crc })
  }
}
