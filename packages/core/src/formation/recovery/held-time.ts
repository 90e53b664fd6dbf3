/**
 * Keeps the time for which empty replicas have agreed that all data is lost, across restarts of their processes. A
 * liveness probe that needs a quorum may restart them more often than one hold takes.
 *
 * Each replica measures only the time in which it runs and agrees, so no wall clock is involved. It announces a hold that
 * is shorter by that time, and the longest announced hold applies to all. So a newcomer or a lost record
 * costs time, but never safety.
 *
 * Invariant F14: the time counts only for the same directories, and is forgotten at any sign that data may exist.
 */
import { formatAddress, type MemberAddress } from '../../ensemble/configuration.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { HoldRecord } from '../../step/recovered-state.ts'
import type { ZabState } from '../../zab/state.ts'
import type { DiscoveredPeers } from '../discovery/discovered-peers.ts'
import { viewOf } from '../membership/bootstrap.ts'
import { freshProbeMs, persistHoldMs } from '../support/timing.ts'

export class HeldTime {
  readonly #state: ZabState
  readonly #discovered: DiscoveredPeers
  /** The last record that was handed to the directory. */
  #record: HoldRecord | undefined

  constructor(state: ZabState, discovered: DiscoveredPeers, stored: HoldRecord | undefined) {
    this.#state = state
    this.#discovered = discovered
    this.#record = stored
  }

  /** Returns how long exactly these replicas have agreed so far. */
  msOf(replicas: readonly Announcement[]): number {
    return this.#record?.view === viewOf(replicas) ? this.#record.heldMs : 0
  }

  /** Records that these replicas have agreed for `heldMs` in total, in steps of `persistHoldMs`. */
  note(replicas: readonly Announcement[], heldMs: number): void {
    if (heldMs < this.msOf(replicas) + persistHoldMs) return
    const answering = this.#discovered.recent.filter((address) => !this.#hasFailed(address))
    this.#persist({
      view: viewOf(replicas),
      heldMs: Math.floor(heldMs),
      addresses: answering.map(formatAddress),
      heardEpoch: Math.max(...replicas.map(({ healing }) => healing?.heardEpoch ?? 0)),
    })
  }

  /**
   * Forgets the time if a replica with data answers, a lookup fails, or an unknown listed address does not answer. With an
   * archive, a corrupt store is no data (B8), and a closed head needs no answer (B9).
   */
  review(hasArchive: boolean, isHeadClosed: boolean): void {
    if (this.#record === undefined) return
    const { addresses } = this.#record
    const { introduced, listed, lookupProblem } = this.#discovered
    const { nowMs } = this.#state
    const hasData = introduced
      .filter((one) => !hasArchive || one.isDamaged !== true)
      .some((one) => one.hasData && nowMs - one.atMs <= freshProbeMs)
    const mayHaveData =
      !isHeadClosed &&
      listed.some(
        (address) => this.#hasFailed(address) && !addresses.includes(formatAddress(address)),
      )
    if (hasData || mayHaveData || lookupProblem !== null) this.clear()
  }

  clear(): void {
    if (this.#record?.heldMs) this.#persist({ ...this.#record, heldMs: 0 })
  }

  #hasFailed(address: MemberAddress): boolean {
    const result = this.#discovered.contactAt(address)?.last?.result
    return result !== undefined && 'failure' in result
  }

  #persist(record: HoldRecord): void {
    this.#record = record
    this.#state.outbox.add({ type: 'persist-hold', record })
  }
}
