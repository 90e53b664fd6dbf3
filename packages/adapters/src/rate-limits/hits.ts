/**
 * Adapts a limiter to what web frameworks expect of a rate-limit store: a hit count that keeps rising beyond the limit.
 *
 * The limiter counts only allowed requests, in a sliding window, so this process counts the refused ones separately.
 * Example: with a limit of 10, the 12th request reports 10 + 2 hits. A refund takes from those 2 first, because
 * refunding a refused request must not free capacity.
 *
 * If the limit is unknown, or refusals must count, the window is fixed instead, as in the Redis stores.
 */
import { createHash } from 'node:crypto'
import { localMsOf, systemClock, type App, type Limiter } from '@conclave/recipes'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { requireApp } from 'conclave/internal-host'
import { StoreLimiters } from './store-limiters.ts'

const maxRefusedKeys = 10_000
/**
 * express-rate-limit refunds a hit only before its reset time. A refusal is remembered this long past that time, so
 * that a last-moment refund still finds it.
 */
const spareMs = 100
/** A longer key is hashed, so that a client cannot make the store fail, or keep much memory. */
const maxKeyLength = 256

/** Options of the stores for rate limiters. The limit and the window are those of the framework. */
export interface RateLimitStoreOptions {
  /**
   * With `true`, each allowed request waits for a commit, and the limit also holds between replicas that have lost
   * contact. Keys beyond `maxKeys` are counted as without it. An app that has joined through `zk://` or a function
   * needs `true`, and rejects such keys. Default: false.
   */
  readonly exact?: boolean | undefined
  /**
   * Stores the SHA-256 digest of each key instead of the key.
   * Default: false.
   */
  readonly hashKeys?: boolean | undefined
  /** Maximum number of keys, from 1 to 1,000,000. Default: 100,000. */
  readonly maxKeys?: number | undefined
  /** Limits the wait of an exact store for the ensemble, in ms. Default: 4,000, and 50 during a known outage. */
  readonly timeoutMs?: number | undefined
}

/** The limit and the window, as a framework gives them. A limit below 1 refuses everything. */
export interface Rate {
  readonly limit: number
  readonly perMs: number
  /**
   * If set, every hit counts in a fixed window. With `growth`, each excess hit restarts the window and multiplies its
   * length.
   */
  readonly fixed?: { readonly growth?: number; readonly isRanked?: boolean } | undefined
}

/**
 * Returns the rate for a framework that does not pass its limit. A limit of 1 makes the limiter publish every hit at
 * once.
 */
export function unknownLimit(perMs: number): Rate {
  return { limit: 1, perMs, fixed: { isRanked: true } }
}

export interface Count {
  /** The requests in the window. After a refusal, this exceeds the limit. */
  readonly hits: number
  /** The time until the key regains capacity. */
  readonly resetMs: number
}

export class Hits {
  readonly #call: { readonly timeoutMs: number } | undefined
  readonly #limiters: StoreLimiters
  /** The refusal count of each key, kept until the key regains capacity. Oldest first. */
  readonly #refused = new Map<string, { count: number; untilMs: number }>()

  /** `what` names the public function, for error messages. */
  constructor(what: string, app: App, name: string, options: RateLimitStoreOptions = {}) {
    requireApp(app, what)
    checkOptions(options, ['exact', 'hashKeys', 'maxKeys', 'timeoutMs'], what)
    const { exact = false, hashKeys, maxKeys, timeoutMs } = options
    this.#call = timeoutMs === undefined ? undefined : { timeoutMs }
    checkCallOptions(this.#call)
    this.#limiters = new StoreLimiters(app, name, { exact, hashKeys, maxKeys })
  }

  async add(given: string, rate: Rate): Promise<Count> {
    const key = shortKey(given)
    if (rate.limit < 1) return { hits: this.#addRefusal(key, rate.perMs), resetMs: rate.perMs }
    const limit = limitOf(rate)
    if (rate.fixed) return this.#countInFixedWindow(key, rate, 1)
    const taken = await this.#use(key, rate, (limiter) => limiter.admit(key, this.#call))
    if (taken.isAllowed) return { hits: limit - taken.remaining, resetMs: taken.resetMs }
    const { retryAfterMs: resetMs } = taken
    return { hits: limit + this.#addRefusal(key, resetMs), resetMs }
  }

  async read(given: string, rate: Rate): Promise<Count> {
    if (rate.limit < 1) return { hits: 0, resetMs: 0 }
    const key = shortKey(given)
    const limit = limitOf(rate)
    if (rate.fixed) return this.#countInFixedWindow(key, rate, 0)
    const usage = await this.#use(key, rate, (limiter) => limiter.peek(key, this.#call))
    if (usage.isAllowed) return { hits: limit - usage.remaining, resetMs: usage.resetMs }
    return { hits: limit + this.#refusedCount(key), resetMs: usage.retryAfterMs }
  }

  async giveBack(given: string, rate: Rate): Promise<void> {
    const key = shortKey(given)
    const refused = this.#refusedCount(key) > 0 ? this.#refused.get(key) : undefined
    if (refused !== undefined) refused.count -= 1
    else if (rate.limit >= 1) {
      await (rate.fixed
        ? this.#countInFixedWindow(key, rate, -1)
        : this.#use(key, rate, (limiter) => limiter.giveBack(key, this.#call)))
    }
  }

  async reset(given: string, rate: Rate): Promise<void> {
    const key = shortKey(given)
    this.#refused.delete(key)
    await this.#use(key, rate, (limiter) => limiter.reset(key, this.#call))
  }

  #countInFixedWindow(key: string, rate: Rate, step: 1 | 0 | -1): Promise<Count> {
    const hit = { step, ...rate.fixed }
    return this.#use(key, rate, (limiter) => limiter.count(key, hit, this.#call))
  }

  #use<T>(key: string, rate: Rate, call: (limiter: Limiter) => Promise<T>): Promise<T> {
    return this.#limiters.use(key, limitOf(rate), Math.max(1, rate.perMs), call)
  }

  /** Counts a refusal, and returns the number of refusals since the key last had capacity. */
  #addRefusal(key: string, retryAfterMs: number): number {
    const count = this.#refusedCount(key) + 1
    const lastMs = this.#refused.get(key)?.untilMs ?? 0
    const untilMs = Math.max(lastMs, localMsOf(systemClock) + retryAfterMs + spareMs)
    this.#refused.delete(key)
    if (this.#refused.size >= maxRefusedKeys) this.#forgetOldest()
    this.#refused.set(key, { count, untilMs })
    return count
  }

  #refusedCount(key: string): number {
    const refused = this.#refused.get(key)
    return refused !== undefined && refused.untilMs > localMsOf(systemClock) ? refused.count : 0
  }

  #forgetOldest(): void {
    for (const key of this.#refused.keys()) {
      if (this.#refused.size <= maxRefusedKeys / 2) return
      this.#refused.delete(key)
    }
  }
}

/**
 * Converts a key to a string of bounded length. Applications can return any value as a key, such as a numeric user id.
 */
function shortKey(given: unknown): string {
  const key = String(given)
  return key.length > maxKeyLength ? createHash('sha256').update(key).digest('base64url') : key
}

function limitOf({ limit }: Rate): number {
  return Math.min(Math.max(1, Math.floor(limit)), Number.MAX_SAFE_INTEGER)
}
