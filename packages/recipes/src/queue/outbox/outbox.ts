/**
 * Lets jobs commit with the application's SQL transaction. `add` inserts a row through that transaction, and any process
 * later moves the committed row into its queue. mover.ts makes that exact, and poller.ts decides when.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { orAborted, type Abortable } from '../../support/abort-signals.ts'
import type { Sessions } from '../../support/calls/sessions.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { CheckedJob } from '../arguments.ts'
import type { QueueHost } from '../queue-state.ts'
import type { InsertedJob, SqlTransaction } from '../types.ts'
import { Mover, type SubmitMove } from './mover.ts'
import { labelsOf } from './outbox-keys.ts'
import { OutboxLayout } from './outbox-layout.ts'
import { rowOf, sealed } from './outbox-row.ts'
import { OutboxStore } from './outbox-store.ts'
import type { MarkedTransaction, OutboxDatabase, OutboxRow } from './outbox-table.ts'
import { Poller } from './poller.ts'
import { RowLookups } from './row-lookups.ts'

/** As for the other calls of a queue. */
const defaultTimeoutMs = 10_000

/** What an outbox needs of its app, beside what its queues do. */
export interface OutboxSource {
  readonly appPath: string
  readonly pathOf: (queue: string) => string
  readonly database: OutboxDatabase
}

/** One call on the rows of a queue. */
export interface OutboxCall extends Call {
  /** Begins its errors. */
  readonly what: string
  readonly queue: string
}

export class Outbox {
  readonly #sessions: Sessions
  readonly #database: OutboxDatabase
  readonly #layout: OutboxLayout
  readonly #store: OutboxStore
  readonly #mover: Mover
  readonly #lookups: RowLookups
  readonly #poller: Poller

  constructor(host: QueueHost, { appPath, database }: OutboxSource, submit: SubmitMove) {
    const { sessions } = host
    this.#sessions = sessions
    this.#database = database
    this.#layout = new OutboxLayout(appPath)
    this.#store = new OutboxStore(sessions, this.#layout, database)
    this.#mover = new Mover(sessions, this.#layout, this.#store, submit)
    this.#lookups = new RowLookups(sessions, this.#store, this.#mover)
    this.#poller = new Poller(host, this.#layout, this.#store, this.#mover)
  }

  /** What keeps rows in the table, as far as this process has tried to move them. */
  get obstacles(): Poller['obstacles']['current'] {
    return this.#poller.obstacles.current
  }

  /** False if no process of the app has used `tx`, as far as the watch of this one has reported. */
  get mayBeUsed(): boolean {
    return this.#store.isUsed || !this.#poller.hasLooked
  }

  /**
   * Inserts the rows of jobs into the transaction that `tx` is in now. An error of the driver passes unchanged, because applications
   * repeat transactions by its code.
   */
  async add(
    call: OutboxCall,
    tx: SqlTransaction,
    jobs: readonly CheckedJob[],
  ): Promise<InsertedJob[]> {
    const { entropy } = this.#sessions
    const rows = jobs.map((job) => rowOf(job, entropy.id()))
    // No wait may come before this.
    const marking = this.#database.mark(tx, entropy.id())
    marking.catch(() => undefined)
    await this.#sessions.awaitStart?.(call.what, this.#layout.root, call)
    await this.#sessions.writing(call.what, limitsOf(call), async (signal) =>
      this.#insert(call, await orAborted(marking, signal), rows, signal),
    )
    return rows.map(({ id }) => ({ id }))
  }

  /** Returns true if a process of the app has used `tx`. */
  isUsed(call: OutboxCall): Promise<boolean> {
    return this.#reading(call, (signal) => this.#store.findUse(signal))
  }

  /** Resolves once the committed rows with this id are jobs. Rejects if such a row is stuck. */
  afterRowsOf(queue: string, id: string, signal: Abortable): Promise<void> {
    return this.#lookups.afterRowsOf(queue, id, signal)
  }

  /** The same within the limits of a call. */
  moveRowsOf(call: OutboxCall, id: string): Promise<void> {
    return this.#reading(call, (signal) => this.afterRowsOf(call.queue, id, signal))
  }

  /** Makes one move, so that the queue has a job if its table had any. Rejects if rows are stuck. */
  moveSome(call: OutboxCall): Promise<void> {
    return this.#reading(call, async (signal) => {
      const { hasMoved, obstacle } = await this.#mover.move(call.queue, signal)
      if (!hasMoved && obstacle !== undefined) throw obstacle
    })
  }

  /** Deletes the committed rows of a queue. */
  clear(call: OutboxCall): Promise<void> {
    return this.#reading(call, async (signal) => {
      const { keys } = await this.#store.ready(signal)
      await (await this.#store.table()).clear(labelsOf(keys), call.queue, signal)
    })
  }

  async #insert(
    { what, queue }: OutboxCall,
    marked: MarkedTransaction,
    rows: readonly OutboxRow[],
    signal: AbortSignal,
  ): Promise<void> {
    const { origin } = marked
    const known = await this.#store.prepare(what, signal)
    // A restart of the server changes the origin too.
    if (origin !== known.origin && origin !== (await this.#store.survey(signal)).origin) {
      const message =
        'option tx is a transaction on another database than ENSEMBLE, where nobody would find the job: use the same database for both'
      throw new CoordinationError('BAD_OPTION', message)
    }
    const key = known.sealsRows ? known.keys.at(-1) : undefined
    const stored = key === undefined ? rows : rows.map((row) => sealed(row, key, origin))
    try {
      await orAborted(marked.insert(queue, stored, signal), signal)
    } catch (error) {
      throw signal.aborted ? interruptedError(signal.reason) : error
    } finally {
      // After a failure too: a poll creates a table that was dropped.
      this.#poller.onAdded()
    }
  }

  #reading<T>(call: OutboxCall, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#sessions.reading(call.what, limitsOf(call), (signal) =>
      orAborted(task(signal), signal),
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
