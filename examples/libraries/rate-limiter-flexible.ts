// A store for rate-limiter-flexible. Clients choose the keys, so let its map evict:
// new RateLimiterConclave({ storeClient: app.map('limits', { evict: true }), points: 5, duration: 60 }).
import { createHash } from 'node:crypto'
import { createRequire } from 'node:module'
import type { SharedMap } from 'conclave'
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

/** A cost from a configuration can be text, which the package's Redis store accepts. */
type Points = number | string

/** The key of a map has at most 4,096 characters, and a token can be longer. */
function shortKey(key: string): string {
  return key.length > 4_096 ? createHash('sha256').update(key).digest('base64url') : key
}

export class RateLimiterConclave extends Store {
  readonly #counts: SharedMap<number>

  constructor(options: IRateLimiterStoreOptions & { storeClient: SharedMap<number> }) {
    super(options)
    this.#counts = options.storeClient as SharedMap<number>
  }

  async _upsert(given: string, cost: Points, durationMs: number, isReset = false): Promise<Count> {
    const [key, points, ttlMs] = [
      shortKey(given),
      Number(cost),
      durationMs > 0 ? durationMs : Infinity,
    ]
    if (!isReset)
      return [await this.#counts.increment(key, points, { ttlMs }), await this.#counts.ttl(key)]
    await this.#counts.set(key, points, { ttlMs })
    return [points, ttlMs]
  }

  async _get(given: string): Promise<Count | null> {
    const key = shortKey(given)
    const consumed = await this.#counts.get(key)
    return consumed === undefined ? null : [consumed, await this.#counts.ttl(key)]
  }

  _delete(key: string): Promise<boolean> {
    return this.#counts.delete(shortKey(key))
  }

  _getRateLimiterRes(_key: string, points: Points, [consumed, leftMs = 0]: Count): RateLimiterRes {
    const remaining = Math.max(this.points - consumed, 0)
    return new RateLimiterRes(
      remaining,
      leftMs === Infinity ? -1 : leftMs,
      consumed,
      consumed === Number(points),
    )
  }
}
