/** A store for express-rate-limit. That package accepts any object with the right methods, so it is not imported. */
import { CoordinationError, show } from '@conclave/core/internal'
import { systemClock, type App } from '@conclave/recipes'
import { checkHostVersion } from 'conclave/internal-host'
import { Hits, unknownLimit, type Count, type Rate, type RateLimitStoreOptions } from './hits.ts'

/** The count of a key, for express-rate-limit. */
export interface ExpressHits {
  /** The requests in the window. */
  totalHits: number
  /** When the key regains capacity. */
  resetTime: Date
}

/** What express-rate-limit calls. */
export interface ExpressRateLimitStore {
  /** Distinguishes the stores that count the same request. */
  readonly prefix: string
  /** Takes the limit and the window. */
  init(options: { readonly limit?: unknown; readonly windowMs: number }): void
  /** Counts a request. */
  increment(key: string): Promise<ExpressHits>
  /** Refunds a request. Never rejects: a failure goes to `onError` of `join`. */
  decrement(key: string): Promise<void>
  /** Reads the count; `undefined` if it is 0. */
  get(key: string): Promise<ExpressHits | undefined>
  /** Forgets the requests of a key. */
  resetKey(key: string): Promise<void>
}

/** What the package passes to `init`. Version 6 calls the limit `max`. */
interface MiddlewareOptions {
  readonly limit?: unknown
  readonly max?: unknown
  readonly windowMs?: number
  readonly skipFailedRequests?: boolean
  readonly skipSuccessfulRequests?: boolean
}

/**
 * Returns a store for express-rate-limit and express-slow-down:
 * `rateLimit({ limit, windowMs, store: expressRateLimitStore(app, 'api') })`. Give each `rateLimit` its own `name`.
 */
export function expressRateLimitStore(
  app: App,
  name: string,
  options?: RateLimitStoreOptions,
): ExpressRateLimitStore {
  const hits = new Hits('expressRateLimitStore', app, name, options)
  checkHostVersion('express-rate-limit')
  let given: MiddlewareOptions = {}
  const rate = (): Rate => rateOf(given, name)
  return {
    prefix: `${name}:`,
    init(own) {
      given = own
      rate()
    },
    async increment(key) {
      const own = rate()
      const count = await hits.add(key, own)
      // The package refunds a hit only before its `resetTime`, which must then be when this hit leaves the window.
      const isRefundable =
        Boolean(given.skipFailedRequests) || Boolean(given.skipSuccessfulRequests)
      const slides = own.fixed === undefined && count.hits <= own.limit
      return expressHitsOf(isRefundable && slides ? { ...count, resetMs: own.perMs } : count)
    },
    async decrement(key) {
      // Versions 6 to 8.0 call this in a listener of the response and catch nothing, so a rejection would end the process.
      try {
        await hits.giveBack(key, rate())
      } catch (error) {
        app.reportError(error, `limiter ${name}`)
      }
    },
    async get(key) {
      const count = await hits.read(key, rate())
      return count.hits === 0 ? undefined : expressHitsOf(count)
    },
    resetKey: async (key) => hits.reset(key, rate()),
  }
}

function rateOf({ max, limit: given = max, windowMs }: MiddlewareOptions, name: string): Rate {
  const perMs = Number(windowMs)
  // The limit may be a string from an environment variable. The package's own store accepts that too.
  const limit = typeof given === 'string' ? Number(given) : given
  // express-slow-down gives 0, and compares the count with a threshold of its own.
  if (typeof limit === 'function' || limit === 0) return unknownLimit(perMs)
  if (typeof limit === 'number' && !Number.isNaN(limit)) return { limit, perMs }
  const message = `the limit of the rateLimit with the store ${name} is ${show(given)}: expected a number or a function`
  throw new CoordinationError('BAD_OPTION', message)
}

function expressHitsOf({ hits, resetMs }: Count): ExpressHits {
  return { totalHits: hits, resetTime: new Date(systemClock.now() + resetMs) }
}
