/**
 * Records the history of a test: the calls of all sessions, their results, and watch events. Timestamps are virtual and
 * strictly increasing, so the order of a reply and a later call is never ambiguous.
 */
import { CoordinationError } from '@conclave/core'
import type { Change, Depth, ReadResult } from '@conclave/core'
import type { CallEntry, CallResult, HistoryEntry, HistoryOperation } from '@conclave/sim'
import type { LocalSession } from 'conclave/internal-engine'
import { DraftedBatches } from './drafted-batches.ts'
import { appliedStep } from './entry-values.ts'
import type { VirtualTime } from './virtual-time.ts'

/** The result of a call, as the history shows it. */
export interface RecordedResult {
  readonly result: CallResult | null
  readonly zxid?: number | undefined
}

/** Calls with these errors were never sent, so the history leaves them out. */
const misuse = new Set<string>(['BAD_ARGUMENT', 'BAD_OPTION'])
/** Minimum difference between two times, in µs. */
const instantUs = 0.001

export class Recorder {
  readonly drafts = new DraftedBatches()
  readonly #time: VirtualTime
  /** By number, in the order of the calls. The answer of a call replaces its entry. A batch has none until it is drafted. */
  readonly #entries = new Map<number, HistoryEntry | undefined>()
  #lastNumber = 0
  #lastUs = 0

  constructor(time: VirtualTime) {
    this.#time = time
  }

  get entries(): readonly HistoryEntry[] {
    return [...this.#entries.values()].filter((entry) => entry !== undefined)
  }

  /** Records a call now, and its answer later. Settles like `answered`. */
  async call<T>(
    session: string,
    operation: HistoryOperation,
    answered: Promise<T>,
    toResult: (answer: T) => RecordedResult,
  ): Promise<T> {
    const id = this.#nextNumber()
    const called: CallEntry = {
      type: 'call',
      session,
      id,
      operation,
      calledAt: this.#nowUs(),
      returnedAt: null,
      outcome: 'unknown',
    }
    this.#entries.set(id, called)
    try {
      const answer = await answered
      const returnedAt = this.#nowUs()
      this.#entries.set(id, { ...called, returnedAt, outcome: 'ok', ...toResult(answer) })
      return answer
    } catch (error) {
      if (error instanceof CoordinationError) {
        const { code, outcome } = error
        if (misuse.has(code)) this.#entries.delete(id)
        else this.#entries.set(id, { ...called, returnedAt: this.#nowUs(), outcome, error: code })
      }
      throw error
    }
  }

  /** Records a batch as the transaction that the leader makes of it. While its outcome is unknown, each leader's draft may be that. */
  batch(
    { id: session, sessionId }: LocalSession,
    path: string,
    answered: Promise<ReadResult>,
  ): void {
    const [first, calledAt] = [this.#nextNumber(), this.#nowUs()]
    const drafted = new Map<number, CallEntry>()
    const stop = this.drafts.watch(sessionId, path, ({ zxid, steps }) => {
      const id = drafted.size === 0 ? first : this.#nextNumber()
      const operation = { type: 'transaction', operations: steps.map(appliedStep) } as const
      const called = { session, id, operation, calledAt, returnedAt: null }
      drafted.set(zxid, { type: 'call', ...called, outcome: 'unknown' })
      this.#entries.set(id, drafted.get(zxid))
    })
    const settle = (zxid?: number): void => {
      stop()
      for (const { id } of drafted.values()) if (id !== first) this.#entries.delete(id)
      const committed = drafted.get(zxid ?? 0)
      const ending = { id: first, returnedAt: this.#nowUs(), outcome: 'ok', zxid } as const
      this.#entries.set(first, committed && { ...committed, ...ending })
    }
    this.#entries.set(first, undefined)
    answered.then(
      ({ stat }) => settle(stat.mzxid),
      (error: unknown) => (error as CoordinationError).outcome === 'unknown' || settle(),
    )
  }

  /** Records a watch event. Skips the first `snapshot` changes, which only show the existing znodes. */
  change(session: string, watch: number, path: string, depth: Depth, change: Change): void {
    if (change.type === 'snapshot') return
    this.#entries.set(this.#nextNumber(), {
      type: 'event',
      session,
      watch,
      watched: path,
      depth,
      at: this.#nowUs(),
      change: change.type,
      ...(change.type === 'gap' ? {} : { path: change.path, zxid: change.zxid }),
    })
  }

  #nextNumber(): number {
    this.#lastNumber += 1
    return this.#lastNumber
  }

  #nowUs(): number {
    this.#lastUs = Math.max(this.#time.nowMs * 1_000, this.#lastUs + instantUs)
    return this.#lastUs
  }
}
