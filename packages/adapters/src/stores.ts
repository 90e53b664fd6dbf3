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
} from './rate-limits/express-store.ts'
export {
  fastifyRateLimitStore,
  type AnyFastifyRateLimitStore,
  type FastifyRateLimitCall,
  type FastifyRateLimitStore,
} from './rate-limits/fastify-store.ts'
export type { RateLimitStoreOptions } from './rate-limits/hits.ts'
export {
  nestThrottlerStorage,
  type AnyNestThrottlerStorage,
  type NestThrottlerStorage,
  type ThrottlerHits,
} from './rate-limits/throttler-storage.ts'
export { destroySessions, type DestroySessionsOptions } from './sessions/destroy-sessions.ts'
export {
  expressSessionStore,
  type AwaitableSessionStore,
  type ExpressSessionStore,
} from './sessions/express-store.ts'
export { fastifySessionStore, type FastifySessionStore } from './sessions/fastify-store.ts'
export type { SessionStoreOptions } from './sessions/session-options.ts'
