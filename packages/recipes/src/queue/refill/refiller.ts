/**
 * The loop with which a worker refills its queue from the tail, and closes a tail that is no longer needed. refill-plan.ts decides
 * which rows move. Any number of workers may do this at once. The first does it promptly, and the others now and then, in case it cannot.
 */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { wasAborted, type LinkedSignal } from '../../support/abort-signals.ts'
import { Wakeup } from '../../support/wakeup.ts'
import { readLedger } from '../../table/size.ts'
import { groupOfLine } from '../format/lines.ts'
import type { QueueState } from '../queue-state.ts'
import type { RowSummary } from '../tail/tail-table.ts'
import { isOpen, type OpenRecord } from '../tail/tail.ts'
import type { Change } from '../writing/change.ts'
import { closeTail, makeRoom, moveIn, takeArrivals } from './changes.ts'
import { LineSurvey } from './line-survey.ts'
import { inOrderOfKeys, RefillPlan } from './refill-plan.ts'
import type { Stock } from './stock.ts'

/** The pause doubles after each round that moves nothing. A worker that is not the first pauses for `perRankMs` times its rank. */
const pause = { fromMs: 12, upToMs: 200, perRankMs: 2_000, afterFailureMs: 1_000 }
/** Each filing makes the adds with ids that are in flight begin again. */
const filingEveryMs = 100
const round = { lineCount: 128, rowCount: 512 }
/** One transaction moves at most this much, as `maxBytes` counts it. */
const maxMoveBytes = 512 * 1024
/** A tail closes only while the queue holds less than this part of `maxBytes`. Otherwise it would soon open again. */
const closingShare = 3 / 4
/** While rows lack room, old failed jobs give way in steps of this part of `maxBytes`. */
const evictedShare = 1 / 256
/** A hindrance is reported once it has lasted this long. */
const patienceMs = 10_000

/** What a refiller needs of a worker's index. */
export interface RefilledIndex {
  readonly stock: Stock
  readonly finished: { readonly evictableBytes: number; readonly failedBytes: number }
  readonly groups: { isPaused(group: string): boolean }
}

/** What a refiller needs of its worker session. */
export interface RefillOwner {
  readonly session: Session
  readonly over: LinkedSignal
  readonly index: RefilledIndex | undefined
  /** The position of the worker among those of the queue, from 0. */
  readonly rank: number
}

export type Submit = <Result>(change: Change<Result>, call?: Call) => Promise<Result>

export class Refiller {
  readonly #state: QueueState
  readonly #owner: RefillOwner
  readonly #submit: Submit
  readonly #wakeup: Wakeup
  readonly #survey: LineSurvey
  /** The rows that the last round has found to hold back others of their keys. */
  #blockers: readonly RowSummary[] = []
  #filedMs = -Infinity
  /** The local time at which a line has last had no room, while no moved job could start. */
  #starvedMs = -Infinity
  #hindrance: { readonly error: unknown; readonly sinceMs: number } | undefined

  constructor(state: QueueState, owner: RefillOwner, submit: Submit) {
    this.#state = state
    this.#owner = owner
    this.#submit = (change) => submit(change, { signal: owner.over.signal })
    this.#wakeup = new Wakeup(state.timers)
    this.#survey = new LineSurvey(state)
  }

  /** Why jobs cannot leave the tail, if that lasts. */
  get problem(): unknown {
    const { error, sinceMs = Infinity } = this.#hindrance ?? {}
    return this.#state.clock.localMs >= sinceMs + patienceMs ? error : undefined
  }

