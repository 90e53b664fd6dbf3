/**
 * W6: a watch that resumes after a zxid receives exactly the changes since then, or is told that some are no longer
 * available. So a peer's buffer of recent changes must match the log, even after crashes, truncations and snapshot
 * transfers.
 */
import {
  formatZxid,
  type Identity,
  type PeerId,
  type WatchEvent,
  type Zxid,
} from '@conclave/core/internal'
import type { ModelChange } from '../../model/znode.ts'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'
import { sameBytes } from '../state/d2-restart-equivalence.ts'

/** An identity that may read everything. */
const everybody: readonly Identity[] = [{ scheme: 'super', id: '' }]
/** Of the steps that apply txns, only every nth is checked. */
const interval = 8

export class ResumedWatch implements Invariant {
  readonly id = 'W6'
  readonly #observed: Observed
  readonly #checks = new Map<PeerId, { steps: number; since: Zxid }>()

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStart(peer: ObservedPeer): void {
    this.#checks.delete(peer.id)
  }

  onStep({ peer, before, after }: Step): void {
    if (after.lastApplied === before.lastApplied) return
    let check = this.#checks.get(peer.id)
    if (check === undefined) {
      check = { steps: 0, since: before.lastApplied }
      this.#checks.set(peer.id, check)
    }
    check.steps += 1
    if (check.steps % interval !== 0) return
    this.#check(peer, check.since, after.lastApplied)
    check.since = after.lastApplied
  }

  /**
   * Compares the peer's buffer with the log. The buffer reaches back to the zxid `horizon`. `recent.after(since)` must
   * return `null` if and only if `since` is before `horizon`. The buffer must have every change that follows both
   * zxids.
   */
  #check(peer: ObservedPeer, since: Zxid, upTo: Zxid): void {
    const { recent } = peer
    if (recent === undefined) return
    const from = since < recent.horizon ? recent.horizon : since
    const remembered = recent.after(from, '/', 'subtree', everybody) ?? []
    // `changesBetween` returns whole pages, but `from` can be in the middle of one.
    const changes = this.#observed.changesBetween(from, upTo)
    const expected = changes.filter(({ zxid }) => zxid > from)
    demand(
      since >= recent.horizon === (recent.after(since, '/', 'subtree', []) !== null) &&
        remembered.length === expected.length &&
        remembered.every((event, index) => isChange(event, expected[index] as ModelChange)),
      this.id,
      () =>
        `peer ${peer.id} remembers [${remembered.map(describe).join(', ')}] after ${formatZxid(from)}, ` +
        `but the log has [${expected.map(describe).join(', ')}]`,
    )
  }
}

function isChange(event: WatchEvent, { type, path, zxid, znode }: ModelChange): boolean {
  const isSame = event.type === type && event.path === path && event.zxid === zxid
  return isSame && (type === 'deleted' || sameBytes(znode.data, event.data))
}

function describe({ type, path, zxid }: Pick<ModelChange, 'type' | 'path' | 'zxid'>): string {
  return `${type} ${path} ${formatZxid(zxid)}`
}
