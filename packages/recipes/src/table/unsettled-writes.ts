/** The queued writes of a map, by key. A session orders reads only after the writes that it has been given. */
import { KeyLists, type Listed } from './key-lists.ts'

export class UnsettledWrite implements Listed<UnsettledWrite> {
  readonly path: string
  earlier: UnsettledWrite | undefined
  later: UnsettledWrite | undefined
  readonly #lists: KeyLists<UnsettledWrite>
  #waiters: { readonly promise: Promise<unknown>; resolve(after: unknown): void } | undefined

  constructor(lists: KeyLists<UnsettledWrite>, path: string) {
    this.#lists = lists
    this.path = path
    lists.add(this)
  }

  /** Resolves when this write and all earlier ones of its key have settled. */
  get settled(): Promise<unknown> {
    if (this.#waiters !== undefined) return this.#waiters.promise
    const { promise, resolve } = Promise.withResolvers()
    this.#waiters = { promise, resolve }
    return promise
  }

  onSettled(): void {
    // A write that is cancelled settles before earlier ones.
    this.#waiters?.resolve(this.earlier?.settled)
    this.#lists.remove(this)
  }
}

export class UnsettledWrites {
  readonly #lists = new KeyLists<UnsettledWrite>()

  add(path: string): UnsettledWrite {
    return new UnsettledWrite(this.#lists, path)
  }

  /** Returns the last unsettled write of an entry. */
  of(path: string): UnsettledWrite | undefined {
    return this.#lists.lastOf(path)
  }

  /** Resolves when the current writes of all entries have settled; `undefined` if there are none. */
  ofAll(): Promise<unknown> | undefined {
    const all = Array.from(this.#lists.lastOnes, ({ settled }) => settled)
    return all.length === 0 ? undefined : Promise.all(all)
  }
}
