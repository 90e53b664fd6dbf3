/**
 * Rate-limit and session stores for Express, Fastify and NestJS, which replace their Redis stores. None of the
 * frameworks is imported.
 *
 * @module conclave/stores
 */
export {
  expressRateLimitStore,
  type ExpressHits,
  type ExpressRateLimitStore,
} from './adapters/rate-limits/express-store.ts'
export {
  fastifyRateLimitStore,
  type AnyFastifyRateLimitStore,
  type FastifyRateLimitCall,
  type FastifyRateLimitStore,
} from './adapters/rate-limits/fastify-store.ts'
export type { RateLimitStoreOptions } from './adapters/rate-limits/hits.ts'
export {
  nestThrottlerStorage,
  type AnyNestThrottlerStorage,
  type NestThrottlerStorage,
  type ThrottlerHits,
} from './adapters/rate-limits/throttler-storage.ts'
export {
  destroySessions,
  type DestroySessionsOptions,
} from './adapters/sessions/destroy-sessions.ts'
export {
  expressSessionStore,
  type AwaitableSessionStore,
  type ExpressSessionStore,
} from './adapters/sessions/express-store.ts'
export { fastifySessionStore, type FastifySessionStore } from './adapters/sessions/fastify-store.ts'
export type { SessionStoreOptions } from './adapters/sessions/session-options.ts'
