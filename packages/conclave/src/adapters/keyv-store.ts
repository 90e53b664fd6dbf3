/** A store for Keyv on the maps of an app. Keyv only looks at the shape of a store, so nothing of it is imported. */
import type { Call, ReadOptions } from '@conclave/core'
import { CoordinationError, showType } from '@conclave/core/internal'
import type { App, MapOptions, SharedMap } from '@conclave/recipes'
import { checkCallOptions, checkOptions, wordOption } from '@conclave/runtime'
import { isApp } from './job-metrics.ts'

const maxTtlMs = 2 ** 40 - 1
const optionKeys = ['ttlMs', 'maxKeys', 'maxBytes', 'evict', 'read', 'timeoutMs']
/** The errors with which a working ensemble turns a value down. */
const refusals: readonly unknown[] = ['LIMIT_EXCEEDED', 'QUOTA_EXCEEDED', 'BAD_ARGUMENT', 'BUSY']
/** Stands for all keys among the pending writes. */
const allKeys = Symbol('all keys')

/** Options of `KeyvConclave`, beside those of `app.map`. */
export interface KeyvOptions extends MapOptions {
  /**
   * `linearizable` asks a quorum, and sees every acknowledged write, as Redis does. `local` is faster, but a write of another
   * process can be missing for a moment. Default: `linearizable`.
   */
  readonly read?: 'linearizable' | 'local' | undefined
  /** The limit of each read and write, in ms. Default: 4 s without an answer of the ensemble, and 50 ms during a known outage. */
  readonly timeoutMs?: number | undefined
}

/**
 * A store for Keyv: `new Keyv({ store: new KeyvConclave(app, 'cache') })`. Each namespace is a map of its own, with its own
 * limits. Give each `Keyv` its own store: it writes its namespace into it.
 */
export class KeyvConclave {
  /** The namespace, which Keyv sets. */
  namespace: string | undefined = undefined
  /** Keyv 5 offers `iterator()` only for the dialects on a list of its own. */
  readonly opts: Readonly<Record<string, string>> = { dialect: 'etcd' }
  readonly #app: App
  readonly #name: string
  readonly #options: MapOptions
  readonly #call: Call
  readonly #reading: ReadOptions
  /** The last write of each key that has not ended. The queue of the app bounds it. */
  readonly #pending = new Map<string | symbol, Promise<unknown>>()
  readonly #listeners = new Set<(error: unknown) => void>()
  #current: { readonly namespace: string | undefined; readonly map: SharedMap }

