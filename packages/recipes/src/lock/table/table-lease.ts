/**
 * A session's lease on the lock table. A lock that is not logged lasts only as long as this lease, because a leader that has
 * lost the table waits no longer for its claim. Each answered batch renews the lease, from when it was sent (L7).
 */
import { Fifo, type LockLine } from '@conclave/core/internal'

/** The lease is renewed so many times in its length. */
const renewalCount = 9
/** Later batches are not noted while so many have no answer. They then renew nothing. */
const maxUnanswered = 1_024

interface SentBatch {
  readonly number: number
  readonly nowMs: number
  readonly wallMs: number
}

export class TableLease {
  readonly #line: LockLine
  readonly #unanswered = new Fifo<SentBatch>()
  #answered: SentBatch = { number: 0, nowMs: -Infinity, wallMs: -Infinity }

  constructor(line: LockLine) {
    this.#line = line
  }

  get renewalMs(): number {
    return this.#line.leaseMs / renewalCount
  }

  /** The time since the last answered batch was sent. The wall clock also counts the time for which the machine has slept. */
  get ageMs(): number {
    const { clock } = this.#line
    return Math.max(clock.nowMs() - this.#answered.nowMs, clock.wallMs() - this.#answered.wallMs)
  }

  get leftMs(): number {
    return this.#line.leaseMs - this.ageMs
  }

  /** The number of the last answered batch. */
  get number(): number {
    return this.#answered.number
  }

  onSent(number: number): void {
    const { clock } = this.#line
    if (this.#unanswered.size < maxUnanswered)
      this.#unanswered.push({ number, nowMs: clock.nowMs(), wallMs: clock.wallMs() })
  }

  onAnswered(upTo: number): void {
    while ((this.#unanswered.first?.number ?? Infinity) <= upTo)
      this.#answered = this.#unanswered.shift() as SentBatch
  }

  /** Forgets the batches of a generation that has ended. */
  onInterrupted(): void {
    this.#unanswered.clear()
  }
}
