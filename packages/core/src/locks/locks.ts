/**
 * The lock table of one peer, in any role. The locks of apps are kept in the memory of a quorum, beside the log, and only
 * those that last or guard a write are logged. docs/internals/PROTOCOL.md has the rules L1 to L10.
 *
 *   lock-host.ts      the sessions of this peer
 *   table-copies.ts   this peer's copy, through elections
 *   lock-leader.ts    the decisions, while this peer leads
 */
import type { Identity } from '../access/acl.ts'
import type { LockBatch } from '../api/lock-line.ts'
import type { PeerId, SessionId } from '../ids.ts'
import type { RequestProcessor } from '../leader/request-processor.ts'
import type { Replica } from '../state/replica.ts'
import type { LockMessage } from '../step/lock-messages.ts'
import type { Learner } from '../zab/learner.ts'
import type { MirroredLocks } from '../zab/mirrored-locks.ts'
import type { ZabState } from '../zab/state.ts'
import { LockHost } from './lock-host.ts'
import { LockLeader } from './lock-leader.ts'
import type { Learners } from './lock-rounds.ts'
import type { LockTable } from './lock-table.ts'
import { TableCopies } from './table-copies.ts'

export interface LockParts {
  readonly state: ZabState
  readonly replica: () => Replica
  readonly identitiesOf: (session: SessionId) => readonly Identity[] | undefined
  /** Returns false during a pause, and during an outage of the shared storage, in which no lock could be logged. */
  readonly mayServe: () => boolean
}

export class Locks implements MirroredLocks {
  readonly #parts: LockParts
  readonly #copies: TableCopies
  readonly #host: LockHost
  #leader: LockLeader | null = null
  /** The leader that this peer is synced with, or 0. */
  #followed: PeerId = 0
  #owesAck = false

  constructor(parts: LockParts) {
    const { state, replica, identitiesOf } = parts
    this.#parts = parts
    this.#copies = new TableCopies(state)
    const view = () => ({ table: this.#copies.table, tree: replica().tree })
    this.#host = new LockHost({ output: state.output, identitiesOf, view })
  }

  /** This peer's copy. Do not change it. */
  get table(): LockTable | null {
    return this.#copies.table
  }

  /** True if the epoch has no token left. */
  get isExhausted(): boolean {
    return this.#leader?.isExhausted === true
  }

  receive(session: SessionId, batch: LockBatch): void {
    this.#host.receive(session, batch)
  }

  /** Begins a leadership, before its first page. */
  lead(processor: RequestProcessor): void {
    const { state, replica } = this.#parts
    const onOwnAnswer = this.#host.onAnswer.bind(this.#host)
    const leader = new LockLeader(
      { state, copies: this.#copies, onOwnAnswer },
      processor,
      replica(),
    )
    this.#leader = processor.guards = leader
    this.#host.connect((request) => leader.receive(state.id, request))
  }

  follow(leader: PeerId): void {
    const { state } = this.#parts
    this.#followed = leader
    this.#owesAck = true
    this.#host.connect((request) => state.send(leader, request))
  }

  /** `learners` is `null` unless this peer is an established leader that does not hand over. */
  endStep(learners: Learners | null, wallMs: number): void {
    const { state, replica, mayServe } = this.#parts
    const { table } = this.#copies
    if (learners !== null) this.#leader?.endStep(learners, mayServe(), wallMs)
    else if (this.#owesAck && this.#followed !== 0 && table !== null) {
      this.#owesAck = false
      state.send(this.#followed, { type: 'lock-ack', seq: table.seq })
    }
    this.#host.endStep(replica().lastApplied)
  }

  /** The remaining methods implement `MirroredLocks`. */
  report(leader: PeerId): void {
    this.#copies.sendTo(leader)
  }

  choose(epoch: number): void {
    this.#copies.choose(epoch)
  }

  enroll(learner: PeerId): void {
    this.#copies.sendTo(learner)
  }

  onSynchronization(): void {
    this.#copies.onSynchronization()
  }

  onLearnerMessage(learner: Learner, message: LockMessage, isDiscovery: boolean): string | null {
    if (message.type === 'lock-table' && learner.stage === 'informed')
      return !isDiscovery || this.#copies.onReport(learner, message) ? null : malformed(message)
    if (learner.stage !== 'synced') return `Z14: ${message.type} before UPTODATE`
    if (message.type === 'lock-ack') this.#leader?.onAck(learner, message.seq)
    else if (message.type === 'lock-request') this.#leader?.receive(learner.peer, message)
    else return `Z14: a synced learner never sends ${message.type}`
    return null
  }

  onLeaderMessage(leader: PeerId, message: LockMessage): string | null {
    switch (message.type) {
      case 'lock-table':
        this.#owesAck = true
        return this.#copies.onTable(leader, message) ? null : malformed(message)
      case 'lock-changes':
        this.#owesAck ||= message.wantsAck
        return this.#copies.onChanges(message.seq, message.changes) ? null : malformed(message)
      case 'lock-answer':
        if (this.#followed !== 0) this.#host.onAnswer(message)
        return null
      case 'lock-ack':
      case 'lock-request':
        return `Z14: a leader never sends ${message.type}`
    }
  }

  onLearnerGone(learner: PeerId): void {
    this.#copies.onLinkGone(learner)
  }

  onLeaderGone(): void {
    this.#leader = null
    this.#followed = 0
    this.#copies.onLeaderGone()
    this.#host.connect(null)
  }
}

function malformed({ type }: LockMessage): string {
  return `L4: a ${type} does not fit this peer's lock table`
}
