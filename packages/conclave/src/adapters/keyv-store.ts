/** A store for Keyv on the maps of an app. Keyv only looks at the shape of a store, so nothing of it is imported. */
import { CoordinationError, showType } from '@conclave/core/internal'
import type { App, MapOptions, SharedMap } from '@conclave/recipes'
import { isApp } from './job-metrics.ts'

const maxTtlMs = 2 ** 40 - 1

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
  readonly #options: MapOptions | undefined
  readonly #listeners = new Set<(error: unknown) => void>()
  #current: { readonly namespace: string | undefined; readonly map: SharedMap }

  /** The maps are named `name`, or `name/namespace`. `options` are those of `app.map`. */
  constructor(app: App, name: string, options?: MapOptions) {
    if (!isApp(app)) {
      const message = `KeyvConclave got ${showType(app)}: expected the app that join() resolves with`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    this.#app = app
    this.#name = name
    this.#options = options
    this.#current = { namespace: undefined, map: app.map(name, options) }
  }

  /** Returns what Keyv has stored, unless it has expired. */
  async get(key: string): Promise<unknown> {
    try {
      return await this.#map.get(key)
    } catch (error) {
      for (const listener of this.#listeners) listener(error)
      throw error
    }
  }

  /** Tells a listener of the errors of `get`, which Keyv 5 would drop. Keyv passes them on as its own `error` event. */
  on(event: string, listener: (error: unknown) => void): this {
    if (event === 'error') this.#listeners.add(listener)
    return this
  }

  /** Returns one value for each key. */
  async getMany(keys: readonly string[]): Promise<unknown[]> {
    return Promise.all(keys.map((key) => this.get(key)))
  }

  /** Returns true if the key is there, and has not expired. */
  async has(key: string): Promise<boolean> {
    return this.#map.has(key)
  }

  /** Returns one answer for each key. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)))
  }

  /** Stores a value for `ttl` ms. Keyv takes any number: 0 means no `ttl`, and a negative one has passed already. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const ttlMs = ttl ? Math.min(Math.ceil(ttl), maxTtlMs) : undefined
    if (ttlMs !== undefined && ttlMs <= 0) await this.#map.delete(key)
    else await this.#map.set(key, value, { ttlMs })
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
    return this.#map.delete(key)
  }

  /** Removes several keys. Returns false if one of them was absent. */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    return (await Promise.all(keys.map((key) => this.delete(key)))).every(Boolean)
  }

  /** Removes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#map.clear()
  }

  /** Returns the keys of this namespace with their values. */
  iterator(): AsyncIterableIterator<[string, unknown]> {
    return this.#map.entries()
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
