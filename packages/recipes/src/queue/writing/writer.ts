/**
 * Writes the transactions of one app to one queue, one at a time. Each has the calls that are waiting, and the *plan* of
 * the app's worker: its ends, claims and upkeep. A conflict discards the draft, and the next one starts from fresh reads.
 */
import { Buffer } from 'node:buffer'
import type { ReadResult, Session, Stat, Transaction } from '@conclave/core'
import { isEnding, isMemoryFull } from '../../support/error-codes.ts'
import { isTransient } from '../../support/writes/retry.ts'
import type { BatchWriter, Lane, QueuedWrite } from '../../support/writes/write-queue.ts'
import { receiptIfApplied, type Receipt } from '../../table/receipt.ts'
import { formatPlace, batchNamer } from '../format/layout.ts'
import { jobOverheadBytes, type JobBatch } from '../format/job-batch.ts'
import type { QueueState } from '../queue-state.ts'
import { yieldToEventLoop, type Batches } from '../reading/batches.ts'
import { Account } from './account.ts'
import type { Change, ChangeContext } from './changes.ts'
import { Conflicts } from './conflicts.ts'
import { Draft } from './draft.ts'
import { addOperations } from './operations.ts'
import { noReadings, read, type Readings } from './readings.ts'
import { isAboutSize, withoutOperation } from './refusals.ts'

/** The calls of one transaction have at most this many jobs, and beyond the first call this much data. */
export const transactionLimits = { jobCount: 1_024, bytes: 256 * 1024, retryCount: 16 }
/** A caller that repeats a refused add would otherwise starve the event loop. */
const maxPassesWithoutWrite = 100

/** A worker, as the writer sees it. */
export interface Participant {
  /** Resolves when the jobs that end without waiting for anything have ended, so that the next plan has their ends. */
  quiet(): Promise<void>
  /** Returns the batches that its plan needs, and that it does not know. */
  unknownBatches(): string[]
  batch(name: string): JobBatch | undefined
  /** Notes batches that were read or written. */
  onBatches(batches: Batches): void
  beginPlan(draft: Draft, session: Session): Plan
  /** Notes that the ensemble has refused a transaction that had nothing but plans. */
  onRefused(error: unknown): void
}

/** A worker's part of one transaction. */
export interface Plan {
  planEnds(): void
  /** Comes last, so that it can claim what the transaction adds. */
  planClaims(): void
  /** Adds its checks to the transaction, which is about to be sent. */
  onSending(txn: Transaction): void
  /** `commit` is the stat of a znode that the transaction has set; `undefined` if there was nothing to write. */
  onCommitted(commit: Stat | undefined): Promise<void>
}

type Call = QueuedWrite<Change, unknown>

/** A draft, with what follows from its commit. */
interface PlannedWrite {
  readonly draft: Draft
  readonly plans: readonly Plan[]
  readonly results: ReadonlyMap<Call, unknown>
}

export class QueueWriter implements BatchWriter<Change, unknown> {
  /** There are two only while one is stopping. */
  readonly workers = new Set<Participant>()
  readonly #state: QueueState
  readonly #account: Account
  readonly #nameBatch: () => string
  #isLoaded = false
  /** False while adds find their ids free. A taken one then shows as a conflict, and the usual add needs no read. */
  #readsIds = false
  /** The batches of the last draft that met a conflict. */
  #conflicted: readonly string[] = []
  readonly #conflicts = new Conflicts()
  #writelessCount = 0
  /** True if the ends have left no room for the first call. */
  #isCallsFirst = false

  constructor(state: QueueState) {
    const { clock, entropy } = state.host.sessions
    this.#state = state
    this.#account = new Account(state.layout)
    this.#nameBatch = batchNamer(() => clock.now(), entropy.id())
  }

