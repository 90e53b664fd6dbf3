/**
 * Remembers where the rows of each queue begin. While a dump or a long query holds a snapshot, the index keeps every deleted row,
 * and a poll from its start would walk past all of them.
 *
 * Invariant: no row has, or will be committed with, a number below the mark of its queue. Rows commit out of order, so a mark rises
 * only up to a *settled* number: all transactions have ended that could write to the table when that number had been drawn.
 */

/** The most queues without rows that a survey skips by their names. It filters the deleted rows of others within the index. */
const maxIdleQueueCount = 64
/** Listing the writers reads all locks of the server, so it waits for this many new numbers and this long. */
const settling = { count: 32n, pauseMs: 250 }
/** A survey ignores the marks this often. It then finds rows that were written with old numbers, as by `pg_restore --data-only`. */
const sweepMs = 60_000

/** What a survey has seen. Queues are named in hex, which sorts like their bytes. */
export interface Reading {
  /** Changes with the run of the server, and with the file of the table. */
  readonly identity: string
  /** The highest number that has been drawn; 0 if the role may not know. */
  readonly drawn: bigint
  /** The lowest number in each queue that has rows. */
  readonly firsts: ReadonlyMap<string, bigint>
}

/** Where a survey begins. A range has one queue from its mark on, and all others up to the next range. */
export interface SurveyPlan {
  readonly identity: string
  readonly settled: bigint
  /** Sorted. The first is that of the empty name. */
  readonly ranges: readonly { readonly queue: string; readonly mark: bigint }[]
  /** The mark of the queues that begin no range. */
  readonly otherMark: bigint
}

export class LowWaterMarks {
  /** That of the table for which the marks hold. */
  identity = ''
  #settled = 0n
  #unsettled: { readonly drawn: bigint; readonly writers: ReadonlySet<string> } | undefined
  /** The marks of the queues that had rows in the last survey, and that of all others. */
  #marks = new Map<string, bigint>()
  #otherMark = 0n
  /** Queues that have had rows, the latest last. */
  readonly #idle = new Set<string>()
  #settlingDueMs = -Infinity
  #sweepDueMs = -Infinity

  get lowest(): bigint {
    return this.#marks.values().reduce(lower, this.#otherMark)
  }

  of(queue: string): bigint {
    return this.#marks.get(queue) ?? this.#otherMark
  }

  plan(nowMs: number): SurveyPlan {
    const isSweep = nowMs >= this.#sweepDueMs
    if (isSweep) this.#sweepDueMs = nowMs + sweepMs
    const queues = [...new Set(['', ...this.#idle, ...this.#marks.keys()])].sort()
    return {
      identity: this.identity,
      settled: this.#settled,
      ranges: queues.map((queue) => ({ queue, mark: isSweep ? 0n : this.of(queue) })),
      otherMark: isSweep ? 0n : this.#otherMark,
    }
  }

  /** Moves the marks. Returns false if those of the plan were for another table, so that the survey must be repeated. */
  note(plan: SurveyPlan, { identity, drawn, firsts }: Reading): boolean {
    const holds = identity === plan.identity && drawn >= plan.settled
    if (!holds || identity !== this.identity) {
      ;[this.identity, this.#settled, this.#unsettled] = [identity, 0n, undefined]
      ;[this.#marks, this.#otherMark] = [new Map<string, bigint>(), 0n]
      return plan.settled === 0n
    }
    for (const queue of this.#marks.keys()) {
      this.#idle.delete(queue)
      if (!firsts.has(queue)) this.#idle.add(queue)
    }
    for (const queue of this.#idle)
      if (this.#idle.size > maxIdleQueueCount) this.#idle.delete(queue)
    const next = plan.settled + 1n
    this.#marks = new Map(firsts.entries().map(([queue, first]) => [queue, lower(first, next)]))
    this.#otherMark = next
    return true
  }

  /**
   * Settles what it can, if that is due. `findWriters` returns the transactions that can write to the table now, or `undefined` if
   * it cannot tell them apart.
   */
  async maybeSettle(
    { identity, drawn }: Reading,
    nowMs: number,
    findWriters: () => Promise<ReadonlySet<string> | undefined>,
  ): Promise<void> {
    if (drawn < this.#settled + settling.count || nowMs < this.#settlingDueMs) return
    this.#settlingDueMs = nowMs + settling.pauseMs
    const earlier = this.#unsettled
    const writers = await findWriters()
    if (writers === undefined || identity !== this.identity) return
    if (writers.size === 0) [this.#settled, this.#unsettled] = [drawn, undefined]
    else if (earlier === undefined || earlier.writers.isDisjointFrom(writers))
      [this.#settled, this.#unsettled] = [earlier?.drawn ?? this.#settled, { drawn, writers }]
  }
}

function lower(one: bigint, other: bigint): bigint {
  return one < other ? one : other
}
