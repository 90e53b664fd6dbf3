/** The counts of an exact limiter, as changes of its table. taker.ts decides a take, and grants.ts has the format. */
import type { Mutation, Capacity } from '../table/write-set.ts'
import type { Table, Tables } from '../table/table.ts'
import type { Ask, Counts, Usage } from './counts.ts'
import { readGrants, withoutLatest } from './grants.ts'
import { Taker, usageOf } from './taker.ts'

/** What all `Limiter` objects of one name and app share. */
interface Shared {
  readonly taker: Taker
  readonly lines: Counts['lines']
}

const shared = new WeakMap<Table, Shared>()

export class ExactCounts implements Counts {
  readonly #tables: Tables
  readonly #name: string
  readonly #path: string
  readonly #capacity: Capacity

  /** `name` is for errors, such as `limiter logins`. */
  constructor(tables: Tables, name: string, path: string, capacity: Capacity) {
    this.#tables = tables
    this.#name = name
    this.#path = path
    this.#capacity = capacity
  }

  get lines(): Counts['lines'] {
    return this.#shared.lines
  }

  take(ask: Ask): Promise<Usage> {
    const { key, cost, rate } = ask
    const { taker } = this.#shared
    return this.#change('take', ask, {
      apply: (entry, time) => taker.take(key, cost, rate, entry, time),
      adds: this.#adds(key),
      isStrict: false,
    })
  }

  peek(ask: Ask): Promise<Usage> {
    return this.#change('peek', ask, {
      apply: (entry, time) => ({ entry, result: usageOf(entry, ask.cost, ask.rate, time) }),
      isStrict: true,
    })
  }

  giveBack(ask: Ask): Promise<void> {
    const { key, cost, rate } = ask
    const isReset = cost === Infinity
    return this.#change(isReset ? 'reset' : 'giveBack', ask, {
      apply: (entry) => {
        const payload = isReset ? undefined : withoutLatest(readGrants(entry), cost)
        const next = payload && { payload, ttlMs: rate.perMs + 1, expiresMs: Infinity }
        return { entry: next, result: undefined }
      },
      adds: this.#adds(key),
      isStrict: true,
    })
  }

  ready(): void {
    // Each call reads what it needs.
  }

  get #shared(): Shared {
    const table = this.#tables.use(this.#name, this.#path)
    const own = shared.get(table) ?? {
      taker: new Taker(table.reader.context.entropy),
      lines: new Map(),
    }
    shared.set(table, own)
    return own
  }

  /** Nothing lists the keys of a limiter, so an entry need not have its key: the hash in its name is enough. */
  #adds(key: string): Mutation<unknown>['adds'] {
    return { key: '', capacity: this.#capacity, bytes: key.length, isSmall: true }
  }

  #change<T>(method: string, { key, call }: Ask, change: Mutation<T>): Promise<T> {
    const table = this.#tables.use(this.#name, this.#path)
    return table.change(`${method} of ${this.#name}`, table.reader.layout.pathOf(key), change, call)
  }
}
