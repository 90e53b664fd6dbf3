/**
 * `SharedMap`: a replicated key-value map with optional TTLs. table/ implements storage, expiry and exactly-once
 * writes.
 */
import { AsyncResource } from 'node:async_hooks'
import { isDeepStrictEqual } from 'node:util'
import { CoordinationError, type Call, type ReadOptions } from '@conclave/core'
import {
  Add,
  expiryOf,
  Increment,
  maxDurationMs,
  Put,
  removeEntry,
  withExpiryOf,
  type Addition,
  type IncrementError,
  show,
  showType,
  unexpired,
  type Capacity,
  type Entry,
  type Mutation,
} from '@conclave/core/internal'
import {
  badOption,
  badSecretOption,
  callKeys,
  checkCallOptions,
  checkOptions,
  durationOption,
  flagOption,
  readKeys,
  refuseUnknownKeys,
  wholeMs,
  wordOption,
  type Bag,
} from '@conclave/runtime'
import { packValue, unpackValue } from '../support/encoding/message-pack.ts'
import { checkFunction } from '../support/option-checks.ts'
import { maxChunkSize } from '../table/cursor.ts'
import { checkKey, keyOf, keyToStore, plainKeyOf } from '../table/layout.ts'
import type { ResultOf } from '../table/key-reads.ts'
import { Miss, replaceReserved, reservationOf } from '../table/reservation.ts'
import { getOrSet } from './loading/get-or-set.ts'
import { brief, type LoadTarget } from './loading/load.ts'
import { MapView } from './map-view.ts'
import { capacityOf, type SizeLimits, type Table, type Tables } from '../table/table.ts'
import { asPendingWrite } from '../support/calls/binding.ts'

const maxValueBytes = 512 * 1024
const writeKeys = ['ttlMs', ...callKeys]

/** Options of a map. Use the same options in all processes. */
export interface MapOptions extends SizeLimits {
  /** Time until a key expires if its write has no `ttlMs`, in ms, or `Infinity`. Default: it never does. */
  readonly ttlMs?: number | undefined
  /**
   * If true, a full map evicts keys instead of refusing a write. From a sample, it picks those that expire soonest,
   * then the least recently written. For caches. Default: false.
   */
  readonly evict?: boolean | undefined
}

/**
 * Options of `set`, `add`, `update`, `increment` and `getOrSet`. Without `timeoutMs`, the first four give up after 4 s without an
 * answer of the ensemble.
 */
export interface MapWriteOptions extends Call {
  /**
   * Time from the write until the key expires, in ms, by the clock of the ensemble's leader. With `Infinity` it never
   * does. Default: that of the map; `update` keeps the expiry of an existing key. `increment` always keeps it.
   */
  readonly ttlMs?: number | undefined
}

/** Options of `keys`, `entries` and `clear`. They take several steps, and `timeoutMs` limits each. */
export interface PrefixOptions extends Call {
  /** Selects the keys that begin with this text. It is not a pattern. `clear` refuses an empty or `undefined` prefix. Default: all keys. */
  readonly prefix?: string | undefined
}

/** @internal A value with its expiry, by the leader's clock. */
export interface Expiring<T> {
  readonly value: T
  readonly expiresMs: number
}

/**
 * @internal What `revise` does with a key. Without `next` nothing is written, and a `ttlMs` of 0 or less removes the
 * key.
 */
export interface Revision<T, Result> {
  readonly next?: { readonly value: T; readonly ttlMs: number }
  readonly result: Result
}

const take: Mutation<Entry | undefined> = {
  isStrict: true,
  apply: (entry, time) => ({ entry: undefined, result: unexpired(entry, time) }),
}

/**
 * Keys with values and optional expiry. Get it from `app.map`. Each write takes effect once, even if its reply is lost.
 */
export class SharedMap<T = unknown> {
  readonly #tables: Tables
  readonly #name: string
  readonly #path: string
  #capacity: Capacity
  readonly #ttlMs: number | undefined
  #loadTarget: LoadTarget | undefined

