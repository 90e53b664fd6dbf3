/** A store for express-rate-limit. That package accepts any object with the right methods, so it is not imported. */
import { CoordinationError, show } from '@conclave/core/internal'
import { systemClock, type App } from '@conclave/recipes'
import { Hits, type Count, type Rate, type RateLimitStoreOptions } from './hits.ts'

/** The count of a key, for express-rate-limit. */
export interface ExpressHits {
  /** The requests in the window. */
  totalHits: number
  /** When the key has more room. */
  resetTime: Date
}

/** What express-rate-limit calls. */
export interface ExpressRateLimitStore {
  /** Tells the stores of one request apart. */
  readonly prefix: string
  /** Takes the limit and the window. */
  init(options: { readonly limit: unknown; readonly windowMs: number }): void
  /** Counts a request. */
  increment(key: string): Promise<ExpressHits>
  /** Gives a request back. */
  decrement(key: string): Promise<void>
  /** Reads the count; `undefined` if it is 0. */
  get(key: string): Promise<ExpressHits | undefined>
  /** Forgets the requests of a key. */
  resetKey(key: string): Promise<void>
}

/**
 * Returns a store for express-rate-limit 8: `rateLimit({ limit, windowMs, store: expressRateLimitStore(app, 'api') })`. Give
 * each `rateLimit` its own `name`. Its `limit` must be a number.
 */
export function expressRateLimitStore(
  app: App,
  name: string,
  options?: RateLimitStoreOptions,
): ExpressRateLimitStore {
  const hits = new Hits('expressRateLimitStore', app, name, options)
  let given: Parameters<ExpressRateLimitStore['init']>[0] | undefined
  const rate = (): Rate => {
    // As from an environment variable. The package's own store accepts that too.
    const limit = typeof given?.limit === 'string' ? Number(given.limit) : given?.limit
    if (typeof limit === 'number' && !Number.isNaN(limit)) {
      return { limit, perMs: Number(given?.windowMs) }
    }
    const message = `the limit of the rateLimit with the store ${name} is ${show(given?.limit)}: expected a number, because a store is not told the limit of a request; mount one rateLimit for each limit`
    throw new CoordinationError('BAD_OPTION', message)
  }
  return {
    prefix: `${name}:`,
    init(own) {
      given = own
      rate()
    },
    increment: async (key) => expressHitsOf(await hits.add(key, rate())),
    decrement: async (key) => hits.giveBack(key, rate()),
    async get(key) {
      const count = await hits.read(key, rate())
      return count.hits === 0 ? undefined : expressHitsOf(count)
    },
    resetKey: async (key) => hits.reset(key, rate()),
  }
}

function expressHitsOf({ hits, resetMs }: Count): ExpressHits {
  return { totalHits: hits, resetTime: new Date(systemClock.now() + resetMs) }
}
