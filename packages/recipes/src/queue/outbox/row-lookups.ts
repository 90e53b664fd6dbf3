/**
 * Lets a call by id wait until the table has no committed row with that id, by moving such rows into the queue. The calls that wait
 * at the same time share one statement.
 */
import { listen, type Abortable } from '../../support/abort-signals.ts'
import type { Sessions } from '../../support/calls/sessions.ts'
import type { Mover } from './mover.ts'
import { labelsOf } from './outbox-keys.ts'
import type { OutboxStore } from './outbox-store.ts'

const maxIdsPerStatement = 10_000
/** Shorter than the default limit of a call, so that the error names the outbox. */
const roundMs = 8_000

interface Waiter extends PromiseWithResolvers<void> {
  readonly id: string
}

export class RowLookups {
  readonly #sessions: Sessions
  readonly #store: OutboxStore
  readonly #mover: Mover
  /** By queue, while a loop serves them. The limits of the calls bound their number. */
  readonly #waiters = new Map<string, Set<Waiter>>()

  constructor(sessions: Sessions, store: OutboxStore, mover: Mover) {
    this.#sessions = sessions
    this.#store = store
    this.#mover = mover
  }

  /** Resolves once every row with the id that was committed before this call is a job. Rejects if such a row is stuck. */
  async afterRowsOf(queue: string, id: string, signal: Abortable): Promise<void> {
    signal.throwIfAborted()
    const waiter = { id, ...Promise.withResolvers<void>() }
    const isServed = this.#waiters.has(queue)
    const waiters = this.#waiters.getOrInsertComputed(queue, () => new Set()).add(waiter)
    const forget = listen(signal, () => {
      waiters.delete(waiter)
      waiter.reject(signal.reason)
    })
    if (!isServed) void this.#sessions.detached(() => this.#serve(queue, waiters))
    await waiter.promise.finally(forget)
  }

  async #serve(queue: string, waiters: Set<Waiter>): Promise<void> {
    const [store, { drained }] = [this.#store, this.#sessions]
    // The calls of one tick share the first round.
    await Promise.resolve()
    while (waiters.size > 0) {
      const round = waiters.values().take(maxIdsPerStatement).toArray()
      const ids = round.map(({ id }) => id)
      try {
        const { left, obstacle } = (await store.findUse(drained.signal))
          ? await store.limited(roundMs, drained, (signal) => this.#advance(queue, ids, signal))
          : { left: new Set(), obstacle: undefined }
        for (const waiter of round) {
          if (!left.has(waiter.id)) waiter.resolve()
          else if (obstacle === undefined) continue
          else waiter.reject(obstacle)
          waiters.delete(waiter)
        }
      } catch (error) {
        for (const waiter of round) if (waiters.delete(waiter)) waiter.reject(error)
      }
    }
    this.#waiters.delete(queue)
  }

  /** Makes one move if any id is in the table. Returns the ids that may still be there, and why, if they are stuck. */
  async #advance(
    queue: string,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<{ left: ReadonlySet<string>; obstacle?: unknown }> {
    const [{ keys }, table] = [await this.#store.ready(signal), await this.#store.table()]
    const find = async (some: readonly string[]): Promise<Set<string>> =>
      new Set(await table.find(labelsOf(keys), queue, some, signal))
    const found = await find(ids)
    if (found.size === 0) return { left: found }
    const { hasMoved, obstacle } = await this.#mover.move(queue, signal)
    // The move has deleted the rows that were jobs already.
    return hasMoved ? { left: found } : { left: await find([...found]), obstacle }
  }
}