  async write(lane: Lane<Change, unknown>, session: Session, signal: AbortSignal): Promise<void> {
    for (const worker of this.workers) await worker.quiet()
    const calls = nextCallsOf(lane.waiting)
    const receipt = await this.#prepare(session, calls)
    const readings = await this.#read(session, calls)
    const planned = this.#plan(session, calls, readings)
    const { draft } = planned
    if (draft.batches.size === 0 && draft.usage === undefined) {
      await this.#finish(planned, undefined)
      this.#writelessCount = (this.#writelessCount + 1) % maxPassesWithoutWrite
      if (this.#writelessCount === 0) await yieldToEventLoop(this.#state.host.sessions.clock)
      return
    }
    try {
      await this.#commit(lane, session, receipt, planned)
    } catch (error) {
      if (isTransient(error) || isEnding(error) || session.alive.aborted) throw error
      lane.onAnswered()
      if (isMemoryFull(error)) lane.onMemoryFull()
      if (this.#conflicts.isWorthRetry(error)) await this.#onConflict(draft, signal)
      else this.#onRefused(planned, withoutOperation(error, this.#state.layout.root))
    }
  }

  /** Loads the settings, the receipt and the size, as far as they are not known well enough. */
  async #prepare(session: Session, calls: readonly Call[]): Promise<Receipt> {
    const [state, account] = [this.#state, this.#account]
    let addedBytes = 0
    for (const { item } of calls)
      if (item.adds !== undefined) addedBytes += item.bytes + item.adds.length * jobOverheadBytes
    if (!this.#isLoaded || (addedBytes > 0 && state.hasUnstoredOptions))
      await state.load(session, addedBytes > 0)
    this.#isLoaded = true
    const receipt = account.receipt ?? (await account.open(state.dependenciesIn(session)))
    const { localMs } = state.clock
    const { maxBytes } = state.settings.value
    if (addedBytes > 0 && account.isStale(addedBytes, maxBytes, localMs))
      await account.measure(session, localMs)
    // A full queue must not refuse a job that it already has.
    if (account.bytes + 2 * addedBytes > maxBytes) this.#readsIds = true
    return receipt
  }

  async #read(session: Session, calls: readonly Call[]): Promise<Readings> {
    const { layout, clock } = this.#state
    const wanted = {
      ids: [] as string[],
      batches: [...this.#conflicted],
      dataOfIds: [] as string[],
    }
    for (const worker of this.workers) wanted.batches.push(...worker.unknownBatches())
    for (const { item } of calls) {
      if (item.batch !== undefined) wanted.batches.push(item.batch)
      if (item.id !== undefined) wanted.ids.push(item.id)
      if (item.id !== undefined && item.needsData === true) wanted.dataOfIds.push(item.id)
      for (const { terms, replaces } of item.adds ?? [])
        if (terms.id !== undefined && (replaces || this.#readsIds)) wanted.ids.push(terms.id)
    }
    const isNeeded = wanted.ids.length + wanted.batches.length > 0
    const readings = isNeeded ? await read(session, layout, wanted) : noReadings
    this.#conflicted = []
    if (wanted.ids.length > 0) this.#readsIds = readings.places.size > 0
    if (isNeeded) for (const worker of this.workers) worker.onBatches(readings.batches)
    if (readings.batches.size + this.workers.size > 0 && !clock.isKnown(session))
      await clock.learn(session)
    return readings
  }

  #plan(session: Session, calls: readonly Call[], readings: Readings): PlannedWrite {
    const { layout, clock, settings, what } = this.#state
    const draft = new Draft({
      nowMs: Math.floor(clock.earliestMs),
      operationBytes: Buffer.byteLength(layout.root) + 200,
      batch: (name) => this.#latest(name, readings.batches),
      wasRead: (name) => readings.batches.has(name),
      placeOfId: (id) => readings.places.get(id),
      nameBatch: this.#nameBatch,
    })
    const context: ChangeContext = {
      what,
      maxBytes: settings.value.maxBytes,
      bytes: this.#account.bytes,
      dataOf: (place) => readings.data.get(formatPlace(place)),
    }
    const plans = Array.from(this.workers, (worker) => worker.beginPlan(draft, session))
    const results = new Map<Call, unknown>()
    const waiting = calls.filter(({ call }) => !call.isSettled)
    if (!this.#isCallsFirst) for (const plan of plans) plan.planEnds()
    for (const one of waiting) {
      if (!draft.hasRoomFor(writtenBytesOf(one.item, readings))) break
      results.set(one, one.item.apply(draft, context))
    }
    if (this.#isCallsFirst) for (const plan of plans) plan.planEnds()
    this.#isCallsFirst = !this.#isCallsFirst && results.size === 0 && waiting.length > 0
    if (!this.#conflicts.shouldSkipClaims()) for (const plan of plans) plan.planClaims()
    return { draft, plans, results }
  }

  /** Returns the latest known state of a batch. */
  #latest(name: string, read: Batches): JobBatch | undefined {
    let latest = read.get(name)
    if (latest === undefined && read.has(name)) return undefined
    for (const worker of this.workers) {
      const known = worker.batch(name)
      if (known !== undefined && known.mzxid > (latest?.mzxid ?? -1)) latest = known
    }
    return latest
  }

  async #commit(
    lane: Lane<Change, unknown>,
    session: Session,
    receipt: Receipt,
    planned: PlannedWrite,
  ): Promise<void> {
    const [state, account] = [this.#state, this.#account]
    const { layout, clock } = state
    const { draft, plans, results } = planned
    const txn = session.txn()
    // Two checks of one znode ask the leader to spare the reserves of memory. The core's growth-limit.ts reads them.
    if (draft.hasAdds) txn.check(layout.root, -1)
    txn.check(layout.root, state.settings.version)
    const data = account.record(txn, receipt, draft.growth)
    const usage = draft.usage === undefined ? undefined : Buffer.from(draft.usage)
    const usageVersion = state.usage.version
    if (usage !== undefined) txn.set(layout.usage, usage, usageVersion)
    const batchesAfter = addOperations(txn, layout, draft)
    for (const plan of plans) plan.onSending(txn)

    const onApplied = (written: ReadResult): Promise<void> => {
      const { stat } = written
      this.#conflicts.reset()
      account.onWritten({ path: receipt.path, ...written })
      if (usage !== undefined)
        state.onRead(layout.usage, { data: usage, stat: { ...stat, version: usageVersion + 1 } })
      for (const worker of this.workers) worker.onBatches(batchesAfter(stat))
      return this.#finish(planned, stat)
    }
    const sent = Array.from(results.keys(), ({ call }) => call)
    lane.onSending(sent, async (later) => {
      account.forget()
      const written = await receiptIfApplied(state.dependenciesIn(later), receipt)
      if (written !== undefined) await onApplied(written)
    })
    const sentMs = clock.localMs
    const committed = await txn.commit()
    const { stat } = committed.results.find(({ type }) => type === 'set') as { stat: Stat }
    clock.onWritten(session, stat.mtime, sentMs)
    await onApplied({ data, stat })
  }

  async #finish({ plans, results }: PlannedWrite, commit: Stat | undefined): Promise<void> {
    for (const plan of plans) await plan.onCommitted(commit)
    for (const [{ call }, result] of results) call.resolve(result)
  }

  async #onConflict(draft: Draft, signal: AbortSignal): Promise<void> {
    const { clock, entropy } = this.#state.host.sessions
    this.#isLoaded = false
    this.#account.forget()
    this.#readsIds = true
    this.#conflicted = [...draft.batches.values()].flatMap(({ stored }) => stored?.name ?? [])
    const { backoffMs } = this.#conflicts
    if (backoffMs > 0) await clock.sleep(backoffMs * entropy.fraction(), signal)
  }

  /** Fails as little as explains a refusal, such as one for memory or a quota. The rest is sent again without it. */
  #onRefused({ results }: PlannedWrite, error: unknown): void {
    this.#conflicts.reset()
    const calls = [...results.keys()]
    const optional = calls.filter(({ item }) => item.isOptional === true)
    const growing = calls.filter(({ item }) => item.bytes > 0 || item.needsData === true)
    const suspects = optional.length > 0 || !isAboutSize(error) ? optional : growing
    for (const { call } of suspects.length > 0 ? suspects : calls) call.fail(error)
    if (suspects.length === 0) for (const worker of this.workers) worker.onRefused(error)
  }
}

function nextCallsOf(waiting: readonly Call[]): Call[] {
  const calls: Call[] = []
  let [jobCount, bytes, retryCount] = [0, 0, 0]
  for (const one of waiting) {
    jobCount += one.item.adds?.length ?? 1
    bytes += one.item.bytes
    retryCount += Number(one.item.needsData === true)
    const isOver =
      jobCount > transactionLimits.jobCount ||
      bytes > transactionLimits.bytes ||
      retryCount > transactionLimits.retryCount
    if (isOver && calls.length > 0) break
    calls.push(one)
  }
  return calls
}

/** The size of a job that is retried is known only from the readings, so it counts as the largest of them. */
function writtenBytesOf({ bytes, needsData }: Change, { data }: Readings): number {
  return needsData === true ? Math.max(0, ...Array.from(data.values(), (one) => one.length)) : bytes
}