  /** @internal Call `app.map`. */
  constructor(tables: Tables, name: string, path: string, options: MapOptions = {}) {
    this.#name = `map ${name}`
    checkOptions(options, ['ttlMs', 'maxKeys', 'maxBytes', 'evict', 'direct'], this.#name)
    this.#tables = tables
    this.#path = path
    this.#capacity = { ...capacityOf(options), evicts: flagOption(options.evict, 'evict') }
    this.#ttlMs = ttlOf(options)
  }

  /**
   * Returns the value, or `undefined` if the key is absent or has expired. It sees every write that any process has been
   * answered, and waits for this app's earlier writes of the key. With `read: 'local'`, it waits for at most a second, and
   * then returns what its replica has.
   */
  get(key: string, options?: ReadOptions): Promise<T | undefined> {
    return this.#find(key, options, valueOf) as Promise<T | undefined>
  }

  /** Returns true if `get` would return a value. */
  has(key: string, options?: ReadOptions): Promise<boolean> {
    return this.#find(key, options, Boolean)
  }

  /** Returns the time until the key expires, in ms: `Infinity` if it never does, `undefined` if `get` finds no value. */
  ttl(key: string, options?: ReadOptions): Promise<number | undefined> {
    return this.#find(key, options, (entry) => {
      if (entry === undefined || entry.expiresMs === Infinity) return entry?.expiresMs
      return Math.max(1, Math.floor(entry.expiresMs - this.nowMs))
    })
  }

  /**
   * Returns the value of a key. If there is none, it calls `load`, stores the result, and returns a copy of it. Concurrent calls
   * in all processes share one load. The result is not stored if it is `undefined`, or if the key was written or deleted meanwhile.
   * If the ensemble does not answer for a second, the call loads without it. `signal` and `timeoutMs` end the call, and not the load.
   */
  getOrSet<Loaded extends T | undefined = T>(
    key: string,
    load: () => Loaded | PromiseLike<Loaded>,
    options?: MapWriteOptions,
  ): Promise<T | Loaded> {
    return rejecting(() =>
      getOrSet(this.loadTarget, key, load, writeTtlOf(options), options),
    ) as Promise<T | Loaded>
  }

  /** Stores a value, and replaces the earlier one and its expiry. */
  set(key: string, value: T, options?: MapWriteOptions): Promise<void> {
    return rejecting(() => {
      const [table, what] = [this.#table, `set of ${this.#name}`]
      table.checkMemory(what)
      const entry = this.#entryOf(value, writeTtlOf(options))
      return table.write(what, key, new Put(this.#adds(key, entry), entry), options)
    })
  }

  /**
   * Stores a value if the key is absent or has expired, and returns true. Of several callers, exactly one gets true.
   */
  async add(key: string, value: T, options?: MapWriteOptions): Promise<boolean> {
    this.#table.checkMemory(`add of ${this.#name}`)
    const own = this.#entryOf(value, writeTtlOf(options))
    return this.#table.write(
      `add of ${this.#name}`,
      key,
      new Add(this.#adds(key, own), own),
      options,
    )
  }

  /**
   * Replaces the value with `change(value)`, atomically, and returns the new value. `undefined` stands for an absent
   * key, as argument and as result. `change` must be synchronous and without side effects: it is called again if the
   * key changes meanwhile. Rejects with `BAD_ARGUMENT` if `change` modifies its argument and returns `undefined`.
   */
  async update<Next extends T | undefined>(
    key: string,
    change: (value: T | undefined) => Next,
    options?: MapWriteOptions,
  ): Promise<Next> {
    checkFunction(change, `update of ${this.#name}`)
    const ttlMs = writeTtlOf(options)
    // The batch runs in the async context of whichever call began it.
    const caller = new AsyncResource('conclave.update')
    const apply: Mutation<Next>['apply'] = (entry, time) => {
      const old = unexpired(entry, time)
      const value = this.#valueOf(old)
      const result = this.#refusePromise(caller.runInAsyncScope(change, undefined, value))
      if (result === undefined) {
        if (isDeepStrictEqual(value, this.#valueOf(old))) return { entry: undefined, result }
        const message = `the function of an update of ${this.#name} has changed its argument, and returned undefined, which would delete the key: return the value, or leave it unchanged to delete the key`
        throw new CoordinationError('BAD_ARGUMENT', message)
      }
      const next = this.#entryOf(result, ttlMs)
      return { entry: ttlMs === undefined ? withExpiryOf(old, next) : next, result }
    }
    const update = { apply, adds: this.#adds(key), isStrict: true }
    return this.#table.write(`update of ${this.#name}`, key, update, options)
  }

  /**
   * Adds `by` to a number, atomically, and returns the sum. An absent key counts as 0, and only such a key gets `ttlMs`,
   * so the calls share one fixed window. Rejects with `BAD_ARGUMENT` if the value is not a number, and with
   * `LIMIT_EXCEEDED` if the sum is beyond ±(2^53 - 1).
   */
  async increment(key: string, by = 1, options?: MapWriteOptions): Promise<number> {
    const what = `increment of ${this.#name}`
    if (!Number.isFinite(by)) {
      const message = `${what} got ${show(by)} as its second argument: expected a finite number`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    const ttlMs = writeTtlOf(options) ?? this.#ttlMs
    const finiteMs = ttlMs === Infinity ? undefined : ttlMs
    const errorOf: IncrementError = (cause) => incrementError(what, cause)
    return this.#table.write(
      what,
      key,
      new Increment(this.#adds(key), by, finiteMs, errorOf),
      options,
    )
  }

  /** Removes a key. Returns false if it was absent or had expired. */
  async delete(key: string, call?: Call): Promise<boolean> {
    checkKey(key, this.#name)
    checkCallOptions(call)
    return this.#table.write(`delete of ${this.#name}`, key, removeEntry, call)
  }

  /** Removes a key, and returns its value. Of several callers, exactly one gets it, and the others `undefined`. */
  async take(key: string, call?: Call): Promise<T | undefined> {
    checkKey(key, this.#name)
    checkCallOptions(call)
    return this.#valueOf(await this.#table.write(`take of ${this.#name}`, key, take, call))
  }

  /**
   * Returns the keys with their values, in no fixed order. A key that exists throughout the iteration appears exactly
   * once; one that is added or removed meanwhile may be missing. `timeoutMs` limits each step.
   */
  async *entries(options?: ReadOptions & PrefixOptions): AsyncIterableIterator<[string, T]> {
    const what = `entries of ${this.#name}`
    const prefix = prefixOf(options, readKeys)
    checkConsistency(options?.read)
    const table = this.#table
    await table.catchUp(what, options)
    for await (const { found } of table.chunks(what, options, () => true, prefix)) {
      for (const { path, znode, entry } of found) {
        if (await table.isLive(what, entry, options)) {
          yield [keyOf(path, znode), unpackValue(entry.payload) as T]
        }
      }
    }
  }

  /**
   * Removes the keys that were written before the call: all, or those with `prefix`. It takes several writes, and can
   * also remove keys that are written meanwhile.
   */
  async clear(call?: PrefixOptions): Promise<void> {
    const what = `clear of ${this.#name}`
    const prefix = prefixOf(call)
    // A prefix that is built from a missing id must not select all keys.
    if (prefix === '' && call !== undefined && 'prefix' in call) {
      throw badOption('prefix', call.prefix, `expected text; to empty ${this.#name}, leave it out`)
    }
    refuseUnknownKeys((call ?? {}) as Bag, ['prefix', ...callKeys], '', { isStrict: true })
    const limits = { signal: call?.signal, timeoutMs: call?.timeoutMs }
    const paths: string[] = []
    const removeListed = (): Promise<unknown> =>
      Promise.all(
        paths.splice(0).map(async (path) => this.#table.change(what, path, removeEntry, limits)),
      )
    await asPendingWrite(this.#tables.context.sessions.pendingWrites, async () => {
      await this.#table.catchUp(what, limits)
      for await (const chunk of this.#table.chunks(what, limits, () => false, prefix)) {
        paths.push(...chunk.unread, ...chunk.found.map(({ path }) => path))
        if (paths.length >= maxChunkSize) await removeListed()
      }
      await removeListed()
    })
  }

  /**
   * Returns the keys that have not expired, in no fixed order. It sees what `get` sees. A key that is
   * added or removed meanwhile may be missing.
   */
  async keys(options?: PrefixOptions): Promise<string[]> {
    const what = `keys of ${this.#name}`
    const prefix = prefixOf(options, readKeys)
    const limits = { signal: options?.signal, timeoutMs: options?.timeoutMs }
    const keys: string[] = []
    const isHashed = (path: string): boolean => plainKeyOf(path) === undefined
    for await (const chunk of this.#table.liveChunks(what, limits, isHashed, prefix)) {
      for (const { path, znode } of chunk.found) keys.push(keyOf(path, znode))
      keys.push(...chunk.unread.flatMap((path) => plainKeyOf(path) ?? []))
    }
    return keys
  }

  /** @internal Returns the number of keys that `keys` would return. */
  async count(call: Call): Promise<number> {
    let count = 0
    for await (const chunk of this.#table.liveChunks(`size of ${this.#name}`, call, () => false)) {
      count += chunk.found.length + chunk.unread.length
    }
    return count
  }

  /** @internal `get`, with the expiry. */
  getExpiring(key: string, options: ReadOptions): Promise<Expiring<T> | undefined> {
    return this.#find(key, options, expiringOf<T>)
  }

  /** @internal `getExpiring`, if that needs no wait. So `undefined` does not mean that the key is absent. */
  knownExpiring(key: string): Expiring<T> | undefined {
    checkKey(key, this.#name)
    const entry = this.#table.reads.known(key)
    return entry === 'unknown' ? undefined : expiringOf<T>(entry)
  }

  /**
   * @internal An `update` that can leave the key as it is. `decide` gets the leader's time and the old value, even one
   * that has expired but is not deleted yet. A result without a write can come from a stale value, unless `read` is
   * `linearizable`. With `isAside`, this app's later reads of the key do not wait for it.
   */
  async revise<Result>(
    key: string,
    decide: (old: Expiring<T> | undefined, nowMs: number) => Revision<T, Result>,
    options: ReadOptions,
    isAside = false,
  ): Promise<Result> {
    const apply: Mutation<Result>['apply'] = (entry, time) => {
      const nowMs = Math.max(time.earliestMs, time.provenMs)
      const old = entry && {
        value: unpackValue(entry.payload) as T,
        expiresMs: expiryOf(entry, nowMs),
      }
      const { next, result } = decide(old, nowMs)
      if (next === undefined) return { entry, result }
      const ttlMs = Math.min(wholeMs(next.ttlMs), maxDurationMs)
      return { entry: ttlMs > 0 ? this.#entryOf(next.value, ttlMs) : undefined, result }
    }
    const update = { apply, adds: this.#adds(key), isStrict: options.read === 'linearizable' }
    const [table, what] = [this.#table, `update of ${this.#name}`]
    if (isAside) return table.change(what, table.reader.layout.pathOf(key), update, options)
    return table.write(what, key, update, options)
  }

  /** @internal Makes this object's writes to a full map evict the values of the highest rank first, and those above 0 even without `evict`. */
  expend(rankOf: (value: T, ageMs: number) => number): void {
    this.#capacity = {
      ...this.#capacity,
      expendability: ({ payload, writtenMs = 0 }) =>
        rankOf(unpackValue(payload) as T, this.nowMs - writtenMs),
    }
  }

  /** @internal An upper bound of the leader's time, once a read has found a key that expires. */
  get nowMs(): number {
    return this.#table.reader.clock.latestMs
  }

  /** @internal Returns a view for reads that may be up to `maxStaleMs` behind. It works until the app closes. */
  view(maxStaleMs: number): MapView<T> {
    return new MapView(this.#tables.context.sessions, this.#path, maxStaleMs)
  }

  /** @internal This map, as `getOrSet` uses it. */
  get loadTarget(): LoadTarget {
    return (this.#loadTarget ??= {
      name: this.#name,
      table: () => this.#table,
      known: (key) => {
        const entry = this.#table.reads.known(key)
        return entry === 'unknown' ? undefined : valueOf(entry)
      },
      read: (key, limits) =>
        this.#table.reads.find(`a read of ${this.#name}`, key, limits, valueOrMiss),
      encode: (_, value) => this.#entryOf(value).payload,
      adds: (key) => this.#adds(key),
      fill: ({ what, key, ttlMs }, token, payload) => {
        const entry = this.#entryWith(payload, ttlMs)
        const change = replaceReserved(token, entry, this.#adds(key, entry))
        return this.#table.write(what, key, change, brief)
      },
    })
  }

  get #table(): Table {
    return this.#tables.use(this.#name, this.#path)
  }

  #find<Result>(
    key: string,
    options: ReadOptions | undefined,
    resultOf: ResultOf<Result>,
  ): Promise<Result> {
    return rejecting(() => {
      checkRead(key, options, this.#name)
      return this.#table.reads.find(`a read of ${this.#name}`, key, options, resultOf)
    })
  }

  /** Checks the key, and describes its new entry, if that is known. */
  #adds(key: string, entry?: Entry): Addition {
    checkKey(key, this.#name)
    const bytes = entry?.payload.length ?? 0
    return { storedKey: keyToStore(key), capacity: this.#capacity, bytes }
  }

  #valueOf(entry: Entry | undefined): T | undefined {
    return valueOf(entry) as T | undefined
  }

  #entryOf(value: unknown, ttlMs?: number): Entry {
    const to = {
      what: `the value for ${this.#name}`,
      maxBytes: maxValueBytes,
      remedy: 'keep large data elsewhere',
    }
    if (value === undefined) {
      throw new CoordinationError('BAD_ARGUMENT', `${to.what} is undefined: delete the key instead`)
    }
    return this.#entryWith(packValue(value, to), ttlMs)
  }

  #entryWith(payload: Uint8Array, ttlMs = this.#ttlMs): Entry {
    return { payload, ttlMs: ttlMs === Infinity ? undefined : ttlMs, expiresMs: Infinity }
  }

  #refusePromise<Next>(result: Next): Next {
    if (typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then !== 'function') {
      return result
    }
    Promise.resolve(result).catch(() => undefined)
    const message = `the function of an update of ${this.#name} has returned a promise: make it synchronous, or use app.lock around get and set`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
}

/** Turns a throw into a rejection. An `async` function would keep another promise for each pending call. */
export function rejecting<Result>(begin: () => Promise<Result>): Promise<Result> {
  try {
    return begin()
  } catch (error) {
    // Pass on what was thrown, even if it is not an Error.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    return Promise.reject(error)
  }
}

function valueOf(entry: Entry | undefined): unknown {
  return entry && unpackValue(entry.payload)
}

function valueOrMiss(entry: Entry | undefined, stored: Entry | undefined): unknown {
  return entry === undefined ? new Miss(reservationOf(stored)) : unpackValue(entry.payload)
}

function expiringOf<T>(entry: Entry | undefined): Expiring<T> | undefined {
  return entry && { value: unpackValue(entry.payload) as T, expiresMs: entry.expiresMs }
}

function incrementError(what: string, cause: Entry | number): CoordinationError {
  if (typeof cause === 'number') {
    const message = `${what} would give ${String(cause)}, and sums are exact only between ±(2^53 - 1): for larger numbers, update a bigint`
    return new CoordinationError('LIMIT_EXCEEDED', message)
  }
  const message = `${what} has found ${showType(unpackValue(cause.payload))}: store a number under this key, or delete it`
  return new CoordinationError('BAD_ARGUMENT', message)
}

function ttlOf({ ttlMs }: MapOptions): number | undefined {
  if (ttlMs === undefined || ttlMs === Infinity) return ttlMs
  return durationOption(ttlMs, 'ttlMs', 1, maxDurationMs)
}

/** Checks the options of a write, and returns its `ttlMs`. */
export function writeTtlOf(options: MapWriteOptions | undefined): number | undefined {
  return ttlOf(checkCallOptions(options, writeKeys))
}

function checkConsistency(read: unknown): void {
  wordOption(read, 'read', ['local', 'linearizable'])
}

/** Checks options that can have a prefix beside `otherKeys`. Returns the prefix, or `''` for all keys. */
function prefixOf(options: unknown, otherKeys = callKeys): string {
  if (typeof options === 'string') {
    const message = "the options are a string: to select some keys, write { prefix: 'user:' }"
    throw new CoordinationError('BAD_OPTION', message)
  }
  const { prefix = '' } = checkCallOptions(options, ['prefix', ...otherKeys])
  if (typeof prefix === 'string') return prefix
  throw badSecretOption('prefix', prefix, 'expected a string')
}

/** Throws if the key or an option of a read is invalid. */
export function checkRead(key: string, options: ReadOptions | undefined, name: string): void {
  checkKey(key, name)
  if (options !== undefined) checkConsistency(checkCallOptions(options, readKeys)['read'])
}
