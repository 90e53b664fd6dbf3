/** C3: a read returns exactly the state at its zxid: data, stat and children. */
import { formatZxid, type Delivery } from '@conclave/core/internal'
import type { SessionHistory } from '../../observed/history.ts'
import type { Invariant, Observed, ObservedPeer, Reading } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'
import { readsBefore } from '../../observed/reads-before.ts'
import { sameBytes } from '../state/d2-restart-equivalence.ts'
import { statDifferences } from '../state/stat-of-model.ts'

export class ReadCorrectness implements Invariant {
  readonly id = 'C3'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onRead(peer: ObservedPeer, _session: SessionHistory, reading: Reading): void {
    const differences = this.#differences(reading)
    demand(
      differences === '',
      this.id,
      () =>
        `peer ${peer.id} shows ${reading.path} at ${formatZxid(reading.zxid)} with ${differences}`,
    )
  }

  /** Checks that a read pipelined just before a write sees the state before that write, even within a page. */
  onDelivery(peer: ObservedPeer, session: SessionHistory, item: Delivery): void {
    if (item.type !== 'wire-readings') return
    const request = session.calls.find(({ id }) => id === item.call)?.request
    const paths = request ? readsBefore(request) : []
    for (const [index, path] of paths.entries()) {
      const reading = item.readings[index]
      // The ACL tests check read permissions.
      if (reading === 'forbidden' || typeof reading === 'boolean') continue
      const known = this.#observed.model.tree.at(path, item.zxid - 1)
      const isRight =
        known === null || reading === undefined
          ? known === (reading ?? null)
          : sameBytes(known.data, reading.data) && statDifferences(reading.stat, known) === ''
      const place = `${path} right before ${formatZxid(item.zxid)}`
      demand(isRight, this.id, () => `peer ${peer.id} shows another state of ${place}`)
    }
  }

  #differences({ path, zxid, found, children }: Reading): string {
    const { tree } = this.#observed.model
    const known = tree.at(path, zxid)
    if (known === null) return found === null ? '' : 'a znode, but there was none'
    if (found === null) return 'no znode, but there was one'
    if (!sameBytes(known.data, found.data)) return 'other data'
    const prefix = path === '/' ? '/' : `${path}/`
    const names = tree.childrenAt(path, zxid).map((one) => one.slice(prefix.length))
    if (names.sort().join() !== [...children].sort().join()) return 'other children'
    return statDifferences(found.stat, known)
  }
}
