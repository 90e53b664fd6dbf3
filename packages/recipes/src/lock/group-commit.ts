/**
 * Lets the free locks of a session share transactions. The writes that take or release such a lock, and that come while
 * another one is on its way, are committed together. The znodes are the same as without that.
 *
 * - Locks that are taken together get the same token. One name cannot be taken twice in a transaction, because each
 *   acquisition creates the znode of its queue.
 * - One taken name refuses the whole transaction. Then each write is sent again alone, and so are the next ones: 16 at first,
 *   and twice as many after each further refusal. Five shared transactions that succeed make up for one refusal.
 * - A lost answer is the error of every write in the transaction. Each contender then looks for its own znode.
 */
import type { Session, Transaction, TransactionResult } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { isOutcomeUnknown } from '../support/error-codes.ts'
import type { Dependencies } from '../support/retry.ts'
import { sessionsOf } from '../support/sessions.ts'
import { WriteQueue, type Lane, type QueuedWrite } from '../support/write-queue.ts'

/** Even with the overhead of the protocol, a transaction of this size stays far below the 1 MiB frame of Apache ZooKeeper. */
const maxBatchBytes = 128 * 1_024
/** The bytes of a write besides its paths and its data. */
const writeBytes = 256
/** Beyond this many waiting writes, further ones go directly to the session, which has limits of its own. */
const maxWaiting = 4_096
const unshared = { from: 16, upTo: 4_096 }

/** Two operations on the znode of a queue and that of its only contender. */
export interface LockWrite {
  readonly path: string
  /** The data of its znodes. */
  readonly data: string
  readonly addTo: (txn: Transaction) => Transaction
}

type Results = readonly TransactionResult[]

const bySession = new WeakMap<Session, GroupCommit>()

export class GroupCommit {
  readonly #session: Session
  readonly #queue: WriteQueue<LockWrite, Results>
  /** The last write of each path, for as long as it is in the queue. */
  readonly #queued = new TransientMap<string, Promise<unknown>>()
  /** The number of writes that are still to be sent alone, and how many the next refusal adds. */
  #aloneCount = 0
  #penalty = unshared.from

  /** Returns the group commit of this session. */
  static of(dependencies: Dependencies): GroupCommit {
    const found = bySession.get(dependencies.session) ?? new GroupCommit(dependencies)
    bySession.set(dependencies.session, found)
    return found
  }

  /** Returns what a read of `path` must wait for, to see the writes that this session has asked for. Never rejects. */
  static queuedAt(session: Session, path: string): Promise<unknown> | undefined {
    const group = bySession.get(session)
    return group && group.#queued.get(path)?.catch(() => undefined)
  }

  /** Use `of`. */
  constructor({ session, clock, entropy }: Dependencies) {
    this.#session = session
    this.#queue = new WriteQueue(sessionsOf(session, clock, entropy), {
      name: 'writes of locks',
      limitMs: Infinity,
      writerOf: () => ({ write: (lane) => this.#writeBatch(lane) }),
    })
  }

  /** Settles as a transaction with only this write would. */
  async commit(write: LockWrite): Promise<Results> {
    const { path } = write
    const isAlone = this.#aloneCount > 0 || this.#queued.size >= maxWaiting
    if (isAlone && !this.#queued.has(path)) {
      this.#aloneCount = Math.max(0, this.#aloneCount - 1)
      return this.#commitAll([write])
    }
    const committed = this.#queue.submit('/', `a write of lock ${path}`, write, 0)
    this.#queued.set(path, committed)
    try {
      return await committed
    } finally {
      if (this.#queued.get(path) === committed) this.#queued.delete(path)
    }
  }

  async #writeBatch(lane: Lane<LockWrite, Results>): Promise<void> {
    const batch = firstOf(lane.waiting)
    try {
      const results = await this.#commitAll(batch.map(({ item }) => item))
      for (const [at, { call }] of batch.entries()) call.resolve(results.slice(2 * at, 2 * at + 2))
      if (batch.length > 1) this.#penalty = Math.max(unshared.from, this.#penalty * (7 / 8))
    } catch (error) {
      if (batch.length > 1 && !isOutcomeUnknown(error)) return this.#writeEach(batch)
      for (const { call } of batch) call.reject(error)
    }
  }

  async #writeEach(batch: readonly QueuedWrite<LockWrite, Results>[]): Promise<void> {
    this.#aloneCount = this.#penalty
    this.#penalty = Math.min(2 * this.#penalty, unshared.upTo)
    const writeAlone = ({ item, call }: QueuedWrite<LockWrite, Results>): Promise<void> =>
      this.#commitAll([item]).then(
        (results) => call.resolve(results),
        (error: unknown) => call.reject(error),
      )
    await Promise.all(batch.map(writeAlone))
  }

  async #commitAll(writes: readonly LockWrite[]): Promise<Results> {
    const txn = this.#session.txn()
    for (const { addTo } of writes) addTo(txn)
    return (await txn.commit()).results
  }
}

/** Returns as many of the first writes as fit into one transaction. */
function firstOf(
  waiting: readonly QueuedWrite<LockWrite, Results>[],
): QueuedWrite<LockWrite, Results>[] {
  let count = 0
  let bytes = 0
  for (const { item } of waiting) {
    // A character has up to three bytes.
    bytes += writeBytes + 3 * (2 * item.path.length + item.data.length)
    if (count > 0 && bytes > maxBatchBytes) break
    count += 1
  }
  return waiting.slice(0, count)
}
