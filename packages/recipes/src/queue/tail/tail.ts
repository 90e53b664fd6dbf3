/**
 * One process's access to the *tail* of one queue: the jobs that do not fit into the replicas' memory (ADR 0109).
 *
 * Invariant: the rows of a tail are those of the table, with the change in `tail/change` applied. The queue commits each change
 * like any other write. Whoever needs the table first applies that change, by compare-and-set on the table's head. And nobody
 * writes the next change before the table has this one.
 */
import { CoordinationError, type ZnodeSource } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { orAborted } from '../../support/abort-signals.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { scanned } from '../../support/calls/scanned.ts'
import { localMsOf, systemClock, type Clock } from '../../support/clock.ts'
import { parseBatch, type JobBatch } from '../format/job-batch.ts'
import type { QueueLayout } from '../format/layout.ts'
import { attachedTailTable } from './attached-tables.ts'
import { batchOf, rowChangesOf, type RowBatch } from './rows.ts'
import {
  parseChange,
  parseTailRecord,
  type OpenTail,
  type TailChange,
  type TailRecord,
} from './tail-record.ts'
import type { RowQuery, StoredRow, TailHead, TailTable } from './tail-table.ts'

/** Requests are repeated until the table has failed for `patienceMs`, as in a failover. Later ones get one attempt, until one succeeds. */
const requests = { limitMs: 5_000, pauseMs: 200, patienceMs: 4_000, probeMs: 500 }

/** The table cannot answer. The ensemble can, so this concerns only the calls that need rows. */
export class TailUnusable extends CoordinationError {}

/** Returns true for the error of a call that the writer has refused because the table fails. */
export function isOutageOfTail(error: unknown): boolean {
  const { cause } = Object(error) as Error
  return cause instanceof TailUnusable && cause.code === 'STORAGE_FAILED'
}

interface Committed {
  readonly change: TailChange
  /** The leader's time. */
  readonly committedMs: number
}

type Request<T> = (table: TailTable, limit: AbortSignal) => Promise<T>

export interface TailContext {
  readonly layout: QueueLayout
  readonly timers: Clock
  readonly table: TailTable | undefined
  /** Gets the report that rows are lost. Without it, a table that does not match the queue is left as it is, and refused. */
  readonly onLoss?: ((error: CoordinationError) => void) | undefined
}

/** A record whose tail is open. */
export interface OpenRecord extends TailRecord {
  readonly open: OpenTail
}

export function isOpen(record: TailRecord | undefined): record is OpenRecord {
  return record?.open !== undefined
}

export class Tail {
  readonly #context: TailContext
  /** The token of the last change that the table is known to have. */
  #appliedToken: string | undefined
  #own: Committed | undefined
  #failingSinceMs: number | undefined
  /** Set while `noteFailure` probes the table. */
  #failure: TailUnusable | undefined
  /** The sizes of some groups at one change. */
  #measured = { key: '', sizes: new Map<string, number>() }
  #lastInTurn: Promise<unknown> = Promise.resolve()

  constructor(context: TailContext) {
    this.#context = context
  }

  /** Returns the tail of a queue for an operator's tool. */
  static at(source: ZnodeSource, layout: QueueLayout): Tail {
    return new Tail({ layout, timers: systemClock, table: attachedTailTable(source) })
  }

  get table(): TailTable | undefined {
    return this.#context.table
  }

  /** Returns `undefined` if the queue has never had a tail. */
  async readRecord(
    source: ZnodeSource,
    signal: AbortSignal,
    read?: 'linearizable',
  ): Promise<TailRecord | undefined> {
    const { tail } = this.#context.layout
    const [found] = await scanned(source, tail, 'node', { read, signal })
    return found && parseTailRecord(found, tail)
  }

  /** Returns the batches that are arriving, in no order. It misses none that is there all the while. */
  async readArrivals(source: ZnodeSource, signal: AbortSignal): Promise<JobBatch[]> {
    const { arrivals } = this.#context.layout
    const [, ...znodes] = await scanned(source, arrivals, 'children', { signal })
    return znodes.map((znode) =>
      parseBatch(znode.path.slice(arrivals.length + 1), znode.path, znode, 'arriving'),
    )
  }

