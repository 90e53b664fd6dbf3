/**
 * The backend of an exact rate limiter. Each key is an entry in a replicated table, and each call is an atomic update
 * of that entry. The core's take.ts decides whether a take is allowed, and its grants.ts defines the entry's format. An update with
 * `isStrict` is linearizable even if it writes nothing.
 */
import {
  costAfter,
  maxAheadMs,
  peekUsage,
  type Addition,
  readGrants,
  unexpired,
  windowOf,
  withoutLatest,
  type Capacity,
  type Mutation,
} from '@conclave/core/internal'
import { nameOf } from '../table/layout.ts'
import type { Table, Tables } from '../table/table.ts'
import {
  extensionOf,
  type LimiterRequest,
  type Counts,
  type Hit,
  type Usage,
  type WindowCount,
} from './counting/counts.ts'
import { digestOf } from './counting/digests.ts'
import { Taker } from './taker.ts'
import { asPendingWrite } from '../support/calls/binding.ts'

/** What all `Limiter` objects of one name and app share. */
interface Shared {
  readonly taker: Taker
  readonly waitQueues: Counts['waitQueues']
}

const shared = new WeakMap<Table, Shared>()

export class ExactCounts implements Counts {
  readonly #tables: Tables
  readonly #name: string
  readonly #path: string
  /** Describes a new entry. It omits the key: a limiter's keys are never listed, so the znode's name is enough. */
  readonly #adds: Addition
  readonly #hashesKeys: boolean

  /** `name` is for errors, such as `limiter logins`. */
  constructor(tables: Tables, name: string, path: string, capacity: Capacity, hashesKeys: boolean) {
    this.#hashesKeys = hashesKeys
    this.#tables = tables
    this.#name = name
    this.#path = path
    this.#adds = { storedKey: '', capacity, bytes: 0, isSmall: true }
  }

  get waitQueues(): Counts['waitQueues'] {
    return this.#shared.waitQueues
  }

  take(request: LimiterRequest): Promise<Usage> {
    const { latestMs } = this.#tables.use(this.#name, this.#path).reader.clock
    return this.#change('take', request, this.#shared.taker.take(this.#adds, request, latestMs))
  }

  /**
   * Counts a hit in a fixed window, which is the lifetime of the entry. A new or extended window is written with
   * `ttlMs`, which counts from the commit. Other hits keep the entry's expiry.
   */
  count(request: LimiterRequest, hit: Hit): Promise<WindowCount> {
    const { rate } = request
    const apply: Mutation<WindowCount>['apply'] = (entry, time) => {
      const nowMs = Math.max(time.earliestMs, time.provenMs)
      const open = unexpired(entry, time)
      const hits = costAfter(readGrants(open), -Infinity) + hit.step
      if (hits <= 0) return { entry: undefined, result: { hits: 0, resetMs: 0 } }
      // Unless it can grow, a window has more than its length to go only if the clock was set back.
      const latestEndMs = hit.growth === undefined ? nowMs + rate.perMs + maxAheadMs : Infinity
      const begins =
        open === undefined || (open.ttlMs === undefined && open.expiresMs > latestEndMs)
      const ttlMs = extensionOf(hit, hits, rate) ?? (begins ? rate.perMs : open.ttlMs)
      const expiresMs = open && ttlMs === undefined ? open.expiresMs : Infinity
      const next = { payload: windowOf(hits), ttlMs, expiresMs }
      const resetMs = ttlMs ?? Math.max(1, Math.floor(expiresMs - nowMs))
      return { entry: hit.step === 0 ? entry : next, result: { hits, resetMs } }
    }
    return this.#change('take', request, { apply, adds: this.#adds, isStrict: true })
  }

  peek(request: LimiterRequest): Promise<Usage> {
    return this.#change('peek', request, {
      apply: (entry, time) => ({ entry, result: peekUsage(entry, request, time) }),
      isStrict: true,
    })
  }

  giveBack(request: LimiterRequest): Promise<void> {
    const { cost, rate } = request
    const isReset = cost === Infinity
    return this.#change(isReset ? 'reset' : 'giveBack', request, {
      apply: (entry, time) => {
        const window = { perMs: rate.perMs, time }
        const next = isReset ? undefined : entry && withoutLatest(entry, cost, window)
        return { entry: next, result: undefined }
      },
      adds: this.#adds,
      isStrict: true,
    })
  }

  ready(): void {
    // Always ready: there is no local state to load.
  }

  get #shared(): Shared {
    const table = this.#tables.use(this.#name, this.#path)
    const own = shared.get(table) ?? {
      taker: new Taker(table.reader.context.entropy),
      waitQueues: new Map(),
    }
    shared.set(table, own)
    return own
  }

  #change<T>(method: string, { key, call }: LimiterRequest, change: Mutation<T>): Promise<T> {
    const table = this.#tables.use(this.#name, this.#path)
    const what = `${method} of ${this.#name}`
    const { layout } = table.reader
    if (!this.#hashesKeys) return table.change(what, layout.pathOf(key), change, call)
    // If the key already has an entry under its unhashed name, keep using that entry until it expires.
    return asPendingWrite(table.reader.context.sessions.pendingWrites, async () => {
      const plain = await table.reads.findInOrder(what, key, call)
      const path =
        plain === undefined ? layout.pathOfName(digestOf(nameOf(key))) : layout.pathOf(key)
      return table.change(what, path, change, call)
    })
  }
}
