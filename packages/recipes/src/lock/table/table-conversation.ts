/**
 * A session's conversation with the leader's lock table: says hello, sends the operations of one tick as a batch, and passes
 * on the notices of the current *generation*. Each generation begins with a list of all that the session wants, so nothing
 * is ever resent singly (L6).
 */
import {
  lockGenerations,
  lockNotices,
  type LockLine,
  type LockNotices,
  type LockValue,
} from '@conclave/core/internal'
import { nextMicrotask, nextTick } from '@conclave/runtime'
import { TableLease } from './table-lease.ts'

/** A batch is sent before its texts and numbers exceed about so many characters, so that it fits into any frame. */
const maxBatchLength = 32_000
const opLength = 32

export interface ConversationListener {
  /** A generation has begun: add all operations that still matter. */
  onList(): void
  /** Notices of this generation, or the answers of the host. */
  onNotices(notices: readonly LockValue[]): void
  /** The ensemble has no table. */
  onOff(): void
  onRenewed(): void
  /** The host may have lost the last local questions. */
  onConnected(): void
}

export class TableConversation {
  readonly lease: TableLease
  readonly #line: LockLine
  readonly #listener: ConversationListener
  /** `closed`: the next operation says hello. `greeted`: the leader's `list` is awaited. Otherwise the generation. */
  #phase: 'closed' | 'greeted' | number = 'closed'
  #ops: LockValue[] = []
  #length = 0
  #isDue = false
  #lastNumber = 0

  constructor(line: LockLine, listener: ConversationListener) {
    this.lease = new TableLease(line)
    this.#line = line
    this.#listener = listener
    line.listen({
      onConnected: () => this.#onConnected(),
      onNotices: (notices) => this.#onNotices(notices),
    })
  }

  /** The number of the batch that has the next operation. */
  get nextNumber(): number {
    return this.#lastNumber + 1
  }

  /**
   * Returns the batch of this tick, for one more operation with a text of this length. Returns `undefined` between two
   * generations: the operation must then be part of the next list.
   */
  batch(textLength = 0): LockValue[] | undefined {
    if (typeof this.#phase !== 'number') {
      if (this.#phase === 'closed') this.#greet()
      return undefined
    }
    if (this.#length > maxBatchLength) this.#send()
    this.#length += opLength + textLength
    if (!this.#isDue) nextTick(this.#flush)
    this.#isDue = true
    return this.#ops
  }

  /** Asks the host, which needs no leader. */
  askLocally(op: readonly LockValue[]): void {
    const batch = { generation: lockGenerations.local, number: 0, ops: JSON.stringify(op) }
    nextMicrotask(() => this.#line.send(batch))
  }

  readonly #flush = (): void => {
    if (this.#isDue) this.#send()
    this.#isDue = false
  }

  #send(): void {
    const [generation, ops] = [this.#phase, JSON.stringify(this.#ops)]
    this.#ops = []
    this.#length = 0
    if (typeof generation !== 'number') return
    const number = (this.#lastNumber += 1)
    this.lease.onSent(number)
    this.#line.send({ generation, number, ops })
  }

  #greet(): void {
    this.#begin('greeted')
    // A server without a table answers at once, and the caller is not ready for that.
    nextMicrotask(() =>
      this.#line.send({ generation: lockGenerations.hello, number: 0, ops: '[]' }),
    )
  }

  #begin(phase: 'closed' | 'greeted' | number): void {
    this.#phase = phase
    this.#ops = []
    this.#length = 0
    this.lease.onInterrupted()
  }

  #onConnected(): void {
    // Also without a lock: after a loss of the table, all locks wait for this session's list.
    if (this.#phase !== 'closed' || this.#lastNumber > 0) this.#greet()
    this.#listener.onConnected()
  }

  #onNotices({ generation, answered, notices }: LockNotices): void {
    const values = JSON.parse(notices) as LockValue[]
    if (generation === lockGenerations.hello) {
      this.#begin('closed')
      this.#listener.onOff()
    } else if (generation === lockGenerations.local) this.#listener.onNotices(values)
    else if (values[0] === lockNotices.list) {
      this.#begin(generation)
      this.#listener.onList()
    } else if (generation === this.#phase) {
      // The notices come first: they may say that a lock is lost.
      this.#listener.onNotices(values)
      if (answered === 0) return
      this.lease.onAnswered(answered)
      this.#listener.onRenewed()
    }
  }
}
