/**
 * Lets jobs commit with the application's SQL transaction. `add` inserts a row through that transaction, and any process
 * later moves the committed row into its queue. mover.ts makes that exact, and poller.ts decides when.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { orAborted } from '../../support/abort-signals.ts'
import { unbound } from '../../support/calls/binding.ts'
import type { Sessions } from '../../support/calls/sessions.ts'
import { codeOf } from '../../support/error-codes.ts'
import { orUnknown } from '../../support/writes/unknown-outcome.ts'
import type { CheckedJob } from '../arguments.ts'
import type { QueueHost } from '../queue-state.ts'
import type { AddedJob, SqlTransaction } from '../types.ts'
import { Mover, type SubmitMove } from './mover.ts'
import { OutboxLayout } from './outbox-layout.ts'
import { rowOf } from './outbox-row.ts'
import { OutboxStore } from './outbox-store.ts'
import type { OpenOutboxTable, OutboxTable } from './outbox-table.ts'
import { Poller } from './poller.ts'

/** As for the other calls of a queue. */
const defaultTimeoutMs = 10_000

/** What an outbox needs of its app, beside what its queues do. */
export interface OutboxSource {
  readonly appPath: string
  readonly pathOf: (queue: string) => string
  readonly open: OpenOutboxTable
}

/** One call on the rows of a queue. */
export interface OutboxCall extends Call {
  /** Begins its errors. */
  readonly what: string
  readonly queue: string
}

export class Outbox {
  readonly #sessions: Sessions
  readonly #layout: OutboxLayout
  readonly #store: OutboxStore
  readonly #mover: Mover
  readonly #poller: Poller

  constructor(host: QueueHost, { appPath, open }: OutboxSource, submit: SubmitMove) {
    this.#sessions = host.sessions
    this.#layout = new OutboxLayout(appPath)
    this.#store = new OutboxStore(host.sessions, this.#layout, open)
    this.#mover = new Mover(host.sessions, this.#layout, submit)
    this.#poller = unbound(() => new Poller(host, this.#layout, this.#store, this.#mover))
  }

  /** What keeps rows in the table, as far as this process has tried to move them. */
  get obstacles(): Poller['obstacles']['current'] {
    return this.#poller.obstacles.current
  }

  /** False if no process of the app has used `tx`, as far as the watch of this one has reported. */
  get mayBeUsed(): boolean {
    return this.#store.origin !== undefined || !this.#poller.hasLooked
  }

  /** Inserts the rows of jobs. An error of the driver passes unchanged, because applications repeat transactions by its code. */
  async add(
    call: OutboxCall,
    tx: SqlTransaction,
    jobs: readonly CheckedJob[],
  ): Promise<AddedJob[]> {
    const { what, queue } = call
    const rows = jobs.map((job) => rowOf(job, this.#sessions.entropy.id()))
    await this.#sessions.awaitStart?.(what, this.#layout.root, call)
    await this.#sessions.writing(what, limitsOf(call), async (signal) => {
      const origin = await this.#store.prepare(what, signal)
      const table = await this.#store.table()
      signal.throwIfAborted()
      try {
        const inserting = table.insert({ tx, queue, rows, origin }, signal)
        this.#store.origin = await orAborted(inserting, signal)
      } catch (error) {
        throw signal.aborted ? interruptedError(signal.reason) : error
      } finally {
        // After a failure too: a poll creates a table that was dropped, and learns the origin.
        this.#poller.onAdded()
      }
    })
    return rows.map(({ id }) => ({ id, isNew: true }))
  }

  /** Returns true if a process of the app has used `tx`. */
  async isUsed(call: OutboxCall): Promise<boolean> {
    const find = (signal: AbortSignal) => this.#store.findOrigin(signal)
    return (await this.#sessions.reading(call.what, limitsOf(call), find)) !== undefined
  }

  /** Makes one move if the job with this id is in the table, and returns whether it was. Rejects if the job is stuck there. */
  advance(call: OutboxCall, id: string): Promise<boolean> {
    return this.#withTable(call, (table, signal) => this.#advance(table, call.queue, id, signal))
  }

  /** Calls `write` once no row with this id is left in the table. `close()` waits for both. Rejects if such a row is stuck. */
  async afterRowsOf<T>(call: OutboxCall, id: string, write: () => Promise<T>): Promise<T> {
    const starting = this.#sessions.awaitStart?.(call.what, this.#layout.root, call)
    // `close()` waits only for a write that has begun before it.
    if (starting !== undefined) await starting
    return this.#sessions.writing(call.what, limitsOf(call), async (signal) => {
      if ((await this.#store.findOrigin(signal)) !== undefined) {
        const table = await this.#store.table()
        while (await orAborted(this.#advance(table, call.queue, id, signal), signal));
      }
      return orUnknown(call.what, write(), signal)
    })
  }

  /** Makes one move, so that the queue has a job if its table had any. Rejects if rows are stuck. */
  moveSome(call: OutboxCall): Promise<void> {
    return this.#withTable(call, async (table, signal) => {
      const { hasMoved, obstacle } = await this.#mover.move(table, call.queue, signal)
      if (!hasMoved && obstacle !== undefined) throw obstacle
    })
  }

  /** Deletes the committed rows of a queue. */
  clear(call: OutboxCall): Promise<void> {
    return this.#withTable(call, (table, signal) => table.clear(call.queue, signal))
  }

  async #advance(
    table: OutboxTable,
    queue: string,
    id: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (!(await table.has(queue, id, signal))) return false
    const { hasMoved, obstacle } = await this.#mover.move(table, queue, signal)
    // The move has deleted the row if it was a job already.
    if (hasMoved || obstacle === undefined || !(await table.has(queue, id, signal))) return true
    throw obstacle
  }

  #withTable<T>(
    call: OutboxCall,
    task: (table: OutboxTable, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return this.#sessions.reading(call.what, limitsOf(call), async (signal) =>
      orAborted(task(await this.#store.table(), signal), signal),
    )
  }
}

function limitsOf({ signal, timeoutMs = defaultTimeoutMs }: Call): Call {
  return { signal, timeoutMs }
}

function interruptedError(cause: unknown): CoordinationError {
  const message = `${messageOf(cause)}. Its statement may still run in the transaction, so roll that back`
  return new CoordinationError(codeOf(cause) ?? 'ABORTED', message, { cause, outcome: 'unknown' })
}