  /** Resolves once the table has the last change of this record, or a later one. */
  async catchUp(source: ZnodeSource, record: OpenRecord, signal: AbortSignal): Promise<void> {
    if (this.#appliedToken !== record.open.token) await this.verify(source, record, signal)
  }

  /** Like `catchUp`, but always asks the table, which may have lost what it had. */
  async verify(source: ZnodeSource, record: OpenRecord, signal: AbortSignal): Promise<void> {
    const { open } = record
    const head = await this.ask(signal, (table, limit) => table.head(open.id, limit))
    if (head?.token !== open.token) {
      const isOwn = this.#own?.change.token === open.token && head?.token === open.previousToken
      // It is read after the head. So if it is still the last change, the head must be that of the one before.
      const last = isOwn ? this.#own : await this.#readChange(source, signal)
      if (last?.change.token !== open.token) return
      const from =
        head?.token === open.previousToken ? head : await this.#acceptLoss(record, head, signal)
      const to = { number: Math.max(record.number, from.number + 1), token: open.token }
      const changes = rowChangesOf(open, last.change, last.committedMs)
      await this.ask(signal, (table, limit) => table.apply(open.id, { from, to }, changes, limit))
    }
    this.#appliedToken = open.token
    if (this.#own?.change.token === open.token) this.#own = undefined
  }

  /** Notes a change that this process has committed, which it then need not read. */
  onCommitted(change: TailChange, committedMs: number): void {
    this.#own = { change, committedMs }
  }

  /** Returns batches as of this record or later. `isExact` is false if the table is at another change. */
  async find(
    source: ZnodeSource,
    record: OpenRecord,
    query: RowQuery,
    signal: AbortSignal,
  ): Promise<{ batches: RowBatch[]; isExact: boolean }> {
    const { open } = record
    await this.catchUp(source, record, signal)
    const { head, found } = await this.ask(signal, (table, limit) =>
      table.find(open.id, query, limit),
    )
    const isExact = head?.token === open.token
    if (!isExact) this.#appliedToken = undefined
    return { batches: this.batchesOf(open, found), isExact }
  }

  /** Returns the size of at most `limit` rows of each group. Adds ask for that often, and it lasts until the next change. */
  async measure(
    source: ZnodeSource,
    record: OpenRecord,
    { groups, limit }: { readonly groups: readonly string[]; readonly limit: number },
    signal: AbortSignal,
  ): Promise<Map<string, number>> {
    const { id, token } = record.open
    const key = `${token} ${limit}`
    if (this.#measured.key !== key) this.#measured = { key, sizes: new Map() }
    const { sizes } = this.#measured
    const unknown = groups.filter((group) => !sizes.has(group))
    if (unknown.length > 0) {
      await this.catchUp(source, record, signal)
      const found = await this.ask(signal, (table, over) => table.measure(id, unknown, limit, over))
      for (const [at, group] of unknown.entries()) sizes.set(group, found[at] ?? 0)
    }
    return new Map(groups.map((group) => [group, sizes.get(group) ?? 0]))
  }

  /** Deletes what the table has of a tail that no record names. If that fails, it only costs room. */
  async drop(id: string, signal: AbortSignal): Promise<void> {
    await this.askOnce(signal, (table, limit) => table.drop(id, limit)).catch(() => undefined)
  }

  batchesOf(open: OpenTail, rows: readonly StoredRow[]): RowBatch[] {
    return rows.map((row) => {
      try {
        return batchOf(open, row, this.#context.layout.tail)
      } catch (cause) {
        throw this.#unusable(`the row whose key ends with ${row.name} is damaged: delete it`, cause)
      }
    })
  }

  /** Runs the lookups of readers one at a time, so that the writer's requests do not wait behind thousands of them. */
  inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastInTurn.then(task)
    this.#lastInTurn = result.catch(() => undefined)
    return result
  }

  /** Lets `refuseIfFailing` throw until the table answers a probe, or the signal aborts. A worker's ends would wait behind each attempt of its writer. */
  noteFailure(error: TailUnusable, signal: AbortSignal): void {
    if (this.#failure !== undefined || this.table === undefined) return
    this.#failure = error
    const probe = async (): Promise<void> => {
      do await this.#context.timers.sleep(requests.probeMs, signal)
      while (
        !(await this.askOnce(signal, (table, limit) => table.head('', limit)).then(
          () => true,
          () => false,
        ))
      )
    }
    void probe()
      .catch(() => undefined)
      .then(() => (this.#failure = undefined))
  }

  refuseIfFailing(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Sends a request, which must be safe to repeat. Rejects with the signal's reason, or with `TailUnusable`. */
  async ask<T>(signal: AbortSignal, request: Request<T>, timeoutMs?: number): Promise<T> {
    const { table, timers } = this.#context
    for (const beganMs = localMsOf(timers); ;) {
      try {
        const answer = await this.askOnce(signal, request, timeoutMs)
        this.#failingSinceMs = undefined
        return answer
      } catch (error) {
        if (signal.aborted || table === undefined) throw error
        this.#failingSinceMs ??= beganMs
        if (localMsOf(timers) >= this.#failingSinceMs + requests.patienceMs) throw error
      }
      await timers.sleep(requests.pauseMs, signal)
    }
  }

  async askOnce<T>(
    signal: AbortSignal,
    request: Request<T>,
    timeoutMs = requests.limitMs,
  ): Promise<T> {
    const { table, timers, layout } = this.#context
    if (table === undefined) {
      const message = `the backlog of ${layout.root} waits in the ensemble's database, which this process does not know: connect with that postgres:// URL`
      throw new TailUnusable('UNIMPLEMENTED', message, { path: layout.root })
    }
    try {
      signal.throwIfAborted()
      const deadline = new Deadline({ timeoutMs, signal }, timers, 'the request')
      return await deadline.during((over) => orAborted(request(table, over.signal), over))
    } catch (cause) {
      signal.throwIfAborted()
      throw this.#unusable(messageOf(cause), cause)
    }
  }

  async #readChange(source: ZnodeSource, signal: AbortSignal): Promise<Committed | undefined> {
    const { tailChange } = this.#context.layout
    const [stored] = await scanned(source, tailChange, 'node', { read: 'linearizable', signal })
    return (
      stored && { change: parseChange(stored.data, tailChange), committedMs: stored.stat.mtime }
    )
  }

  /** Reports that the table does not match the record, and returns the head from which it continues. */
  async #acceptLoss(
    { number, open }: OpenRecord,
    head: TailHead | undefined,
    signal: AbortSignal,
  ): Promise<TailHead> {
    const { layout, onLoss } = this.#context
    const found =
      head === undefined
        ? `the table has lost all of them, which were ${open.jobCount}`
        : head.number < number
          ? `the table has lost ${number - 1 - head.number} of its changes, so jobs may be missing, and others may run again`
          : 'the queue has gone back in time and the table has not, so the jobs that have left the table since are missing'
    if (onLoss === undefined)
      throw this.#unusable(`${found}. A worker of the queue will continue it`)
    const from = head ?? { number: 0, token: '' }
    if (head === undefined)
      await this.ask(signal, (table, limit) => table.create(open.id, layout.root, from, limit))
    const message = `jobs of ${layout.root} were waiting in the database, but ${found}. The queue continues with the rows that are there`
    if (head !== undefined || open.jobCount > 0)
      onLoss(new CoordinationError('STORAGE_FAILED', message, { path: layout.root }))
    return from
  }

  #unusable(why: string, cause?: unknown): TailUnusable {
    const { root } = this.#context.layout
    const message = `the backlog of ${root} in the database cannot be used: ${why}`
    return new TailUnusable('STORAGE_FAILED', message, {
      outcome: 'not-applied',
      path: root,
      cause,
    })
  }
}
