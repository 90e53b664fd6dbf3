/** A storage for `@nestjs/throttler`. That package accepts any object with the right methods, so it is not imported. */
import { CoordinationError } from '@conclave/core'
import type { App } from '@conclave/recipes'
import { checkHostVersion, installedMajor } from 'conclave/internal-host'
import { Hits, unknownLimit, type Count, type RateLimitStoreOptions } from './hits.ts'

/** The count of a key, for `@nestjs/throttler`. */
export interface ThrottlerHits {
  /** The requests in the window. */
  totalHits: number
  /** The time until the key regains capacity, in seconds. */
  timeToExpire: number
  /** True if the request is refused. */
  isBlocked: boolean
  /** The time until a request can pass again, in seconds. */
  timeToBlockExpire: number
}

/** What `@nestjs/throttler` calls. */
export interface NestThrottlerStorage {
  /** Counts a request. A key that exceeds `limit` within `ttl` ms is refused for `blockDuration` ms. */
  increment(
    key: string,
    ttl: number,
    limit: number,
    blockDuration: number,
    throttlerName: string,
  ): Promise<ThrottlerHits>
}

/** A storage that also accepts the calls of versions 4 and 5. */
export interface AnyNestThrottlerStorage extends NestThrottlerStorage {
  /** Counts a request. Without `limit`, every request counts, in a fixed window. */
  increment(
    key: string,
    ttl: number,
    // With `any`, a wrapper can pass these on to a `NestThrottlerStorage`, which requires them.
    /* oxlint-disable typescript/no-explicit-any */
    limit?: any,
    blockDuration?: any,
    throttlerName?: any,
    /* oxlint-enable typescript/no-explicit-any */
  ): Promise<ThrottlerHits>
}

/** Returns a storage for `@nestjs/throttler`: `{ throttlers, storage: nestThrottlerStorage(app, 'api') }`. */
export function nestThrottlerStorage(
  app: App,
  name: string,
  options?: RateLimitStoreOptions,
): AnyNestThrottlerStorage {
  const hits = new Hits('nestThrottlerStorage', app, name, options)
  checkHostVersion('@nestjs/throttler')
  let unitMs: number | undefined
  return {
    async increment(
      given,
      ttl,
      givenLimit?: number,
      blockDuration?: number,
      throttlerName?: string,
    ) {
      // Versions 4 and 5 pass no limit, and compare the count themselves.
      if (givenLimit === undefined && throttlerName === undefined) {
        unitMs ??= unitOfTtlMs()
        return unblocked(await hits.add(given, unknownLimit(ttl * unitMs)))
      }
      // `ConfigService` returns environment variables as strings, despite its types.
      const [perMs = 0, limit = 0, blockMs = 0] = [ttl, givenLimit, blockDuration].map(Number)
      const key = `${String(throttlerName)}:${given}`
      const rate = { limit, perMs }
      // A block is stored as a second key with a limit of 1, whose window is the duration of the block.
      const block = [`${key}:blocked`, { limit: 1, perMs: blockMs }] as const
      const blocked = blockMs > 0 ? await hits.read(...block) : undefined
      if (blocked !== undefined && blocked.hits > 0) return refusal(limit + 1, blocked.resetMs)
      const count = await hits.add(key, rate)
      if (count.hits <= limit) return unblocked(count)
      if (blocked === undefined) return refusal(count.hits, count.resetMs)
      const { resetMs } = await hits.add(...block)
      // As in the throttler's own storage, the count begins anew after a block.
      if (blockMs < perMs) await hits.reset(key, rate)
      return refusal(count.hits, resetMs)
    },
  }
}

/** Returns the unit of `ttl` in ms. Versions 4 and 5 make the same call, but version 4 passes seconds. */
function unitOfTtlMs(): number {
  const major = installedMajor('@nestjs/throttler')
  if (major !== undefined && major < 6) return major < 5 ? 1_000 : 1
  const message =
    '@nestjs/throttler is older than 6, and only its package.json shows whether ttl is in seconds or in ms: keep the package outside your bundle, or install version 6'
  throw new CoordinationError('BAD_OPTION', message)
}

function unblocked({ hits, resetMs }: Count): ThrottlerHits {
  return {
    totalHits: hits,
    timeToExpire: secondsOf(resetMs),
    isBlocked: false,
    timeToBlockExpire: 0,
  }
}

function refusal(totalHits: number, waitMs: number): ThrottlerHits {
  const seconds = secondsOf(waitMs)
  return { totalHits, timeToExpire: seconds, isBlocked: true, timeToBlockExpire: seconds }
}

function secondsOf(ms: number): number {
  return Math.ceil(ms / 1_000)
}
