/** The names of a queue's batches in order. Sorting all of them at once would block the event loop, and most lists need only the first. */
import { ignoring } from '../../support/error-codes.ts'
import { Heap, inItems, type Positioned } from '../../support/heap.ts'
import { isOfGroups } from '../format/lanes.ts'
import { yieldToEventLoop } from './batches.ts'
import type { Reading } from './jobs.ts'

/** The other reads of the session wait behind so many buckets at most. */
const bucketsPerRead = 4

export type Order = 'oldest' | 'newest'

/** The rest of a bucket. It is never empty, and has its next name at its end. */
interface Bucket extends Positioned {
  readonly names: string[]
}

/** Merges the buckets as far as names are asked for. */
export class BatchNames {
  /** The name that comes last in the alphabet; empty if there is none. */
  latest = ''
  readonly #order: Order
  readonly #merged: string[] = []
  readonly #buckets: Heap<Bucket>

  constructor(order: Order) {
    this.#order = order
    const next = ({ names }: Bucket): string => names[names.length - 1] as string
    this.#buckets = new Heap<Bucket>(
      (a, b) => (order === 'oldest' ? next(a) < next(b) : next(a) > next(b)),
      inItems,
    )
  }

  static async read(
    { session, layout, clock, signal, group }: Reading,
    order: Order,
    isWanted: (name: string) => boolean,
  ): Promise<BatchNames> {
    const names = new BatchNames(order)
    if (group !== undefined) {
      names.#add((await group.batches()).filter(isWanted).sort())
      return names
    }
    const childrenOf = async (path: string, read?: 'linearizable'): Promise<readonly string[]> =>
      (await session.children(path, { read, signal }).catch(ignoring('NO_NODE'))) ?? []
    const buckets = (await childrenOf(layout.jobs, 'linearizable')).filter(
      (one) => !isOfGroups(one),
    )
    for (let from = 0; from < buckets.length; from += bucketsPerRead) {
      if (from > 0) await yieldToEventLoop(clock)
      const some = buckets.slice(from, from + bucketsPerRead)
      for (const children of await Promise.all(
        some.map((one) => childrenOf(`${layout.jobs}/${one}`)),
      ))
        names.#add(children.filter(isWanted).sort())
    }
    return names
  }

  /** Like `slice` of an array. */
  slice(from: number, to: number): string[] {
    for (let bucket; this.#merged.length < to && (bucket = this.#buckets.first);) {
      this.#merged.push(bucket.names.pop() as string)
      this.#buckets.toggle(bucket, bucket.names.length > 0)
    }
    return this.#merged.slice(from, to)
  }

  #add(sorted: string[]): void {
    const last = sorted.at(-1)
    if (last === undefined) return
    if (last > this.latest) this.latest = last
    this.#buckets.set({ names: this.#order === 'oldest' ? sorted.reverse() : sorted, position: -1 })
  }
}
