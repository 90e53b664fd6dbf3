/**
 * Applies a batch of key mutations to a table (the storage of a map or limiter) in one transaction, each exactly once.
 * Uses optimistic concurrency: reads the keys, plans the writes, and commits with version checks, so writers of
 * different keys do not block each other. A batch that loses a race takes a ticket (turns.ts), and later batches of all
 * processes wait for it. delegated-batches.ts has the batches that need no read.
 */
import type { CoordinationError, Session } from '@conclave/core'
import {
  maxSmallValueBytes,
  noSize,
  removeExpired,
  addSize,
  WriteSet,
  type Capacity,
  type Entry,
  type Shortfall,
  type Size,
} from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { codeOf, isMemoryFull, isOutcomeUnknown } from '../support/error-codes.ts'
import { isConflict } from '../support/writes/retry.ts'
import type { Lane } from '../support/writes/write-queue.ts'
import { Turn } from '../support/writes/turns.ts'
import { keyOverheadBytes, memoryOf } from './evictable-sizes.ts'
import { fullSampleSize, maxVictims } from './evictor.ts'
import { addReceipt, receiptIfApplied, type EvictionOffer } from './receipt.ts'
import type { BatchReading, TableReader } from './table-reader.ts'
import { answer, type CalledMutation, type PlannedBatch, type PlannedKey } from './planned-batch.ts'

const afterConflict = { fromMs: 1, upToMs: 100 }
/** Caps the measured duration of an attempt, from which a ticket's timeout is derived. An election would inflate it. */
const maxAttemptMs = 300

/** The changes of each key, by the path of its entry, in the order of their calls. */
export type MutationsByPath = Map<string, Set<CalledMutation>>

type SendingLane = Pick<Lane<unknown, unknown>, 'onSending' | 'onAnswered' | 'onMemoryFull'>

export class Batch {
  /** The mutations that are not settled yet. After `run`, these are the keys that did not fit into the batch. */
  pending: MutationsByPath
  /** True if the batch has waited for a quorum, and so has yielded to the event loop. */
  hasWaited = false
  /** True once the batch has been committed. */
  hasWritten = false
  readonly #reader: TableReader
  readonly #lane: SendingLane
  /** The entries that the current plan evicts. Pending mutations of these keys wait for the next batch. */
  #victims: MutationsByPath = new Map()
  #isSynced = false
  #hasSearchedExpired = false
  /**
   * The state of the replicas' memory, for a map that evicts. `full`: the leader has refused this batch, which must now
   * free more than it adds. `last-resort`: the map has too little to evict, so it asks for room like any other data.
   */
  #memory: 'free' | 'full' | 'last-resort' = 'free'
  /** True if the last attempt has failed for lack of memory, and not in a race. */
  #wasRefused = false

  constructor(reader: TableReader, pending: MutationsByPath, lane: SendingLane) {
    this.#reader = reader
    this.#lane = lane
    this.pending = pending
  }

