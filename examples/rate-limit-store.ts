import type { App } from 'conclave/recipes'
import { rateLimit, type Options, type RateLimitRequestHandler } from 'express-rate-limit'

type Limits = Partial<Options> & { limit: number; windowMs: number }

/** Like `rateLimit`, over all processes. Give each its own `name`. */
export function sharedRateLimit(app: App, name: string, options: Limits): RateLimitRequestHandler {
  const { limit, windowMs } = options
  if (options.skipFailedRequests === true || options.skipSuccessfulRequests === true) {
    throw new Error(`rate limit ${name} cannot skip requests afterwards: use app.limiter and reset`)
  }
  const limiter = app.limiter(name, { limit, perMs: windowMs })
  const increment = async (key: string) => {
    const { isAllowed, remaining, retryAfterMs } = await limiter.take(key)
    return {
      totalHits: isAllowed ? limit - remaining : limit + 1,
      resetTime: new Date(Date.now() + (isAllowed ? windowMs : retryAfterMs)),
    }
  }
  const resetKey = (key: string) => limiter.reset(key)
  // Only the options that are refused above call `decrement`.
  const decrement = () => undefined
  return rateLimit({ ...options, store: { prefix: name, increment, decrement, resetKey } })
}
