/**
 * Moves committed rows into their queues. Any number of processes may do that at once, without a lock.
 *
 * Invariant: a row becomes exactly one job. The write that adds the jobs of some rows also replaces a *move record* with
 * their tokens, by compare-and-set. A mover reads that record first, and then deletes the rows that it lists. So a row that
 * is a job already is either deleted or in the record, and a mover that has missed a move fails its compare-and-set.
 *
 * The records are outside of the queues, because `delete()` must not forget a move. A few serve all queues of the app.
 */
import { CoordinationError } from '@conclave/core'
import { inSession, type Sessions } from '../../support/calls/sessions.ts'
import { hashOfName } from '../../support/encoding/name-hash.ts'
import { textOf } from '../format/stored-json.ts'
import type { Change } from '../writing/change.ts'
import { moveRows, tokensIn, type Moved } from '../writing/moves.ts'
import { labelsOf } from './outbox-keys.ts'
import type { OutboxLayout } from './outbox-layout.ts'
import { jobOf } from './outbox-row.ts'
import type { OutboxStore } from './outbox-store.ts'
import type { OutboxRow } from './outbox-table.ts'

const recordCount = 16

/** Gives a change to the writer of a queue. */
export type SubmitMove = (queue: string, move: Change<Moved>, signal: AbortSignal) => Promise<Moved>

/** The result of one attempt to move the rows of a queue. */
export interface MoveResult {
  /** True if rows have become jobs, through this mover or another. There may be more. */
  readonly hasMoved: boolean
  /** Why rows stay in the table. */
  readonly obstacle?: CoordinationError | undefined
}

export class Mover {
  readonly #sessions: Sessions
  readonly #layout: OutboxLayout
  readonly #store: OutboxStore
  readonly #submit: SubmitMove

  constructor(sessions: Sessions, layout: OutboxLayout, store: OutboxStore, submit: SubmitMove) {
    this.#sessions = sessions
    this.#layout = layout
    this.#store = store
    this.#submit = submit
  }

  /** Returns the path of a queue's move record. Concurrent moves with the same record defeat each other. */
  recordOf(queue: string): string {
    return this.#layout.record(hashOfName(queue) % recordCount)
  }

  /** Moves the oldest rows of a queue. They stay in the table until the next move with the same record. */
  async move(queue: string, signal: AbortSignal): Promise<MoveResult> {
    const [{ keys }, table] = [await this.#store.ready(signal), await this.#store.table()]
    const path = this.recordOf(queue)
    // An outdated record only costs this attempt.
    const record = await inSession(this.#sessions, signal, (one) => one.find(path, { signal }))
    const recorded = record === undefined ? '' : textOf(record.data)
    const taken = await table.take(labelsOf(keys), queue, tokensIn(recorded), signal)
    const rows = []
    let obstacle: CoordinationError | undefined
    for (const row of taken) {
      const job = jobOf(row, keys)
      if (job === undefined) obstacle ??= unreadableError(queue, row)
      else rows.push({ token: row.token, job })
    }
    if (rows.length === 0) return { hasMoved: false, obstacle }
    const { count, refusal } = await this.#submit(queue, moveRows({ path, recorded, rows }), signal)
    return {
      hasMoved: count > 0 || refusal === undefined,
      obstacle: refusal === undefined ? obstacle : fullError(refusal),
    }
  }
}

function unreadableError(queue: string, { token }: OutboxRow): CoordinationError {
  const message = `a job of queue ${queue} stays in the outbox table, because this release cannot read its row: upgrade Conclave in this process, or delete the row with the token ${token} if it is damaged`
  return new CoordinationError('UNIMPLEMENTED', message)
}

function fullError(cause: CoordinationError): CoordinationError {
  const message = `committed jobs wait in the outbox table, because ${cause.message}`
  return new CoordinationError(cause.code, message, { cause })
}
