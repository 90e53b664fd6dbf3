/**
 * Z18: the configuration in force at a peer is the last one in its log, committed or not. The versions of committed
 * configurations increase by one. A leader proposes a configuration only after the previous one is committed. A change
 * needs a quorum of both the old and the new members, which z9-commit-on-quorum.ts checks.
 */
import {
  epochOf,
  formatZxid,
  type Configuration,
  type LogRecord,
  type Page,
} from '@conclave/core/internal'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class Membership implements Invariant {
  readonly id = 'Z18'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStep({ peer, after }: Step): void {
    // A received snapshot has its own configuration, which is not visible here before it is
    // durable.
    if (peer.appended.start.last > peer.snapshotEnd.last) return
    const version = after.configuration?.version ?? 0
    const expected = this.#lastIn(peer)
    demand(
      version === expected,
      this.id,
      () => `at peer ${peer.id} version ${version} is in force, but its log ends with ${expected}`,
    )
  }

  onAppend(peer: ObservedPeer, records: readonly LogRecord[]): void {
    for (const record of records) {
      if (record.type !== 'page' || !record.page.reconfigures) continue
      // A learner that catches up can append several changes before it hears of their commits. So compare with what any
      // peer has committed.
      const { page } = record
      const before = peer.appended.reconfiguring
      const isPreviousUncommitted =
        before !== undefined && before.last > this.#observed.committed.end.last
      demand(
        !isPreviousUncommitted || epochOf(before.last) < epochOf(page.last),
        this.id,
        () => `peer ${peer.id} has ${formatZxid(page.last)} after an uncommitted change of members`,
      )
    }
  }

  onCommitted(_peer: ObservedPeer, page: Page): void {
    if (!page.reconfigures) return
    const before = this.#observed.model.configuration?.version ?? 0
    const { version } = this.#configurationOf(page)
    demand(version === before + 1, this.id, () => `version ${version} follows ${before}`)
  }

  /** Returns the version of the last configuration in the log, or in the snapshot before it. */
  #lastIn({ appended, snapshot }: ObservedPeer): number {
    const page = appended.reconfiguring
    return Math.max(
      page === undefined ? 0 : this.#configurationOf(page).version,
      appended.configuration?.version ?? 0,
      snapshot?.summary?.configuration?.version ?? 0,
    )
  }

  #configurationOf(page: Page): Configuration {
    const txn = this.#observed.txnsOf(page).at(-1)
    demand(
      txn?.type === 'configure',
      this.id,
      () => 'a page that reconfigures has no configure txn',
    )
    return txn.configuration
  }
}
