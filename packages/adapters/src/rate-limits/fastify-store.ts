/** A store for `@fastify/rate-limit`. That package accepts any object with the right methods, so it is not imported. */
import type { App } from '@conclave/recipes'
import { checkHostVersion } from 'conclave/internal-host'
import { Hits, unknownLimit, type Count, type Rate, type RateLimitStoreOptions } from './hits.ts'

/**
 * A call of `@fastify/rate-limit` for one key. `current` is its count, and `ttl` the time until it regains capacity, in
 * ms.
 */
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
  /** Refunds a request. */
  readonly decr: FastifyRateLimitCall
  /** Returns the store of a route that has a limit of its own. */
  child(options: object): FastifyRateLimitStore
}

/** A store that also satisfies the types of `@fastify/rate-limit` 8 to 10. */
export interface AnyFastifyRateLimitStore extends FastifyRateLimitStore {
  /** Counts a request. The meaning of the `rate` arguments depends on the plugin's version. */
  readonly incr: (
    key: string,
    callback: Parameters<FastifyRateLimitCall>[1],
    ...rate: number[]
  ) => void
  /** Returns the store of a route that has a limit of its own. */
  child(options: object): AnyFastifyRateLimitStore
}

/** What the plugin passes to the constructor and to `child`. */
interface PluginOptions {
  readonly continueExceeding?: boolean
  readonly exponentialBackoff?: boolean
  readonly max?: unknown
  readonly ban?: unknown
  readonly onBanReach?: unknown
  readonly onExceeded?: unknown
  readonly onExceeding?: unknown
  readonly timeWindow?: unknown
  readonly routeInfo?: { readonly method?: string | string[]; readonly url?: string }
}

/**
 * Returns the class of a store for `@fastify/rate-limit`: `server.register(rateLimit, { max, timeWindow, store:
 * fastifyRateLimitStore(app, 'api') })`.
 */
export function fastifyRateLimitStore(
  app: App,
  name: string,
  options?: RateLimitStoreOptions,
): new (options: object) => AnyFastifyRateLimitStore {
  const hits = new Hits('fastifyRateLimitStore', app, name, options)
  checkHostVersion('@fastify/rate-limit')
  return class Store implements AnyFastifyRateLimitStore {
    readonly #prefix: string
    readonly #options: PluginOptions
    readonly incr = this.#call((key, rate) => hits.add(key, rate))
    readonly read = this.#call((key, rate) => hits.read(key, rate))
    readonly decr = this.#call(async (key, rate) => {
      await hits.giveBack(key, rate)
      return hits.read(key, rate)
    })

    constructor(own: PluginOptions) {
      this.#options = own
      this.#prefix = prefixOf(own)
    }

    child(own: PluginOptions): AnyFastifyRateLimitStore {
      return new Store(own)
    }

    #call(count: (key: string, rate: Rate) => Promise<Count>): AnyFastifyRateLimitStore['incr'] {
      return (key, callback, third, fourth) => {
        count(this.#prefix + key, rateOf(this.#options, third, fourth)).then(
          (counted) => callback(null, { current: counted.hits, ttl: counted.resetMs }),
          callback,
        )
      }
    }
  }
}

/** Derives the rate from the third and fourth arguments of a store call. */
function rateOf(options: PluginOptions, third?: number, fourth?: number): Rate {
  const [window, limit] = passesWindow(options, third, fourth)
    ? [third, fourth]
    : [options.timeWindow, third]
  const perMs = Number(window)
  if (limit === undefined) return unknownLimit(perMs)
  if (options.continueExceeding === true) return { limit, perMs, fixed: { growth: 1 } }
  return { limit, perMs, fixed: options.exponentialBackoff === true ? { growth: 2 } : undefined }
}

/**
 * Returns true if the arguments are `timeWindow, max`, as from version 10 on. Version 8 passes `max`, and version 9
 * `max, ban`. A bundled service has no package.json to read, so the version is inferred:
 * - No fourth argument: version 8.
 * - A fourth argument other than `ban`, or options that version 9 cannot have: version 10 or later.
 * - Otherwise `max` may merely equal `ban`, so the third argument and the defaults decide.
 */
function passesWindow(options: PluginOptions, third?: number, fourth?: number): boolean {
  if (fourth === undefined) return false
  const { ban, timeWindow, onBanReach, onExceeded, onExceeding } = options
  if (fourth !== ban || typeof timeWindow !== 'number' || 'exponentialBackoff' in options)
    return true
  // In version 9, an absent `ban` is -1, and an absent hook is null.
  return (
    third === timeWindow && fourth >= 0 && ![onBanReach, onExceeded, onExceeding].includes(null)
  )
}

/**
 * Returns a key prefix that gives each route its own count. Limits from `rateLimit()` and `createRateLimit()` have no
 * route, so equal limits share a count.
 */
function prefixOf({ routeInfo, max, timeWindow }: PluginOptions): string {
  if (routeInfo === undefined) return ''
  const { method = '', url } = routeInfo
  return `${String(method)}${url ?? [max, timeWindow].filter(Number.isFinite).join('/')}@`
}
