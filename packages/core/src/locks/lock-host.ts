/**
 * The lock table for the sessions that this peer hosts: passes their batches to the leader, and its answers back. Without a
 * leader it drops the batches, and later says hello for each session, which then lists all its entries again.
 */
import type { Identity } from '../access/acl.ts'
import {
  lockGenerations,
  lockNotices,
  lockOps,
  offNotice,
  type LockBatch,
  type LockNotices,
  type LockValue,
} from '../api/lock-line.ts'
import { Fifo } from '../fifo.ts'
import { isReadOnlySession, type SessionId } from '../ids.ts'
import type { LockAnswer, LockRequest } from '../step/lock-messages.ts'
import type { StepOutput } from '../step/step-output.ts'
import type { Zxid } from '../zxid.ts'
import { FlatList, opShapes } from './flat-lists.ts'
import { look, maxAnswersLength, survey, type LockView } from './lock-rows.ts'

/** Takes a request for the leader. `null`: there is no leader. */
export type Upstream = ((request: LockRequest) => void) | null

export interface HostParts {
  readonly output: StepOutput
  /** Returns `undefined` unless this peer hosts the session. */
  readonly identitiesOf: (session: SessionId) => readonly Identity[] | undefined
  readonly view: () => LockView
}

const hello: LockBatch = { generation: lockGenerations.hello, number: 0, ops: '[]' }

export class LockHost {
  readonly #parts: HostParts
  readonly #sessions = new Set<SessionId>()
  readonly #answers = new Fifo<LockAnswer>()
  #upstream: Upstream = null
  /** `#sessions` may grow to this size before those that have ended are removed. */
  #pruneAt = 64

  constructor(parts: HostParts) {
    this.#parts = parts
  }

  connect(upstream: Upstream): void {
    this.#upstream = upstream
    this.#answers.clear()
    this.#prune()
    for (const session of this.#sessions) this.receive(session, hello)
  }

  receive(session: SessionId, batch: LockBatch): void {
    const identities = this.#parts.identitiesOf(session)
    if (identities === undefined) return
    const { generation, number, ops } = batch
    if (generation === lockGenerations.local) return this.#answerLocally(session, identities, ops)
    if (isReadOnlySession(session)) return this.#deliver(session, offNotice)
    if (this.#sessions.add(session).size > this.#pruneAt) this.#prune()
    this.#upstream?.({ type: 'lock-request', session, identities, generation, number, ops })
  }

  onAnswer(answer: LockAnswer): void {
    this.#answers.push(answer)
  }

  /** Delivers the answers that waited for `applied`. */
  endStep(applied: Zxid): void {
    while ((this.#answers.first?.after ?? Infinity) <= applied) {
      const answer = this.#answers.shift() as LockAnswer
      if (this.#parts.identitiesOf(answer.session) !== undefined)
        this.#deliver(answer.session, answer)
    }
  }

  #answerLocally(session: SessionId, identities: readonly Identity[], text: string): void {
    const [ops, view] = [FlatList.parse(text, opShapes), this.#parts.view()]
    const notices: LockValue[] = []
    let length = 0
    while (ops?.hasMore === true) {
      const op = ops.number()
      if (op !== lockOps.look && op !== lockOps.survey) break
      const [id, path] = [ops.number(), ops.string()]
      const count = op === lockOps.look ? ops.number() : undefined
      if (length > maxAnswersLength) {
        notices.push(lockNotices.answer, id, '')
        continue
      }
      const rows =
        count === undefined ? survey(view, identities, path) : look(view, identities, path, count)
      const answer = typeof rows === 'string' ? rows : JSON.stringify(rows)
      length += answer.length
      notices.push(typeof rows === 'string' ? lockNotices.refused : lockNotices.answer, id, answer)
    }
    const { local: generation } = lockGenerations
    this.#deliver(session, { generation, answered: 0, notices: JSON.stringify(notices) })
  }

  #deliver(session: SessionId, { generation, answered, notices }: LockNotices): void {
    this.#parts.output.deliver(session, { type: 'lock-notices', generation, answered, notices })
  }

  #prune(): void {
    for (const session of this.#sessions)
      if (this.#parts.identitiesOf(session) === undefined) this.#sessions.delete(session)
    this.#pruneAt = 64 + 2 * this.#sessions.size
  }
}
