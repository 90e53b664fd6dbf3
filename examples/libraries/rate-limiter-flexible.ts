// A store for rate-limiter-flexible: new RateLimiterConclave({ storeClient: app.map('limits'), points: 5, duration: 60 }).
import { createRequire } from 'node:module'
import type { SharedMap } from 'conclave/recipes'
import {
  RateLimiterRes,
  type IRateLimiterStoreOptions,
  type RateLimiterStoreAbstract,
} from 'rate-limiter-flexible'

// The package's index does not export this class.
const Store = createRequire(import.meta.url)(
  'rate-limiter-flexible/lib/RateLimiterStoreAbstract',
) as typeof RateLimiterStoreAbstract

type Count = readonly [consumed: number, leftMs: number | undefined]

export class RateLimiterConclave extends Store {
  readonly #counts: SharedMap<number>

  constructor(options: IRateLimiterStoreOptions & { storeClient: SharedMap<number> }) {
    super(options)
    this.#counts = options.storeClient as SharedMap<number>
  }

  async _upsert(key: string, points: number, durationMs: number, isReset = false): Promise<Count> {
    const ttlMs = durationMs > 0 ? Math.ceil(durationMs) : Infinity
    if (!isReset)
      return [await this.#counts.increment(key, points, { ttlMs }), await this.#counts.ttl(key)]
    await this.#counts.set(key, points, { ttlMs })
    return [points, ttlMs]
  }

  async _get(key: string): Promise<Count | null> {
    const consumed = await this.#counts.get(key)
    return consumed === undefined ? null : [consumed, await this.#counts.ttl(key)]
  }

  _delete(key: string): Promise<boolean> {
    return this.#counts.delete(key)
  }

  _getRateLimiterRes(_key: string, points: number, [consumed, leftMs = 0]: Count): RateLimiterRes {
    const remaining = Math.max(this.points - consumed, 0)
    return new RateLimiterRes(
      remaining,
      leftMs === Infinity ? -1 : leftMs,
      consumed,
      consumed === points,
    )
  }
}