  /** The maps are named `name`, or `name/namespace`. */
  constructor(app: App, name: string, options?: KeyvOptions) {
    if (!isApp(app)) {
      const message = `KeyvConclave got ${showType(app)}: expected the app that join() resolves with`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    checkOptions(options, optionKeys, 'KeyvConclave')
    const { read = 'linearizable', timeoutMs, ...ofMap } = options ?? {}
    checkCallOptions({ timeoutMs })
    const isLocal = wordOption(read, 'read', ['local', 'linearizable']) === 'local'
    this.#call = { timeoutMs }
    // A map reads fastest without `read`.
    this.#reading = isLocal ? this.#call : { read, timeoutMs }
    this.#app = app
    this.#name = name
    this.#options = ofMap
    this.#current = { namespace: undefined, map: app.map(name, ofMap) }
  }

  /** Returns what Keyv has stored, unless it has expired. */
  async get(key: string): Promise<unknown> {
    return this.#read('get', key).catch(this.#emit)
  }

  /** Tells a listener of the errors of reads. Keyv passes them on as its own `error` event, and emits those of writes itself. */
  on(event: string, listener: (error: unknown) => void): this {
    if (event === 'error') this.#listeners.add(listener)
    return this
  }

  /** Returns one value for each key. */
  async getMany(keys: readonly string[]): Promise<unknown[]> {
    return this.#readMany('get', keys).catch(this.#emit)
  }

  /** Returns true if the key is there, and has not expired. */
  async has(key: string): Promise<boolean> {
    return this.#read('has', key).then(Boolean, this.#emit)
  }

  /** Returns one answer for each key. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return this.#readMany('has', keys).then((answers) => answers.map(Boolean), this.#emit)
  }

  /**
   * Stores a value for `ttl` ms. Keyv takes any number: 0 means no `ttl`, and a negative one has passed already. If the value
   * is refused, the old one is deleted: Keyv does not throw, so its caller would go on reading that.
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const ttlMs = ttl ? Math.min(Math.ceil(ttl), maxTtlMs) : undefined
    if (ttlMs !== undefined && ttlMs <= 0) return this.delete(key).then(() => true)
    const map = this.#map
    const stored = this.#afterClear(() => map.set(key, value, { ...this.#call, ttlMs }))
    const writing = stored.catch(async (error: unknown) => {
      // A later write of the key replaces the old value by itself.
      if (refusals.includes(codeOf(error)) && this.#pending.get(key) === writing) {
        await map.delete(key, this.#call).catch((failure: unknown) => {
          if (codeOf(failure) !== codeOf(error)) this.#tell(failure)
        })
      }
      throw error
    })
    await this.#track(key, writing)
    return true
  }

  /** Stores several values. They share writes, but are no transaction. */
  async setMany(
    entries: readonly Readonly<{ key: string; value: unknown; ttl?: number }>[],
  ): Promise<boolean[]> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)))
  }

  /** Removes a key. Returns false if it was absent. */
  async delete(key: string): Promise<boolean> {
    const map = this.#map
    return this.#track(
      key,
      this.#afterClear(() => map.delete(key, this.#call)),
    )
  }

  /** Removes several keys. Returns false if one of them was absent. */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    return (await Promise.all(keys.map((key) => this.delete(key)))).every(Boolean)
  }

  /** Removes the keys of this namespace. */
  async clear(): Promise<void> {
    const map = this.#map
    const earlier = Promise.allSettled(this.#pending.values())
    await this.#track(
      allKeys,
      earlier.then(() => map.clear(this.#call)),
    )
  }

  /** Returns the keys of this namespace with their values. */
  async *iterator(): AsyncIterableIterator<[string, unknown]> {
    await Promise.allSettled(this.#pending.values())
    try {
      yield* this.#map.entries(this.#reading)
    } catch (error) {
      this.#emit(error)
    }
  }

  #read(method: 'get' | 'has', key: string, options = this.#reading): Promise<unknown> {
    return this.#afterWrites(key, () => this.#map[method](key, options))
  }

  /** Only the first read asks a quorum. The local reads after it see at least as much. */
  async #readMany(method: 'get' | 'has', [first, ...rest]: readonly string[]): Promise<unknown[]> {
    if (first === undefined) return []
    const one = await this.#read(method, first)
    return [one, ...(await Promise.all(rest.map((key) => this.#read(method, key, this.#call))))]
  }

  /** Reads after the pending writes of the key, as on one connection to Redis. It times out with them, not once more. */
  #afterWrites<T>(key: string, read: () => Promise<T>): Promise<T> {
    const writes = [this.#pending.get(key), this.#pending.get(allKeys)]
    if (writes.every((write) => write === undefined)) return read()
    const ended = writes.map(async (write) =>
      write?.catch((error: unknown) => {
        if (codeOf(error) === 'TIMEOUT') throw error
      }),
    )
    return Promise.all(ended).then(read)
  }

  /** A `clear` takes several writes, and must not remove what is written after its call. */
  #afterClear<T>(write: () => Promise<T>): Promise<T> {
    return this.#pending.get(allKeys)?.then(write, write) ?? write()
  }

  async #track<T>(key: string | symbol, write: Promise<T>): Promise<T> {
    this.#pending.set(key, write)
    try {
      return await write
    } finally {
      if (this.#pending.get(key) === write) this.#pending.delete(key)
    }
  }

  readonly #emit = (error: unknown): never => {
    this.#tell(error)
    throw error
  }

  #tell(error: unknown): void {
    for (const listener of this.#listeners) listener(error)
  }

  get #map(): SharedMap {
    const { namespace } = this
    if (namespace !== this.#current.namespace) {
      const name = namespace ? `${this.#name}/${namespace}` : this.#name
      this.#current = { namespace, map: this.#app.map(name, this.#options) }
    }
    return this.#current.map
  }
}

function codeOf(error: unknown): unknown {
  return (error as Partial<CoordinationError> | undefined)?.code
}
