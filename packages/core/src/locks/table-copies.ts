/**
 * This peer's copy of the lock table, and how it survives elections. A learner reports its copy with its promise, the new
 * leader takes the newest, and every learner gets that before any page. lock-rounds.ts sends the changes.
 *
 * Invariant L4: a new leader's table has every change that a quorum had, or is in doubt.
 */
import { quorumOf } from '../ensemble/quorum.ts'
import type { PeerId } from '../ids.ts'
import type { LockMessage } from '../step/lock-messages.ts'
import type { Learner } from '../zab/learner.ts'
import type { ZabState } from '../zab/state.ts'
import { LockTable } from './lock-table.ts'

type Part = Extract<LockMessage, { type: 'lock-table' }>

export class TableCopies {
  /** `null` until this run of the peer has got a table. An ensemble that takes no locks never has one. */
  table: LockTable | null = null
  readonly #state: ZabState
  /** Tables whose last part is still to come, by their sender. */
  readonly #incoming = new Map<PeerId, LockTable>()
  readonly #reports = new Map<PeerId, LockTable>()
  /** Learner: true once the current leader has sent its table. */
  #isCurrent = false

  constructor(state: ZabState) {
    this.#state = state
  }

  sendTo(peer: PeerId): void {
    const { table } = this
    if (table === null) return
    const { ensembleId, epoch, seq } = table
    const parts = table.toParts()
    for (const [at, part] of parts.entries()) {
      const isLast = at === parts.length - 1
      this.#state.send(peer, { type: 'lock-table', ensembleId, epoch, seq, part, isLast })
    }
  }

  /** Leader: takes a part of a report. Returns false if it is malformed. */
  onReport({ peer }: Learner, part: Part): boolean {
    return this.#receive(peer, part, (table) => this.#reports.set(peer, table))
  }

  /** Leader: takes the newest table, unless the voters that have reported none could have been a quorum. */
  choose(epoch: number): void {
    const { id, ensembleId, configurations, members, voters } = this.#state
    if (this.table !== null) this.#reports.set(id, this.table)
    const reports = [...this.#reports].filter(([, table]) => table.ensembleId === ensembleId)
    this.#reports.clear()
    const blank = voters.filter((voter) => !reports.some(([peer]) => peer === voter))
    const isLost = [members, configurations.before?.members].some(
      (list) => list !== undefined && quorumOf(list).includes(blank),
    )
    const tables = reports.map(([, table]) => table)
    const [newest] = tables.sort((a, b) => b.epoch - a.epoch || b.seq - a.seq)
    this.table = isLost || newest === undefined ? null : Object.assign(newest, { epoch, seq: 0 })
  }

  /** Learner: takes a part of the leader's table. Returns false if it is malformed. */
  onTable(leader: PeerId, part: Part): boolean {
    return this.#receive(leader, part, (table) => {
      this.table = table
      this.#isCurrent = true
    })
  }

  /** Learner: its log is about to follow the leader's. An older table would then pass for one that is as new as the log. */
  onSynchronization(): void {
    if (!this.#isCurrent) this.table = null
  }

  /** Learner: repeats the leader's changes. Returns false if they do not fit. */
  onChanges(seq: number, changes: string): boolean {
    const table = this.#isCurrent ? this.table : null
    if (table === null || seq !== table.seq + 1) return false
    table.seq = seq
    if (table.apply(changes)) return true
    this.table = null
    return false
  }

  onLinkGone(peer: PeerId): void {
    this.#incoming.delete(peer)
  }

  onLeaderGone(): void {
    this.#isCurrent = false
    this.#incoming.clear()
    this.#reports.clear()
  }

  #receive(from: PeerId, message: Part, onWhole: (table: LockTable) => void): boolean {
    const { ensembleId, epoch, seq, part, isLast } = message
    const table = this.#incoming.get(from) ?? new LockTable()
    this.#incoming.delete(from)
    if (!table.apply(part)) return false
    if (isLast) onWhole(Object.assign(table, { ensembleId, epoch, seq }))
    else this.#incoming.set(from, table)
    return true
  }
}