  /** Commits the batch, retrying after conflicts, and settles its calls. */
  async run(session: Session, signal: AbortSignal): Promise<void> {
    const { context, layout, writerId, clock } = this.#reader
    const backoff = new Backoff(afterConflict, context.clock, context.entropy)
    const turn = new Turn(session, layout.turns, writerId, context.clock)
    try {
      for (let hasQueued = false; ;) {
        const beganMs = clock.localMs
        const { writeSet, reading } = await orAborted(this.#plan(session), signal)
        this.#settleKeys(writeSet.unwritten)
        if (writeSet.written.length === 0) return
        if (!hasQueued && turn.mustQueue(reading.tickets.numChildren)) {
          // Take a ticket only if this batch has lost a race itself. Otherwise just let the ticket holders go first.
          await (turn.mustQueue(0)
            ? turn.wait(signal)
            : turn.waitWithoutTicket(reading.tickets.pzxid, signal))
          hasQueued = true
          continue
        }
        if (
          await context.commits.pass(1, () =>
            this.#commit(session, writeSet, reading, turn, signal),
          )
        )
          return
        if (this.#wasRefused) continue
        hasQueued = false
        const attemptMs = Math.min(clock.localMs - beganMs, maxAttemptMs)
        if (!turn.onLost(attemptMs)) await backoff.wait(signal)
      }
    } finally {
      turn.leave()
    }
  }

  /**
   * Reads the keys, and plans the writes. Plans again after each of these steps:
   * - If the table is full, adds evictions or removals of expired keys.
   * - If it is uncertain whether a time has passed, fetches the leader's time (once).
   * - If a result must be linearizable but needs no write, syncs (once).
   */
  async #plan(session: Session): Promise<{ writeSet: PlannedBatch; reading: BatchReading }> {
    const { name, clock } = this.#reader
    this.#victims = new Map()
    let needsRoom = this.#memory !== 'free'
    for (let hasProbedClock = false; ;) {
      const pending = this.#withVictims()
      const capacity = capacityOf(this.pending)
      const reading = await this.#reader.read(session, [...pending.keys()], capacity)
      const { provenMs, earliestMs, latestMs } = clock
      const uncertainTimes: number[] = []
      const hasPassed = (ms: number): boolean => {
        if (ms > provenMs && ms <= latestMs) uncertainTimes.push(ms)
        return ms <= provenMs
      }
      const time = { provenMs, earliestMs, hasPassed }
      let writeSet = new WriteSet(name, pending, reading, time)
      if (writeSet.shortfall !== undefined && (await this.#maybeEvict(session, writeSet.shortfall)))
        continue
      if (needsRoom) {
        needsRoom = false
        if (await this.#maybeMakeRoom(session, writeSet)) continue
      }
      const isSpent = writeSet.shortfall !== undefined && this.#victims.size < maxVictims
      if (isSpent && capacity.expendability !== undefined)
        writeSet = new WriteSet(name, pending, { ...reading, lacksExpendable: true }, time)
      // Nothing is left to evict, and this is the only key. So the table is empty, whatever size was read.
      if (writeSet.shortfall?.spared.length === 1) {
        writeSet = new WriteSet(name, pending, { ...reading, size: () => noSize }, time)
      }
      if (writeSet.full !== undefined && (await this.#maybeRemoveExpired(session))) continue
      this.#reader.fullness.onPlan(writeSet, reading.size())
      if (uncertainTimes.length > 0 && !hasProbedClock) {
        await clock.probe(session)
        hasProbedClock = true
      } else if (writeSet.needsSync && !this.#isSynced) await session.sync()
      else return { writeSet, reading }
      this.#isSynced = true
      this.#onQuorumReply()
    }
  }

  #withVictims(): MutationsByPath {
    const victims = this.#victims
    if (victims.size === 0) return this.pending
    return new Map([...victims, ...[...this.pending].filter(([path]) => !victims.has(path))])
  }

  /** Selects more entries to evict. Returns false if there are none, or no more fit into one write. */
  async #maybeEvict(session: Session, shortfall: Shortfall): Promise<boolean> {
    const maxCount = maxVictims - this.#victims.size
    const { evictor, chunkSize, clock } = this.#reader
    const { evicts, expendability } = capacityOf(this.pending)
    const preference = expendability && {
      rankOf: (entry: Entry) =>
        entry.expiresMs <= clock.provenMs ? Infinity : expendability(entry),
      isBinding: evicts !== true,
    }
    // With full memory, there is no room for the garbage of a full sample of large values.
    const sampleSize = this.#memory === 'free' ? fullSampleSize : chunkSize
    const chosen =
      maxCount > 0
        ? await evictor.choose(session, shortfall, maxCount, { sampleSize, chunkSize, preference })
        : []
    for (const { path, change } of chosen) {
      this.#victims.set(path, new Set([{ change, call: undefined }]))
    }
    return chosen.length > 0
  }

  /** Selects entries to evict that take twice the memory that the batch adds. Returns false if there are none. */
  async #maybeMakeRoom(session: Session, { growth }: PlannedBatch): Promise<boolean> {
    const bytes = 2 * memoryOf(growth)
    const spared = [...this.pending.keys(), ...this.#victims.keys()]
    return this.#maybeEvict(session, { keyCount: 1, bytes, keyBytes: keyOverheadBytes, spared })
  }

  /** Returns the offer of a batch that can evict. `size` is that of the table after the batch. */
  #offerOf(size: Size): EvictionOffer | undefined {
    if (this.#memory === 'last-resort' || !onlyEvictingAdditions(this.pending)) return undefined
    const {
      context: { evictable },
      layout,
    } = this.#reader
    evictable.record(layout.root, size)
    return { bytes: evictable.isWanted ? evictable.bytesWith(layout.root) : undefined }
  }

  /** Prepares the next attempt after the leader has asked for evictions. It must have seen the map's size first. */
  #onOfferAccepted({ bytes }: EvictionOffer): void {
    this.#reader.context.evictable.isWanted = true
    if (bytes === undefined) return
    this.#memory = this.#memory === 'free' ? 'full' : 'last-resort'
    // The other keys wait for the next batch, so that there can be more victims than new keys.
    this.pending = new Map([...this.pending].slice(0, maxVictims / 2))
  }

  /** Fails the calls for which the replicas have no memory. */
  #onMemoryFull(error: unknown, keys: readonly PlannedKey[]): void {
    // Deletes and overwrites do not fail for the keys that they share a batch with.
    const growing = keys.filter(
      ({ before, data }) => (data?.length ?? 0) > (before?.data.length ?? 0),
    )
    if (growing.length === 0) throw error
    const cause = this.#reader.layout.redact(error)
    // Small values may still have room without the large ones.
    const large = growing.filter(({ data }) => (data?.length ?? 0) > maxSmallValueBytes)
    for (const { path, answers } of large.length > 0 ? large : growing) {
      this.pending.delete(path)
      for (const { call } of answers) call?.fail(cause)
    }
    this.#memory = 'free'
  }

  /** Prepends the removal of expired keys to the batch, at most once. Returns false if it has added none. */
  async #maybeRemoveExpired(session: Session): Promise<boolean> {
    if (this.#hasSearchedExpired) return false
    this.#hasSearchedExpired = true
    const paths = await this.#reader.findExpired(session)
    const removal = { change: removeExpired, call: undefined }
    this.pending = new Map([
      ...paths.map((path) => [path, new Set([removal])] as const),
      ...this.pending,
    ])
    return paths.length > 0
  }

  /**
   * Commits the planned writes together with this writer's *receipt*, a znode that shows after a lost reply whether the
   * batch was applied. Returns false if another attempt is necessary.
   */
  async #commit(
    session: Session,
    writeSet: PlannedBatch,
    { receipt, size }: BatchReading,
    turn: Turn,
    signal: AbortSignal,
  ): Promise<boolean> {
    const keys = writeSet.written
    this.#wasRefused = false
    // Plan again if a call was cancelled in the meantime: its caller was told that it had no effect.
    if (keys.some(({ answers }) => answers.some(({ call }) => call?.isSettled))) return false
    const { clock } = this.#reader
    const txn = session.txn()
    const offer = this.#offerOf(addSize(size(), writeSet.growth))
    addReceipt(txn, receipt, writeSet, clock.provenMs, offer)
    writeSet.addTo(txn)
    turn.endWith(txn)
    const calls = keys.flatMap(({ answers }) => answers.flatMap(({ call }) => call ?? []))
    this.#lane.onSending(calls, async (later) => {
      if (await receiptIfApplied(this.#reader.dependenciesOf(later), receipt))
        this.#settleKeys(keys)
    })
    const sentMs = clock.localMs
    try {
      const [receiptResult] = (await txn.commit({ signal })).results
      if (receiptResult?.type === 'set') clock.onWritten(session, receiptResult.stat.mtime, sentMs)
      turn.onWrite('none')
      this.hasWritten = true
      this.#onQuorumReply()
      this.#settleKeys(keys)
      return true
    } catch (error) {
      if (isOutcomeUnknown(error) || codeOf(error) === 'NO_NODE') turn.onWrite('unknown')
      if (isMemoryFull(error)) {
        this.#lane.onAnswered()
        this.#lane.onMemoryFull()
        this.#onQuorumReply()
        // The leader declines an offer by naming its znode.
        if (offer === undefined || (error as CoordinationError).path === receipt.path)
          this.#onMemoryFull(error, keys)
        else this.#onOfferAccepted(offer)
        this.#wasRefused = true
        return false
      }
      if (!isConflict(error)) throw error
      this.#lane.onAnswered()
      return false
    }
  }

  #settleKeys(keys: readonly PlannedKey[]): void {
    for (const key of keys) {
      if (!this.#victims.has(key.path)) this.pending.delete(key.path)
      this.#reader.evictor.forget(key.path)
      answer(key)
    }
  }

  #onQuorumReply(): void {
    this.hasWaited = true
    this.#reader.context.timeouts.onAnswer()
  }
}

/** Returns true if these changes add to a map with `evict`, and to no other. */
function onlyEvictingAdditions(pending: MutationsByPath): boolean {
  let evicts = false
  for (const ofKey of pending.values()) {
    for (const { change } of ofKey) {
      if (change.adds === undefined) continue
      if (change.adds.capacity.evicts !== true) return false
      evicts = true
    }
  }
  return evicts
}

/** Returns the lowest limits of these changes, and what any of them may evict. */
function capacityOf(pending: MutationsByPath): Capacity {
  let [maxKeys, maxBytes, evicts] = [Infinity, Infinity, false]
  let expendability: Capacity['expendability']
  for (const ofKey of pending.values()) {
    for (const { change } of ofKey) {
      if (change.adds === undefined) continue
      const { capacity } = change.adds
      maxKeys = Math.min(maxKeys, capacity.maxKeys)
      maxBytes = Math.min(maxBytes, capacity.maxBytes)
      evicts ||= capacity.evicts === true
      expendability ??= capacity.expendability
    }
  }
  return { maxKeys, maxBytes, evicts, expendability }
}
