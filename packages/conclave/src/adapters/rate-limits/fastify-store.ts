/** A store for `@fastify/rate-limit`. That package accepts any object with the right methods, so it is not imported. */
import { CoordinationError } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'
import { Hits, type Count, type Rate, type RateLimitStoreOptions } from './hits.ts'

/** A call of `@fastify/rate-limit` for one key. `current` is its count, and `ttl` the time until it has more room, in ms. */
export type FastifyRateLimitCall = (
  key: string,
  callback: (error: Error | null, result?: { current: number; ttl: number }) => void,
  timeWindow: number,
  max: number,
) => void

/** What `@fastify/rate-limit` calls. */
export interface FastifyRateLimitStore {
  /** Counts a request. */
  readonly incr: FastifyRateLimitCall
  /** Reads the count. */
  readonly read: FastifyRateLimitCall
  /** Gives a request back. */
  readonly decr: FastifyRateLimitCall
  /** Returns the store of a route that has a limit of its own. */
  child(options: object): FastifyRateLimitStore
}

/** What the plugin passes to the constructor and to `child`. */
interface PluginOptions {
  readonly continueExceeding?: boolean
  readonly exponentialBackoff?: boolean
  readonly max?: unknown
  readonly timeWindow?: unknown
  readonly routeInfo?: { readonly method?: string | string[]; readonly url?: string }
}

/**
 * Returns the class of a store for `@fastify/rate-limit`: `server.register(rateLimit, { max, timeWindow, store:
 * fastifyRateLimitStore(app, 'api') })`. It refuses the options `continueExceeding` and `exponentialBackoff`.
 */
export function fastifyRateLimitStore(
  app: App,
  name: string,
  options?: RateLimitStoreOptions,
): new (options: object) => FastifyRateLimitStore {
  const hits = new Hits('fastifyRateLimitStore', app, name, options)
  return class Store implements FastifyRateLimitStore {
    readonly #prefix: string
    readonly incr = this.#call((key, rate) => hits.add(key, rate))
    readonly read = this.#call((key, rate) => hits.read(key, rate))
    readonly decr = this.#call(async (key, rate) => {
      await hits.giveBack(key, rate)
      return hits.read(key, rate)
    })

    constructor(own: PluginOptions) {
      for (const option of ['continueExceeding', 'exponentialBackoff'] as const) {
        if (own[option] !== true) continue
        const message = `the store ${name} cannot keep the option ${option}, because a refused request does not lengthen a window; remove it, or use ban`
        throw new CoordinationError('BAD_OPTION', message)
      }
      this.#prefix = prefixOf(own)
    }

    child(own: PluginOptions): FastifyRateLimitStore {
      return new Store(own)
    }

    #call(count: (key: string, rate: Rate) => Promise<Count>): FastifyRateLimitCall {
      return (key, callback, perMs, limit) => {
        count(this.#prefix + key, { limit, perMs }).then(
          (counted) => callback(null, { current: counted.hits, ttl: counted.resetMs }),
          callback,
        )
      }
    }
  }
}

/** Each route counts for itself. Limits of `rateLimit()` and `createRateLimit()` have no route, so equal ones count together. */
function prefixOf({ routeInfo, max, timeWindow }: PluginOptions): string {
  if (routeInfo === undefined) return ''
  const { method = '', url } = routeInfo
  return `${String(method)}${url ?? [max, timeWindow].filter(Number.isFinite).join('/')}@`
}
