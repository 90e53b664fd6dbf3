/**
 * `DirectMap`: a cache whose values stay out of the log (ADR 0082). Its *index*, an ordinary map, has the id of each key's
 * latest value. The values are in the memory of the processes that have written or read them.
 *
 * Invariant: a read returns only the bytes of an id that it has read from the index. So nothing that happens to a process or
 * a message can cause more than a miss.
 */
import { CoordinationError, type Call, type ReadOptions } from '@conclave/core'
import { badOption, checkOptions } from '@conclave/runtime'
import { isInOutage, type StorageWitness } from '../../support/calls/storage-outage.ts'
import { packValue, unpackValue } from '../../support/encoding/message-pack.ts'
import { codeOf } from '../../support/error-codes.ts'
import { checkKey } from '../../table/layout.ts'
import { capacityOf, type Tables } from '../../table/table.ts'
import { Miss } from '../../table/reservation.ts'
import { getOrSet } from '../loading/get-or-set.ts'
import type { LoadCall, LoadTarget } from '../loading/load.ts'
import {
  checkRead,
  rejecting,
  SharedMap,
  writeTtlOf,
  type MapWriteOptions,
  type PrefixOptions,
} from '../shared-map.ts'
import type { DirectMaps } from './direct-maps.ts'
import { isFreed, sizeOf, type Held, type HeldValues } from './held-values.ts'
import type { Deleting } from './invalidations.ts'

/** 16 MiB, and the header that MessagePack puts before bytes or a string of that size. */
const maxValueBytes = 16 * 1024 * 1024 + 5
/** The index may have the default size of a map, or this much for each key. */
const indexBytesPerKey = 256

/** Options of a direct map. Use the same options in all processes. */
export interface DirectMapOptions {
  /** Keeps the values in the memory of the processes, and only their keys in the log. For caches. Default: false. */
  readonly direct: true
  /** Time until a key expires if its write has no `ttlMs`, in ms, or `Infinity`. Default: it never does. */
  readonly ttlMs?: number | undefined
  /** Maximum number of keys, from 1 to 1,000,000. A new key beyond it evicts another. Default: 100,000. */
  readonly maxKeys?: number | undefined
  /**
   * Memory for the values in each process, in bytes, up to 1 GiB. Beyond it, the process drops those that were used least
   * recently. Default: 67,108,864.
   */
  readonly maxBytes?: number | undefined
  /** A direct map always evicts, so `false` is refused. Default: true. */
  readonly evict?: true | undefined
}

/**
 * A cache that all members share. Get it from `app.map(name, { direct: true })`. A read returns the latest value or a miss,
 * never an older value. Any key can become a miss at any time, so it has no `add`, `take`, `update` or `increment`.
 */
