import type { App, Limiter } from 'conclave/recipes'
import type { ClientRateLimitInfo, Options, Store } from 'express-rate-limit'

/** A store for one `rateLimit()`. Give each its own `prefix`, which names the limiter. */
export class LimiterStore implements Store {
  readonly prefix: string
  readonly #app: App
  #limiter!: Limiter
  #limit = 0
  #windowMs = 0

  constructor(app: App, prefix: string) {
    this.#app = app
    this.prefix = prefix
  }

  init({ limit, windowMs, skipFailedRequests, skipSuccessfulRequests }: Options): void {
    if (typeof limit !== 'number' || skipFailedRequests || skipSuccessfulRequests) {
      throw new Error('LimiterStore needs a number as limit, and cannot skip requests afterwards')
    }
    this.#limiter = this.#app.limiter(this.prefix, { limit, perMs: windowMs })
    this.#limit = limit
    this.#windowMs = windowMs
  }

  async increment(key: string): Promise<ClientRateLimitInfo> {
    const { isAllowed, remaining, retryAfterMs } = await this.#limiter.take(key)
    return {
      totalHits: isAllowed ? this.#limit - remaining : this.#limit + 1,
      resetTime: new Date(Date.now() + (isAllowed ? this.#windowMs : retryAfterMs)),
    }
  }

  decrement(): never {
    throw new Error('a limiter gives nothing back')
  }

  resetKey(key: string): Promise<void> {
    return this.#limiter.reset(key)
  }
}
