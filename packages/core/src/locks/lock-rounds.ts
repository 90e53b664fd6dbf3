/**
 * Sends the leader's changes of the lock table to the learners, in numbered *rounds*, and holds back each notice until a
 * quorum has its round in memory. A follower that is a quorum together with the leader gets its notices with the changes.
 *
 * Invariant L2: a session hears only of what a quorum has, and its host first applies every write that was committed then.
 * The casting vote never counts, because its holder would forget in a restart that it has decided alone.
 */
import type { Quorum } from '../ensemble/quorum.ts'
import { Fifo } from '../fifo.ts'
import type { PeerId } from '../ids.ts'
import type { LockAnswer } from '../step/lock-messages.ts'
import type { Learner } from '../zab/learner.ts'
import type { ZabState } from '../zab/state.ts'
import type { Zxid } from '../zxid.ts'
import type { LockTable } from './lock-table.ts'
import type { User } from './lock-users.ts'
import type { TableCopies } from './table-copies.ts'

export type Learners = ReadonlyMap<PeerId, Readonly<Learner>>

export interface RoundParts {
  readonly state: ZabState
  readonly copies: TableCopies
  /** Takes the answers for the leader's own sessions. */
  readonly onOwnAnswer: (answer: LockAnswer) => void
}

interface HeldAnswer {
  readonly seq: number
  readonly host: PeerId
  readonly answer: LockAnswer
}

export class LockRounds {
  readonly #parts: RoundParts
  readonly #table: LockTable
  /** An ack counts only as long as its link. */
  readonly #acks = new WeakMap<Readonly<Learner>, number>()
  readonly #held = new Fifo<HeldAnswer>()
  /** The number of held answers for each host, which later ones must not overtake. */
  readonly #heldCounts = new Map<PeerId, number>()
  #plain: { readonly of: Quorum; readonly quorum: Quorum } | undefined

  constructor(parts: RoundParts, table: LockTable) {
    this.#parts = parts
    this.#table = table
  }

  onAck(learner: Readonly<Learner>, seq: number): void {
    this.#acks.set(learner, Math.min(seq, this.#table.seq))
  }

  /** Sends the table's new changes, and the notices of these users. `after` bounds what any peer has committed. */
  send(learners: Learners, told: readonly User[], after: Zxid): void {
    const { state, copies } = this.#parts
    const table = this.#table
    const changes = JSON.stringify(table.changes)
    table.changes = []
    const enrolled = [...learners.values()].filter(({ sync }) => sync !== null)
    const seq = (table.seq += 1)
    const isFirst = copies.table !== table
    copies.table = table
    const wantsAck = told.some(({ host }) => !this.#decides(host, learners))
    for (const { peer } of enrolled) {
      if (isFirst) copies.sendTo(peer)
      else state.send(peer, { type: 'lock-changes', seq, changes, wantsAck })
    }
    for (const user of told) {
      const { session, host, generation, answered } = user
      const notices = JSON.stringify(user.notices)
      user.notices = null
      user.answered = 0
      // Between two generations there is nothing to say, and the session would take it for `off`.
      if (generation === 0) continue
      const answer = { type: 'lock-answer', session, after, generation, answered, notices } as const
      if (this.#decides(host, learners)) this.pass(host, answer, learners)
      else {
        this.#held.push({ seq, host, answer })
        this.#heldCounts.set(host, (this.#heldCounts.get(host) ?? 0) + 1)
      }
    }
  }

  /** Passes on the answers whose rounds a quorum has acknowledged. */
  release(learners: Learners): void {
    if (this.#held.size === 0) return
    const positions = new Map([[this.#parts.state.id, this.#table.seq]])
    for (const learner of learners.values())
      if (learner.stage === 'synced') positions.set(learner.peer, this.#acks.get(learner) ?? 0)
    const decided = this.#quorum.reachedBy(positions)
    while ((this.#held.first?.seq ?? Infinity) <= decided) {
      const { host, answer } = this.#held.shift() as HeldAnswer
      this.#heldCounts.set(host, (this.#heldCounts.get(host) ?? 0) - 1)
      this.pass(host, answer, learners)
    }
  }

  /** Gives an answer to its host. One that is not synced will say hello again. */
  pass(host: PeerId, answer: LockAnswer, learners: Learners): void {
    const { state, onOwnAnswer } = this.#parts
    if (host === state.id) onOwnAnswer(answer)
    else if (learners.get(host)?.stage === 'synced') state.send(host, answer)
  }

  /** Returns true if a quorum has a round as soon as the host has it. */
  #decides(host: PeerId, learners: Learners): boolean {
    const { id } = this.#parts.state
    if (host !== id && learners.get(host)?.stage !== 'synced') return false
    return (this.#heldCounts.get(host) ?? 0) === 0 && this.#quorum.includes([id, host])
  }

  get #quorum(): Quorum {
    const { quorum, configurations } = this.#parts.state
    if (this.#plain?.of !== quorum)
      this.#plain = { of: quorum, quorum: configurations.quorumWith(null) }
    return this.#plain.quorum
  }
}
