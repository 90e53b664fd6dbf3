/** A Keyv store backed by an app's maps. Keyv accepts any object with the right methods, so it is not imported. */
import type { Call, CoordinationError, ReadOptions } from '@conclave/core'
import { maxTtlMs } from '@conclave/core/internal'
import {
  Invalidations,
  isKey,
  systemClock,
  type App,
  type DirectMap,
  type MapOptions,
  type SharedMap,
} from '@conclave/recipes'
import { checkCallOptions, checkOptions, wordOption } from '@conclave/runtime'
import { checkHostVersion, requireApp } from 'conclave/internal-host'
import { PendingWrites } from '../support/pending-writes.ts'
import { RunningClear } from './running-clear.ts'

const optionKeys = ['direct', 'ttlMs', 'maxKeys', 'maxBytes', 'evict', 'read', 'timeoutMs']

type StoreMap = SharedMap | DirectMap

/** Options of `KeyvConclave`, beside those of `app.map`. */
export interface KeyvOptions extends MapOptions {
  /**
   * Uses direct maps, whose values stay in the memory of the processes and can have 16 MiB. A read returns the latest value
   * or a miss. Default: false.
   */
  readonly direct?: boolean | undefined
  /**
   * `linearizable` sees every acknowledged write, as Redis does. `local` does too, but after a second without a quorum it
   * answers from the replica's memory instead of failing. Default: `linearizable`.
   */
  readonly read?: 'linearizable' | 'local' | undefined
  /**
   * The limit of each read and write, in ms. Default: 4 s without an answer of the ensemble, and 50 ms during a known
   * outage.
   */
  readonly timeoutMs?: number | undefined
}

/**
 * A cache for Keyv: `new Keyv({ store: new KeyvConclave(app, 'cache') })`. Each namespace is a map of its own, with its
 * own limits. Give each `Keyv` its own store: Keyv sets the store's `namespace`.
 */