export class DirectMap<T = unknown> {
  readonly #maps: DirectMaps
  readonly #name: string
  readonly #maxBytes: number
  readonly #index: SharedMap<string>
  readonly #witness: StorageWitness
  readonly #deleting: Deleting = {
    delete: (key, call) => this.#delete(key, call),
    clear: (call) => this.#clear(call),
  }
  #target: LoadTarget | undefined

  /** @internal Call `app.map`. */
  constructor(
    maps: DirectMaps,
    tables: Tables,
    name: string,
    path: string,
    options: DirectMapOptions,
  ) {
    checkOptions(options, ['direct', 'ttlMs', 'maxKeys', 'maxBytes', 'evict'], `map ${name}`)
    const { ttlMs, evict = true } = options as { ttlMs?: number; evict?: unknown }
    if (evict !== true) throw badOption('evict', evict, 'a direct map always evicts; leave it out')
    const { maxKeys, maxBytes } = capacityOf(options)
    const indexBytes = Math.max(capacityOf({}).maxBytes, indexBytesPerKey * maxKeys)
    this.#index = new SharedMap(tables, name, path, { ttlMs, maxKeys, maxBytes: indexBytes, evict })
    this.#maps = maps
    this.#witness = tables.context.sessions
    this.#name = name
    this.#maxBytes = maxBytes
    maps.use(name, maxBytes)
  }

  /**
   * Returns the latest value, or `undefined` if the key is absent or has expired, or if no process sends the value in time.
   * Without a quorum it rejects, as in any map. In an outage of the shared storage, that is a miss too.
   */
  get(key: string, options?: ReadOptions): Promise<T | undefined> {
    return this.#read(key, options, decode) as Promise<T | undefined>
  }

  /** Returns true if `get` would return a value. It fetches the value to know that. */
  has(key: string, options?: ReadOptions): Promise<boolean> {
    return this.#read(key, options, Boolean).then(Boolean)
  }

  /** Returns the time until the key expires, in ms: `Infinity` if it never does, `undefined` if `get` finds no value. */
  async ttl(key: string, options?: ReadOptions): Promise<number | undefined> {
    // Both reads of the index begin together.
    const [isHit, ttlMs] = await Promise.all([
      this.#readNow(key, options, Boolean),
      this.#awaitsDeletion(key)
        ? undefined
        : this.#index.ttl(key, options).catch((error: unknown) => this.#throwUnlessMiss(error)),
    ])
    return isHit === true ? ttlMs : undefined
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
      getOrSet(this.#loadTarget, key, load, writeTtlOf(options), options),
    ) as Promise<T | Loaded>
  }

  /**
   * Stores a value of up to 16 MiB, and replaces the earlier one and its expiry. If it rejects, it deletes the key, because
   * the earlier value is outdated. After a timeout or an abort, that deletion can end later than the call.
   */
  async set(key: string, value: T, options?: MapWriteOptions): Promise<void> {
    checkKey(key, `map ${this.#name}`)
    this.#maps.reads.beginReadsOf(key)
    const values = this.#values
    const deadlineMs = this.#maps.deadlineOf(options)
    let held: Held
    let release: () => void
    try {
      held = { bytes: this.#encode(key, value), id: this.#maps.newId() }
      release = this.#maps.reserve(`set of map ${this.#name}`, held.bytes.length)
    } catch (error) {
      return this.#fail(key, error, options, false)
    }
    values.beginWrite(key, held)
    try {
      await this.#index.set(key, held.id, options)
    } catch (error) {
      release()
      const isOvertaken = values.isOvertaken(key, held)
      values.endWrite(key, held, false)
      return this.#fail(key, error, options, isOvertaken)
    }
    release()
    values.endWrite(key, held, true)
    await this.#maps.reachable(options?.signal, deadlineMs)
  }

  /**
   * Removes a key. Returns false if it was absent or had expired, and true even if no process had its value. If it
   * rejects, the deletion follows once writes work again.
   */
  async delete(key: string, call?: Call): Promise<boolean> {
    checkKey(key, `map ${this.#name}`)
    try {
      return await this.#delete(key, call)
    } catch (error) {
      return this.#fail(key, error, call, false)
    }
  }

  async #delete(key: string, call: Call | undefined): Promise<boolean> {
    this.#maps.reads.beginReadsOf(key)
    const values = this.#values
    const before = values.peek(key)
    const wasPresent = await this.#index.delete(key, call)
    values.swap(key, before, undefined)
    return wasPresent
  }

  /** Returns the keys with their values, in no fixed order, and without misses. `timeoutMs` limits each step. */
  async *entries(options?: ReadOptions & PrefixOptions): AsyncIterableIterator<[string, T]> {
    // The listing reads ahead, so its ids may have been replaced.
    for await (const [key] of this.#index.entries(options)) {
      const value = await this.get(key, { ...limitsOf(options), read: options?.read })
      if (value !== undefined) yield [key, value]
    }
  }

  /** Returns the keys that have not expired, in no fixed order. It includes those whose values no process has. */
  keys(options?: PrefixOptions): Promise<string[]> {
    return this.#index.keys(options)
  }

  /**
   * Removes the keys that were written before the call: all, or those with `prefix`. It takes several writes, and can
   * also remove keys that are written meanwhile. If it fails, the whole map is cleared once writes work again.
   */
  async clear(call?: PrefixOptions): Promise<void> {
    try {
      await this.#clear(call)
    } catch (error) {
      // A mistaken prefix must not empty the map.
      if (codeOf(error) !== 'BAD_OPTION') this.#maps.invalidations.clear(this.#name, this.#deleting)
      throw error
    }
  }

  async #clear(call: PrefixOptions | undefined): Promise<void> {
    this.#maps.reads.beginAll()
    const values = this.#values
    const before = values.list(typeof call?.prefix === 'string' ? call.prefix : '')
    await this.#index.clear(call)
    for (const [key, held] of before) values.swap(key, held, undefined)
  }

  /** @internal For callers without types. */
  add(): Promise<never> {
    return this.#refuse('add')
  }

  /** @internal */
  take(): Promise<never> {
    return this.#refuse('take')
  }

  /** @internal */
  update(): Promise<never> {
    return this.#refuse('update')
  }

  /** @internal */
  increment(): Promise<never> {
    return this.#refuse('increment')
  }

  get #values(): HeldValues {
    return this.#maps.use(this.#name, this.#maxBytes)
  }

  /** Calls `use` with the latest value, before anything can free it. Returns `undefined` for a miss. */
  #read<Result>(
    key: string,
    options: ReadOptions | undefined,
    use: (held: Held) => Result,
  ): Promise<Result | undefined> {
    const { reads } = this.#maps
    // A read with limits of its own needs their timers from now on.
    if (!reads.isBusy || options !== undefined) return this.#readNow(key, options, use)
    return new Promise((resolve) =>
      reads.hold(key, () => resolve(this.#readNow(key, undefined, use))),
    )
  }

  async #readNow<Result>(
    key: string,
    options: ReadOptions | undefined,
    use: (held: Held) => Result,
  ): Promise<Result | undefined> {
    const before = this.#values.peek(key)
    const deadlineMs = this.#maps.deadlineOf(options)
    if (this.#awaitsDeletion(key)) {
      checkRead(key, options, `map ${this.#name}`)
      return undefined
    }
    const { reads } = this.#maps
    reads.onBegun()
    try {
      let id: string | undefined
      try {
        // No promise in between: a later write of the same batch must not drop the value first.
        id = await this.#index.get(key, options)
      } catch (error) {
        this.#throwUnlessMiss(error)
        return undefined
      }
      const result = this.#use(key, id, before, use, options?.signal, deadlineMs)
      return result instanceof Promise ? await result : result
    } finally {
      reads.onEnded()
    }
  }

  /** The rest of a read, which has found this id. `before` is what this process had for the key when the read began. */
  #use<Result>(
    key: string,
    id: string | undefined,
    before: Held | undefined,
    use: (held: Held) => Result,
    signal: AbortSignal | undefined,
    deadlineMs: number,
  ): Result | undefined | Promise<Result | undefined> {
    const values = this.#values
    // A later write of this app may have replaced `before` already.
    const own = id && (values.find(key, id) ?? (before?.id === id ? before : undefined))
    if (own && !isFreed(own)) return use(own)
    values.swap(key, before, undefined)
    if (id === undefined) return undefined
    return this.#maps.fetch([this.#name, key, id], signal, deadlineMs).then((bytes) => {
      // Concurrent reads share the bytes, so another one may have stored and lost them.
      const fetched = bytes && { id, bytes }
      values.swap(key, undefined, fetched)
      return fetched && !isFreed(fetched) ? use(fetched) : undefined
    })
  }

  get #loadTarget(): LoadTarget {
    const index = this.#index.loadTarget
    return (this.#target ??= {
      ...index,
      known: (key) => {
        const id = this.#awaitsDeletion(key) ? undefined : (index.known(key) as string | undefined)
        const held = id === undefined ? undefined : this.#values.find(key, id)
        return held && decode(held)
      },
      read: (key, limits) => this.#valueOrMiss(key, limits),
      encode: (key, value) => this.#encode(key, value as T),
      fill: (call, token, bytes) => this.#fill(call, token, bytes),
    })
  }

  async #valueOrMiss(key: string, limits: Call): Promise<unknown> {
    if (this.#awaitsDeletion(key)) return undefined
    const before = this.#values.peek(key)
    const deadlineMs = this.#maps.deadlineOf(limits)
    const found = (await this.#index.loadTarget.read(key, limits)) as string | Miss
    const id = found instanceof Miss ? undefined : found
    const value: unknown = await this.#use(key, id, before, decode, undefined, deadlineMs)
    if (value !== undefined) return value
    return id === undefined ? found : new Miss(undefined, id)
  }

  async #fill(call: LoadCall, token: string, bytes: Uint8Array): Promise<boolean> {
    const [values, index] = [this.#values, this.#index.loadTarget]
    // A copy, because a dropped value is freed while callers may still decode theirs.
    const held = { bytes: bytes.slice(), id: this.#maps.newId() }
    const release = this.#maps.reserve(call.what, bytes.length)
    let isStored = false
    values.beginFill(held)
    try {
      // A waiter that finds the id before it can fetch the value would load again.
      await this.#maps.reachable(undefined, Infinity)
      this.#maps.reads.beginReadsOf(call.key)
      return (isStored = await index.fill(call, token, index.encode(call.key, held.id)))
    } finally {
      release()
      values.endWrite(call.key, held, isStored)
    }
  }

  #awaitsDeletion(key: string): boolean {
    const { invalidations } = this.#maps
    const isBlocked = isInOutage(this.#witness) && invalidations.isDeleting(this.#name, key)
    return isBlocked || invalidations.isClearing(this.#name)
  }

  /** A read of the index that the shared storage keeps from an answer is a miss. */
  #throwUnlessMiss(error: unknown): undefined {
    if (codeOf(error) !== 'TIMEOUT' || this.#witness.storageTrouble === undefined) throw error
  }

  #encode(key: string, value: T): Uint8Array {
    const what = `the value for map ${this.#name}`
    if (value === undefined)
      throw new CoordinationError('BAD_ARGUMENT', `${what} is undefined: delete the key instead`)
    const remedy = 'keep large data elsewhere'
    const bytes = packValue(value, {
      what,
      maxBytes: maxValueBytes,
      remedy,
    })
    const size = sizeOf(key, bytes)
    if (size <= this.#maxBytes) return bytes
    const message = `an entry of map ${this.#name} needs ${size} bytes, and the whole map may have ${this.#maxBytes} (maxBytes): raise the limit`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }

  /** Deletes the key of a failed write, unless a later one replaces or deletes it, and rejects with the error. */
  async #fail(
    key: string,
    error: unknown,
    options: Call | undefined,
    isOvertaken: boolean,
  ): Promise<never> {
    if (!isOvertaken) this.#maps.invalidations.add(this.#name, this.#deleting, key)
    // A read waits for the earlier writes of its key, within the caller's limits.
    if (codeOf(error) !== 'TIMEOUT')
      await this.#index.has(key, limitsOf(options)).catch(() => undefined)
    throw error
  }

  #refuse(method: string): Promise<never> {
    const message = `map ${this.#name} is direct, and has no ${method}(), because any of its values can vanish: use get and set, or a map without direct`
    return Promise.reject(new CoordinationError('UNIMPLEMENTED', message))
  }
}

function decode({ bytes }: Held): unknown {
  return unpackValue(bytes)
}

function limitsOf(call: Call | undefined): Call {
  return { signal: call?.signal, timeoutMs: call?.timeoutMs }
}
