/**
 * Batches `Counter.add`: all pending additions to a counter are summed into one exactly-once write. The leader adds the sum if it can.
 * Otherwise exact-writer.ts reads the count, and writes the next one.
 */
import { CoordinationError, type Session } from '@conclave/core'
import {
  parseCount,
  parseWriters,
  show,
  writeCounterBatch,
  type FieldWriter,
} from '@conclave/core/internal'
import { isEnding } from '../support/error-codes.ts'
import { Admission } from '../support/calls/admission.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { Delegation, type Refused } from '../support/writes/delegation.ts'
import { WriteQueue, type Lane, type QueuedWrite } from '../support/writes/write-queue.ts'
import { ExactWriter, WriterName, type LastWrite, type TextChange } from './exact-writer.ts'

/** A queue whose calls each add an integer, and resolve with the new count. */
export type Additions = WriteQueue<number, number>

type Addition = QueuedWrite<number, number>

/** The count after an addition, or why it is refused. */
type Sum = number | CoordinationError

/** Returns the queue for all counters of these sessions. */
export function additionsIn(sessions: Sessions): Additions {
  const { clock, entropy } = sessions
  // Reuse one writer id, because a counter remembers only its last 64 writers.
  const name = new WriterName(entropy)
  const delegation = new Delegation(clock)
  return new WriteQueue(sessions, {
    name: 'additions to counters',
    limitsOnlyOutages: true,
    admission: new Admission('counters with additions'),
    writerOf(path) {
      const writer = new ExactWriter(path, clock, entropy, name)
      return {
        write: (lane, session, signal) =>
          writer.inTurn(signal, () =>
            new AdditionBatch(writer, lane, signal).run(session, delegation),
          ),
      }
    },
  })
}

/** One batch of additions to a counter. */
class AdditionBatch {
  readonly #writer: ExactWriter
  readonly #lane: Lane<number, number>
  readonly #signal: AbortSignal
  /** The additions that were sent to the leader, and those of the last write that has read first. */
  #delegated: readonly Addition[] = []
  #taken: readonly Addition[]
  #sums: readonly Sum[] = []
  readonly #change: TextChange = { apply: (text) => this.#apply(text) }

  constructor(writer: ExactWriter, lane: Lane<number, number>, signal: AbortSignal) {
    this.#writer = writer
    this.#lane = lane
    this.#signal = signal
    this.#taken = [...lane.waiting]
  }

  async run(session: Session, delegation: Delegation): Promise<void> {
    const last = this.#writer.lastWrite
    this.#writer.lastWrite = undefined
    // The first write creates the znodes, and this writer's line in `writers`.
    if (last === undefined || !delegation.isOpen(session)) return this.#finish(session)
    let refused = await this.#delegate(session, delegation, last, false)
    if (refused === 'tickets') {
      await this.#writer.turnIn(session).letOthersPass(this.#signal)
      refused = await this.#delegate(session, delegation, last, true)
    }
    if (refused !== undefined) await this.#finish(session)
  }

  /** Lets the leader add what waits, and settles those calls. */
  async #delegate(
    session: Session,
    delegation: Delegation,
    last: LastWrite,
    hasQueued: boolean,
  ): Promise<Refused | undefined> {
    const lane = this.#lane
    const additions = (this.#delegated = this.#taken = [...lane.waiting])
    if (additions.length === 0) return undefined
    let [sum, lowest, highest] = [0, Infinity, -Infinity]
    for (const { item } of additions) {
      sum += item
      lowest = Math.min(lowest, sum)
      highest = Math.max(highest, sum)
    }
    if (!Number.isSafeInteger(lowest) || !Number.isSafeInteger(highest)) return 'declined'
    const { writerId, number } = this.#writer.current
    const batch = { writerId, after: last.number, number, hasQueued, sum, lowest, highest }
    lane.onSending(callsOf(additions), (later) => {
      this.#change.delegated = last
      return this.#finish(later)
    })
    const write = (fields: FieldWriter): void => writeCounterBatch(fields, batch)
    const writers = await delegation.send(session, lane.path, write, this.#signal)
    if (typeof writers === 'string') {
      lane.onAnswered()
      return writers
    }
    this.#writer.lastWrite = { number, writersVersion: writers.stat.version }
    const found = parseWriters(writers.data).get(writerId)?.found ?? NaN
    settle(additions, sumsOf(found, additions, lane.path))
    return undefined
  }

  /** Each retry also includes the additions that have arrived meanwhile. */
  #apply(text: string | undefined): string {
    const lane = this.#lane
    this.#taken = [...lane.waiting]
    this.#sums = sumsOf(countOf(text, lane.path), this.#taken, lane.path)
    const count = this.#sums.findLast((sum) => typeof sum === 'number')
    if (count === undefined)
      throw (this.#sums[0] as CoordinationError | undefined) ?? new Error('no addition waits')
    lane.onSending(callsOf(this.#taken), (later) => this.#finish(later))
    return String(count)
  }

  /** Reads, writes the change, and settles the calls. When called again in a new session, it first resolves the last write's outcome. */
  async #finish(session: Session): Promise<void> {
    const [writer, change] = [this.#writer, this.#change]
    try {
      // The sum in doubt has an addition that was cancelled, perhaps because its owner's session has ended.
      if (this.#taken.some(({ call }) => call.isSettled))
        await writer.withdraw(session, change, '0')
      const { found } = await writer.write(session, change, this.#signal)
      if (found !== undefined) {
        this.#taken = this.#delegated
        this.#sums = sumsOf(found, this.#taken, this.#lane.path)
      }
    } catch (error) {
      if (isEnding(error) || session.alive.aborted) throw error
      // The leader may still run these, so their outcome is unknown.
      if (change.delegated !== undefined) for (const { call } of this.#delegated) call.fail(error)
      for (const { call } of this.#taken) call.reject(error)
    }
    settle(this.#taken, this.#sums)
  }
}

function callsOf(additions: readonly Addition[]): Addition['call'][] {
  return additions.map(({ call }) => call)
}

function settle(additions: readonly Addition[], sums: readonly Sum[]): void {
  for (const [at, sum] of sums.entries()) {
    if (typeof sum === 'number') additions[at]?.call.resolve(sum)
    else additions[at]?.call.reject(sum)
  }
}

/** Parses the text of a counter's znode. Throws `BAD_ARGUMENT` if it is not an integer. */
export function countOf(text: string | undefined, path: string): number {
  if (text === undefined) return 0
  const count = parseCount(text)
  if (count !== undefined) return count
  const message = `counter ${path} has the text ${show(text)}: set the znode to an integer`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

function sumsOf(count: number, additions: readonly Addition[], path: string): Sum[] {
  return additions.map(({ item: by }) =>
    Number.isSafeInteger(count + by) ? (count += by) : tooLarge(count + by, path),
  )
}

function tooLarge(sum: number, path: string): CoordinationError {
  const message = `counter ${path} would be ${String(sum)}: it can only count between ±(2^53 - 1)`
  return new CoordinationError('LIMIT_EXCEEDED', message, { path })
}
