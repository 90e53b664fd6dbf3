/**
 * Presents a limiter as frameworks expect a store: as a count of hits that keeps rising beyond the limit.
 *
 * A refusal takes nothing from a limiter, so this process counts refusals beside it. A framework also gives refused hits back,
 * and those must not make room.
 */
import { createHash } from 'node:crypto'
import { CoordinationError, showType } from '@conclave/core/internal'
import { systemClock, type App, type Limiter } from '@conclave/recipes'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { isApp } from '../job-metrics.ts'
import { FirstRequests } from './first-requests.ts'

const maxRefusedKeys = 10_000
/** express-rate-limit gives a hit back only before its reset time. A refusal is kept a little longer than that. */
const spareMs = 100
const maxRates = 1_000
/** A longer key is hashed, so that a client cannot make the store fail, or keep much memory. */
const maxKeyLength = 256

/** Options of the stores for rate limiters. The limit and the window are those of the framework. */
export interface RateLimitStoreOptions {
  /** With `true`, each request waits for a quorum, and the limit is never exceeded. See `LimiterOptions`. Default: false. */
  readonly exact?: boolean | undefined
  /** Maximum number of keys, from 1 to 1,000,000. Default: 100,000. */
  readonly maxKeys?: number | undefined
  /** Limits the wait of an exact store for the ensemble, in ms. Default: 4,000, and 50 during a known outage. */
  readonly timeoutMs?: number | undefined
}

/** The limit and the window, as a framework gives them. A limit below 1 refuses everything. */
export interface Rate {
  readonly limit: number
  readonly perMs: number
}

export interface Count {
  /** The requests in the window. After a refusal, this exceeds the limit. */
  readonly hits: number
  /** The time until the key has more room. */
  readonly resetMs: number
}

export class Hits {
  readonly #app: App
  readonly #name: string
  readonly #options: Omit<RateLimitStoreOptions, 'timeoutMs'>
  readonly #call: { readonly timeoutMs: number } | undefined
  readonly #limiters = new Map<string, Limiter>()
  /** The refusals of each key, until it has room again. The oldest first. */
  readonly #refused = new Map<string, { count: number; untilMs: number }>()
  readonly #firstRequests: FirstRequests

  /** `what` is the function that the application has called. */
  constructor(what: string, app: App, name: string, options: RateLimitStoreOptions = {}) {
    if (!isApp(app)) {
      const message = `${what} got ${showType(app)}: expected the app that join() resolves with`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    checkOptions(options, ['exact', 'maxKeys', 'timeoutMs'], what)
    const { exact = false, maxKeys, timeoutMs } = options
    this.#app = app
    this.#name = name
    this.#options = { exact, maxKeys }
    this.#call = timeoutMs === undefined ? undefined : { timeoutMs }
    checkCallOptions(this.#call)
    // This also checks the options.
    this.#firstRequests = new FirstRequests(app, this.#limiterOf({ limit: 1, perMs: 1 }))
  }

  async add(given: string, rate: Rate): Promise<Count> {
    if (rate.limit < 1) return { hits: 1, resetMs: rate.perMs }
    const key = shortKey(given)
    const limit = limitOf(rate)
    while (this.#firstRequests.held !== undefined) await this.#firstRequests.held
    const taken = await this.#limiterOf(rate).takeWithReset(key, this.#call)
    if (taken.isAllowed) return { hits: limit - taken.remaining, resetMs: taken.resetMs }
    const count = this.#refusedCount(key) + 1
    const lastMs = this.#refused.get(key)?.untilMs ?? 0
    const untilMs = Math.max(lastMs, systemClock.now() + taken.retryAfterMs + spareMs)
    this.#refused.delete(key)
    if (this.#refused.size >= maxRefusedKeys) this.#forgetOldest()
    this.#refused.set(key, { count, untilMs })
    return { hits: limit + count, resetMs: taken.retryAfterMs }
  }

  async read(given: string, rate: Rate): Promise<Count> {
    if (rate.limit < 1) return { hits: 0, resetMs: 0 }
    const key = shortKey(given)
    const limit = limitOf(rate)
    while (this.#firstRequests.held !== undefined) await this.#firstRequests.held
    const usage = await this.#limiterOf(rate).peek(key, this.#call)
    if (usage.isAllowed) return { hits: limit - usage.remaining, resetMs: usage.resetMs }
    return { hits: limit + this.#refusedCount(key), resetMs: usage.retryAfterMs }
  }

  async giveBack(given: string, rate: Rate): Promise<void> {
    const key = shortKey(given)
    const refused = this.#refusedCount(key) > 0 ? this.#refused.get(key) : undefined
    if (refused !== undefined) refused.count -= 1
    else if (rate.limit >= 1) await this.#limiterOf(rate).giveBack(key, this.#call)
  }

  async reset(given: string, rate: Rate): Promise<void> {
    const key = shortKey(given)
    this.#refused.delete(key)
    await this.#limiterOf(rate).reset(key, this.#call)
  }

  #refusedCount(key: string): number {
    const refused = this.#refused.get(key)
    return refused !== undefined && refused.untilMs > systemClock.now() ? refused.count : 0
  }

  #forgetOldest(): void {
    for (const key of this.#refused.keys()) {
      if (this.#refused.size <= maxRefusedKeys / 2) return
      this.#refused.delete(key)
    }
  }

  #limiterOf(rate: Rate): Limiter {
    const id = `${rate.limit}/${rate.perMs}`
    const known = this.#limiters.get(id)
    if (known !== undefined) return known
    const limiter = this.#app.limiter(this.#name, {
      ...this.#options,
      limit: limitOf(rate),
      perMs: Math.max(1, Math.ceil(rate.perMs)),
    })
    if (this.#limiters.size >= maxRates) this.#limiters.clear()
    this.#limiters.set(id, limiter)
    return limiter
  }
}

/** A framework passes on whatever the application's function has returned, such as the number of a user. */
function shortKey(given: unknown): string {
  const key = String(given)
  return key.length > maxKeyLength ? createHash('sha256').update(key).digest('base64url') : key
}

function limitOf({ limit }: Rate): number {
  return Math.min(Math.max(1, Math.floor(limit)), Number.MAX_SAFE_INTEGER)
}