  /** Call this when the settings may have changed. */
  onSettings(): void {
    if (this.#state.settings.value.hasTail) this.#wakeup.wake()
  }

  /** Runs until the worker session ends. */
  async run(): Promise<void> {
    const [state, { over }] = [this.#state, this.#owner]
    const sleep = (ms: number) => state.timers.sleep(ms, over.signal).catch(() => undefined)
    over.onRelease(this.#wakeup.wake)
    for (let pauseMs = pause.fromMs; !over.aborted;) {
      if (!state.settings.value.hasTail) {
        this.#hindrance = undefined
        await this.#wakeup.wait(Infinity)
        continue
      }
      try {
        const hasMoved = await this.#runRound()
        const isStarved = state.clock.localMs < this.#starvedMs + patienceMs / 2
        this.#note(isStarved ? heldBackError(state) : undefined)
        pauseMs = hasMoved ? 0 : Math.min(Math.max(2 * pauseMs, pause.fromMs), pause.upToMs)
      } catch (error) {
        if (!wasAborted(over) && !state.host.sessions.closing.aborted) this.#note(error)
        pauseMs = pause.afterFailureMs
      }
      if (pauseMs > 0) await sleep(pauseMs)
      for (let count = 0; count < this.#owner.rank; count += 1) await sleep(pause.perRankMs)
    }
  }

  /** Returns true if rows have moved. */
  async #runRound(): Promise<boolean> {
    const [{ session, over }, { layout, settings, clock }] = [this.#owner, this.#state]
    const record = await this.#fileArrivals()
    if (record === undefined) return false
    const [survey, { maxBytes }] = [this.#survey, settings.value]
    const { size } = await readLedger(session, layout)
    const bytes = size.bytes - (this.#owner.index?.finished.evictableBytes ?? 0)
    // Otherwise one delayed job, or a paused group, would keep the tail open.
    const takesAll = bytes + record.open.bytes < closingShare * maxBytes
    const nowMs = takesAll ? Number.MAX_SAFE_INTEGER : Math.floor(clock.latestMs)
    await survey.update(session, record, nowMs, over.signal)
    if (survey.isEmpty && bytes < closingShare * maxBytes) await this.#close(record)
    const { index } = this.#owner
    if (index === undefined) return false

    const { stock, finished } = index
    const plan = new RefillPlan({ stock, maxBytes, bytes, lineCount: survey.count, takesAll })
    const low = survey.lines.filter(
      (line) => takesAll || (plan.isLow(line) && !isPaused(index, line)),
    )
    const wanted = low.filter((line) => plan.hasRoomFor(line))
    const served = wanted.slice(0, round.lineCount)
    if (wanted.length < low.length && stock.readyBytes === 0) {
      this.#starvedMs = clock.localMs
      if (finished.failedBytes > 0) await this.#submit(makeRoom(evictedShare * maxBytes))
    }
    const rows = served.length > 0 ? await this.#select(record, plan, served) : []
    if (plan.isFull) survey.endRound(served.findLast((line) => plan.hasTakenFrom(line)) ?? '')
    else survey.endRound(served.length < wanted.length ? served.at(-1) : undefined)
    return this.#move(rows)
  }

  /** Returns the record after that; `undefined` unless the tail is open. */
  async #fileArrivals(): Promise<OpenRecord | undefined> {
    const [{ session, over }, { tail, layout, clock }] = [this.#owner, this.#state]
    const { signal } = over
    let record = await tail.readRecord(session, signal)
    const isDue =
      clock.localMs >= this.#filedMs + filingEveryMs &&
      ((await session.exists(layout.arrivals, { signal }))?.numChildren ?? 0) > 0
    if (isOpen(record) && !isDue) return record
    // The writer would keep the worker's ends waiting for a table that fails.
    if (isOpen(record)) await tail.verify(session, record, signal)
    await this.#submit(takeArrivals)
    this.#filedMs = clock.localMs
    record = await tail.readRecord(session, signal)
    return isOpen(record) ? record : undefined
  }

  async #select(
    { open: { id } }: OpenRecord,
    plan: RefillPlan,
    lines: readonly string[],
  ): Promise<RowSummary[]> {
    const [{ tail }, { signal }] = [this.#state, this.#owner.over]
    const perLine = Math.ceil(round.rowCount / lines.length)
    const first = await tail.ask(signal, (table, limit) =>
      table.firstRows(id, lines, perLine, limit),
    )
    for (const row of this.#blockers.slice(0, round.rowCount)) plan.take(row)
    for (const row of first) plan.offer(row)
    const { rows } = plan
    const marks = [...new Set(rows.flatMap(({ keyMarks }) => keyMarks))]
    const names = rows.map(({ name }) => name)
    const firstOutside =
      marks.length === 0
        ? new Map<number, RowSummary>()
        : await tail.ask(signal, (table, limit) => table.firstOfKeys(id, marks, names, limit))
    const { movable, blockers } = inOrderOfKeys(rows, firstOutside)
    this.#blockers = blockers
    return movable
  }

  /** Moves the rows in their order, in several transactions. */
  async #move(rows: readonly RowSummary[]): Promise<boolean> {
    let hasMoved = false
    for (let from = 0; from < rows.length;) {
      let bytes = 0
      const part = rows
        .slice(from)
        .filter((row, at) => (bytes += row.bytes) <= maxMoveBytes || at === 0)
      const names = part.map(({ name }) => name)
      const { passedCount, movedCount } = await this.#submit(moveIn(names, part[0]?.bytes ?? 0))
      from += passedCount
      hasMoved ||= movedCount > 0
    }
    return hasMoved
  }

  async #close({ open, number }: OpenRecord): Promise<void> {
    const [{ session, over }, { tail, layout, host, what }] = [this.#owner, this.#state]
    await this.#submit(closeTail(open.token))
    const next = await tail.readRecord(session, over.signal)
    if (next?.open?.id === open.id) return
    await tail.drop(open.id, over.signal)
    // If another worker has closed it later, this record was outdated.
    if (open.jobCount === 0 || next?.number !== number + 1) return
    const message = `${open.jobCount} jobs of ${layout.root} were waiting in the database, and are gone without having run: it has lost their rows, or somebody has deleted them`
    host.onError(new CoordinationError('STORAGE_FAILED', message, { path: layout.root }), what)
  }

  #note(error: unknown): void {
    const state = this.#state
    const sinceMs = this.#hindrance?.sinceMs ?? state.clock.localMs
    this.#hindrance = error === undefined ? undefined : { error, sinceMs }
    if (this.problem instanceof CoordinationError)
      state.notify(`tail ${this.problem.code}`, this.problem)
  }
}

function isPaused({ groups }: RefilledIndex, line: string): boolean {
  const group = groupOfLine(line)
  return group !== undefined && groups.isPaused(group)
}

function heldBackError({ what, settings }: QueueState): CoordinationError {
  const message = `jobs of ${what} wait in the database, because those in memory fill its maxBytes of ${settings.value.maxBytes} and cannot start: they have failed, wait for a retry, a time, a signal or their key, or are done and keep their ids. Let them finish, retry or clear the failed ones, or raise maxBytes`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}