export class KeyvConclave {
  /** The namespace, which Keyv sets. */
  namespace: string | undefined = undefined
  /**
   * Keyv 4 and 5 offer `iterator()` only if `dialect` or `url` names a database on their list. So this store poses as
   * etcd, and also as Redis for Keyv 4.5.0, whose list lacks etcd.
   */
  readonly opts: Readonly<Record<string, string>> = { dialect: 'etcd', url: 'like-redis' }
  readonly #app: App
  readonly #name: string
  readonly #options: Omit<KeyvOptions, 'read' | 'timeoutMs'>
  readonly #call: Call
  readonly #readOptions: ReadOptions
  /** The calls of `set` and `delete` in flight. One that fails continues with a deletion. */
  readonly #pending = new PendingWrites()
  /** The latest `clear()` in progress of each namespace. */
  readonly #clears = new Map<string | undefined, RunningClear>()
  /** The deletions that follow failed writes. A direct map has its own. */
  readonly #invalidations = new Invalidations({
    onError: (error, work) => this.#app.reportError(error, work),
  })
  #isKeyv6 = false
  readonly #listeners = new Set<(error: unknown) => void>()
  #current: { readonly namespace: string | undefined; readonly map: StoreMap }

  /** Creates a store whose maps are named `name`, or `name/namespace`. */
  constructor(app: App, name: string, options?: KeyvOptions) {
    requireApp(app, 'KeyvConclave')
    checkHostVersion('keyv')
    checkOptions(options, optionKeys, 'KeyvConclave')
    const { read, timeoutMs, ...ofMap } = options ?? {}
    checkCallOptions({ timeoutMs })
    this.#call = { timeoutMs }
    this.#readOptions = { read: wordOption(read, 'read', ['local', 'linearizable']), timeoutMs }
    this.#app = app
    this.#name = name
    this.#options = ofMap
    this.#current = { namespace: undefined, map: this.#open(name) }
  }

  /** @internal Only Keyv 6 reads this. It then passes absolute expiry times, and expects a result for each key from `deleteMany`. */
  get capabilities(): { readonly expires: true } {
    this.#isKeyv6 = true
    return { expires: true }
  }

  /** Returns what Keyv has stored, unless it has expired. */
  async get(key: string): Promise<unknown> {
    return this.#read('get', key).catch(this.#notifyAndThrow)
  }

  /** Adds a listener for read errors, which Keyv re-emits as its `error` event. Keyv emits write errors itself. */
  on(event: string, listener: (error: unknown) => void): this {
    if (event === 'error') this.#listeners.add(listener)
    return this
  }

  /** Returns one value for each key. */
  async getMany(keys: readonly string[]): Promise<unknown[]> {
    const values = await this.#readMany('get', keys).catch(this.#notifyAndThrow)
    return values.map((value) => (hasExpired(value) ? undefined : value))
  }

  /** Returns true if the key is there, and has not expired. */
  async has(key: string): Promise<boolean> {
    return this.#read('has', key).then(Boolean, this.#notifyAndThrow)
  }

  /** Returns one answer for each key. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return this.#readMany('has', keys).then((answers) => answers.map(Boolean), this.#notifyAndThrow)
  }

  /**
   * Stores a value for `ttl` ms: 0 means no TTL, and a negative TTL deletes the key. Keyv 6 passes an absolute expiry
   * instead, in ms since 1970. If the write fails, the old value is deleted: Keyv does not throw, so its caller
   * would keep reading stale data.
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    // Durations and timestamps cannot be confused: no TTL exceeds `maxTtlMs`, which as a timestamp lies in 2004.
    const isTimestamp = this.#isKeyv6 && ttl !== undefined && ttl > maxTtlMs
    return this.#set(key, value, isTimestamp ? ttl - systemClock.now() : ttl || undefined)
  }

  async #set(key: string, value: unknown, leftMs: number | undefined): Promise<boolean> {
    const ttlMs = leftMs && Math.min(leftMs, maxTtlMs)
    if (ttlMs !== undefined && ttlMs <= 0) return this.delete(key).then(() => true)
    await this.#write(key, value, (map) => map.set(key, value, { ...this.#call, ttlMs }))
    return true
  }

  /** Stores several values. The writes are batched, but not atomic. */
  async setMany(
    entries: readonly Readonly<{ key: string; value: unknown; ttl?: number; expires?: number }>[],
  ): Promise<boolean[]> {
    return Promise.all(
      entries.map(({ key, value, ttl, expires }) =>
        ttl === undefined && typeof expires === 'number'
          ? this.#set(key, value, expires - systemClock.now())
          : this.set(key, value, ttl),
      ),
    )
  }

  /** Removes a key. Returns false if it was absent. If it fails, the deletion follows once writes work again. */
  async delete(key: string): Promise<boolean> {
    return this.#write(key, undefined, (map) => map.delete(key, this.#call))
  }

  /** Removes several keys. Returns false if one of them was absent. Keyv 6 gets one answer for each key. */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    const results = await Promise.all(keys.map((key) => this.delete(key)))
    // The declared type is that of Keyv 5.
    return this.#isKeyv6 ? (results as never) : results.every(Boolean)
  }

  /**
   * Removes the keys of this namespace. This instance hides them at once, and its later writes wait for the end. If it fails, it is
   * repeated once writes work again.
   */
  async clear(): Promise<void> {
    const [map, name, { namespace }] = [this.#map, this.#mapName, this]
    const clearing = this.#pending
      .settled()
      .then(() => map.clear(this.#call))
      .catch((error: unknown) => {
        if (this.#options.direct !== true) this.#invalidations.clear(name, map)
        throw error
      })
    const clear = new RunningClear(clearing, this.#clears.get(namespace))
    this.#clears.set(namespace, clear)
    // The queued writes begin in the microtasks right after this one, so no new write overtakes them.
    await clear.ended
    if (this.#clears.get(namespace) === clear) this.#clears.delete(namespace)
    await clearing
  }

  /** Returns the keys of this namespace with their values. */
  async *iterator(): AsyncIterableIterator<[string, unknown]> {
    const clear = this.#clears.get(this.namespace)
    if (clear === undefined) await this.#pending.settled()
    if (this.#invalidations.isClearing(this.#mapName)) return
    try {
      const entries = clear ? [...clear.values] : this.#map.entries(this.#readOptions)
      for await (const entry of entries) if (!hasExpired(entry[1])) yield entry
    } catch (error) {
      this.#notifyAndThrow(error)
    }
  }

  /** Writes after the `clear()` that is in progress, and invalidates the key if that fails. `value` is `undefined` for a delete. */
  #write<T>(key: string, value: unknown, write: (map: StoreMap) => Promise<T>): Promise<T> {
    const [map, name, clear] = [this.#map, this.#mapName, this.#clears.get(this.namespace)]
    const written = clear?.enqueue(key, value, () => write(map)) ?? write(map)
    const writing: Promise<T> = written.catch(async (error: unknown) => {
      // A later write of the key replaces the old value, or else invalidates it.
      if (this.#options.direct !== true && isKey(key) && this.#pending.isLast(key, writing)) {
        this.#invalidations.add(name, map, key)
        // A read waits for the deletion, within the store's limits.
        if (codeOf(error) !== 'TIMEOUT') await map.has(key, this.#call).catch(() => undefined)
      }
      throw error
    })
    return this.#pending.track(key, writing)
  }

  #read(method: 'get' | 'has', key: string): Promise<unknown> {
    const options = this.#readOptions
    const [map, clear] = [this.#map, this.#clears.get(this.namespace)]
    if (clear === undefined) {
      return this.#pending.after(key, () =>
        this.#invalidations.isClearing(this.#mapName)
          ? Promise.resolve(undefined)
          : map[method](key, options),
      )
    }
    const value = clear.values.get(key)
    // Read anyway, so that a read without a quorum fails as at other times.
    return map.has(key, options).then(() => (method === 'get' ? value : value !== undefined))
  }

  #readMany(method: 'get' | 'has', keys: readonly string[]): Promise<unknown[]> {
    return Promise.all(keys.map((key) => this.#read(method, key)))
  }

  readonly #notifyAndThrow = (error: unknown): never => {
    // Keyv 6 emits what a store throws. Earlier versions swallow it.
    if (!this.#isKeyv6) this.#notify(error)
    throw error
  }

  #notify(error: unknown): void {
    for (const listener of this.#listeners) listener(error)
  }

  #open(name: string): StoreMap {
    return this.#app.mapOfStore(name, this.#options)
  }

  get #map(): StoreMap {
    const { namespace } = this
    if (namespace !== this.#current.namespace)
      this.#current = { namespace, map: this.#open(this.#mapName) }
    return this.#current.map
  }

  get #mapName(): string {
    return this.namespace ? `${this.#name}/${this.namespace}` : this.#name
  }
}

/**
 * Returns true if Keyv will find this entry expired. Keyv goes by the expiry that it has serialized with the value, which
 * is a little earlier than the map's. In `getMany` and its iterator, Keyv 4 and 5.0 then call `delete` and catch nothing,
 * so its failure would end the process.
 */
function hasExpired(entry: unknown): boolean {
  const found = typeof entry === 'string' && /"expires":([\d.]+)}$/.exec(entry.slice(-40))
  return found ? systemClock.now() > Number(found[1]) : false
}

function codeOf(error: unknown): unknown {
  return (error as Partial<CoordinationError> | undefined)?.code
}
