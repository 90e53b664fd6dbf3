/**
 * Chooses the limiter for each call of a rate-limit store. Clients choose the keys, so they can fill the table of an exact
 * store. Its further keys then go to a limiter of the default kind, so that nobody is locked out, and nothing is evicted.
 * An app without a relay has no such limiter, and rejects those keys.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { App, Limiter, LimiterOptions } from '@conclave/recipes'
import { FirstRequests } from './first-requests.ts'

/** The maximum number of cached limiters, one for each combination of limit and window. */
const maxRates = 1_000

type Options = Pick<LimiterOptions, 'exact' | 'hashKeys' | 'maxKeys'>

export class StoreLimiters {
  readonly #app: App
  readonly #name: string
  readonly #options: Options
  readonly #limiters = new Map<string, Limiter>()
  readonly #firstRequests: FirstRequests
  /** Set once the table of an exact store has been full. */
  #overflow: StoreLimiters | undefined

  /** Throws `BAD_OPTION`. */
  constructor(app: App, name: string, options: Options) {
    this.#app = app
    this.#name = name
    this.#options = options
    this.#firstRequests = new FirstRequests(app, this.#limiterOf(1, 1))
  }

  /** Makes a call on the limiter that counts the key. */
  async use<T>(
    key: string,
    limit: number,
    perMs: number,
    call: (limiter: Limiter) => Promise<T>,
  ): Promise<T> {
    while (this.#firstRequests.held !== undefined) await this.#firstRequests.held
    const limiter = this.#limiterOf(limit, perMs)
    if (this.#options.exact !== true) return call(limiter)
    // A key stays where its window has begun, even if the table has room again.
    const usage = await this.#overflow?.use(key, limit, perMs, (other) => other.peek(key))
    if (usage === undefined || usage.remaining === limit) {
      try {
        return await call(limiter)
      } catch (error) {
        if ((error as Partial<CoordinationError>).code !== 'LIMIT_EXCEEDED') throw error
        this.#overflow ??= this.#beginOverflow(error)
      }
    }
    return (this.#overflow as StoreLimiters).use(key, limit, perMs, call)
  }

  #beginOverflow(full: unknown): StoreLimiters {
    let overflow: StoreLimiters
    try {
      overflow = new StoreLimiters(this.#app, this.#name, { ...this.#options, exact: false })
    } catch {
      throw full
    }
    const name = `limiter ${this.#name}`
    const message = `${name} is full, so it counts new keys as without exact: true; if those keys are real, raise maxKeys`
    this.#app.reportError(new CoordinationError('LIMIT_EXCEEDED', message), name)
    return overflow
  }

  #limiterOf(limit: number, perMs: number): Limiter {
    const id = `${limit}/${perMs}`
    const known = this.#limiters.get(id)
    if (known !== undefined) return known
    const limiter = this.#app.limiterOfAdapter(this.#name, { ...this.#options, limit, perMs })
    if (this.#limiters.size >= maxRates) this.#limiters.clear()
    this.#limiters.set(id, limiter)
    return limiter
  }
}
