/**
 * The public API of the distributed rate limiter. Validates arguments, queues `wait` calls in order, and delegates the
 * counting to a backend: exact-counts.ts or local-counts.ts.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { show } from '@conclave/core/internal'
import {
  callKeys,
  checkCallOptions,
  checkOptions,
  flagOption,
  durationOption,
  integerOption,
} from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import { codeOf } from '../support/error-codes.ts'
import { noQuorum, stillStarting } from '../support/calls/wait-timeout.ts'
import type { TableSessions } from '../table/table-context.ts'
import { checkKey } from '../table/layout.ts'
import { capacityOf, type SizeLimits, type Tables } from '../table/table.ts'
import {
  maxWindowMs,
  type LimiterRequest,
  type Counts,
  type Hit,
  type Rate,
  type Take,
  type Usage,
  type WindowCount,
} from './counting/counts.ts'
import { ExactCounts } from './exact-counts.ts'
import type { LocalLimiters } from './local-limiters.ts'

const limitBounds = { min: 1, max: Number.MAX_SAFE_INTEGER, what: 'a number of takes' }
const takeKeys = ['cost', ...callKeys]

/** Options of a limiter. Use the same options in all processes. */
export interface LimiterOptions extends SizeLimits {
  /** How much a key may take within any window of `perMs`, from 1. */
  readonly limit: number
  /** The length of the window, in ms, by the clock of the ensemble's leader. */
  readonly perMs: number
  /**
   * With `false`, the processes count in memory, and agree without the log. A call needs no quorum, and the limit holds
   * between the processes that are in contact. Beyond `maxKeys` it forgets the keys that have taken least, and `maxBytes`
   * does not apply. An app that has joined through `zk://` or a function refuses `false`. Default: true.
   */
  readonly exact?: boolean | undefined
  /**
   * Stores the SHA-256 digest of each key instead of the key.
   * Default: false.
   */
  readonly hashKeys?: boolean | undefined
}

/**
 * Options of `take`, `wait`, `peek` and `giveBack`. Without `timeoutMs`, an exact limiter gives up after 4 s without an
 * answer of the ensemble.
 */
export interface TakeOptions extends Call {
  /** How much to take, from 1 to `limit`. Default: 1. */
  readonly cost?: number | undefined
}

/** Lets each key take up to `limit` in any window of `perMs`, across all processes. Get it from `app.limiter`. */
export class Limiter {
  readonly #sessions: TableSessions
  readonly #name: string
  readonly #rate: Rate
  readonly #costBounds: { readonly min: number; readonly max: number; readonly what: string }
  readonly #counts: Counts

  /** @internal Call `app.limiter`. */
  constructor(
    tables: Tables,
    locals: LocalLimiters,
    name: string,
    path: string,
    options: LimiterOptions,
  ) {
    this.#name = `limiter ${name}`
    checkOptions(
      options,
      ['limit', 'perMs', 'exact', 'hashKeys', 'maxKeys', 'maxBytes'],
      this.#name,
    )
    const { limit, perMs, exact = true, maxBytes } = { ...options }
    this.#rate = {
      limit: integerOption(limit, 'limit', limitBounds),
      perMs: durationOption(perMs, 'perMs', 1, maxWindowMs),
    }
    this.#costBounds = { min: 1, max: limit, what: 'a part of limit' }
    const capacity = capacityOf(options)
    if (typeof exact !== 'boolean') {
      throw new CoordinationError(
        'BAD_OPTION',
        `option exact is ${show(exact)}: expected true or false`,
      )
    }
    if (!exact && maxBytes !== undefined) {
      const message = `${this.#name} has the option maxBytes, which does not apply with exact: false; bound its memory with maxKeys`
      throw new CoordinationError('BAD_OPTION', message)
    }
    this.#sessions = tables.context.sessions
    const hashesKeys = flagOption(options.hashKeys, 'hashKeys')
    this.#counts = exact
      ? new ExactCounts(tables, this.#name, path, capacity, hashesKeys)
      : locals.use(tables, name, path, capacity.maxKeys, hashesKeys)
  }

  /**
   * Takes `cost` for the key if the limit allows it. A refusal takes nothing. An exact limiter that is full rejects a
   * new key with `LIMIT_EXCEEDED`.
   */
  async take(key: string, options?: TakeOptions): Promise<Take> {
    return takeOf(await this.#counts.take(this.#requestOf(key, options)))
  }

  /** @internal Takes 1 for an HTTP request, whose headers also need `resetMs`. */
  async admit(key: string, call?: Call): Promise<Usage> {
    return this.#counts.take(this.#requestOf(key, call))
  }

  /** @internal Counts in a fixed window, without refusing, for a framework that compares the count with its limit. */
  async count(key: string, hit: Hit, call?: Call): Promise<WindowCount> {
    return this.#counts.count(this.#requestOf(key, call), hit)
  }

  /** Reads how much the key may take, and whether `cost` would be allowed. Takes nothing. */
  async peek(key: string, options?: TakeOptions): Promise<Usage> {
    return this.#counts.peek(this.#requestOf(key, options))
  }

  /** Gives `cost` back, from the latest takes of the key. Call it only for a take that was allowed. */
  async giveBack(key: string, options?: TakeOptions): Promise<void> {
    await this.#counts.giveBack(this.#requestOf(key, options))
  }

  /**
   * With `exact: false`, waits until this process has read the usage that other processes recorded before this one
   * started. Rejects with `TIMEOUT` after 4 s, or after `timeoutMs`. An exact limiter is always ready.
   */
  async ready(call?: Call): Promise<void> {
    checkCallOptions(call)
    await this.#counts.ready(call)
  }

  /** Waits until the limit allows `cost` for the key, and takes it. The calls of one process are served in order. */
  async wait(key: string, options?: TakeOptions): Promise<Take> {
    const { cost } = this.#requestOf(key, options)
    const { waitQueues } = this.#counts
    // The waiters of a key form a chain of promises. Each resolves with the quota that it expects to leave over.
    const previousWaiter = waitQueues.get(key) ?? Promise.resolve(0)
    const { promise: own, resolve: releaseNext } = Promise.withResolvers<number>()
    waitQueues.set(key, own)
    void own.then(() => waitQueues.get(key) === own && waitQueues.delete(key))
    const what = `wait of ${this.#name}`
    try {
      return await this.#sessions.during(what, callOf(options), async (signal) => {
        const remaining = await orAborted(previousWaiter, signal)
        // If enough quota remains, release the next waiter now, so that both takes share a write.
        if (remaining >= cost) releaseNext(remaining - cost)
        const taken = await this.#takeWhenFree(key, cost, signal, options?.timeoutMs)
        releaseNext(taken.remaining)
        return taken
      })
    } catch (error) {
      // During an outage, release all waiters at once. Otherwise their timeouts would add up.
      const isOutage = codeOf(error) === 'TIMEOUT' && options?.timeoutMs === undefined
      releaseNext(isOutage ? Infinity : previousWaiter)
      throw error
    }
  }

  /** Forgets what the key has taken, for example after a successful login. */
  async reset(key: string, call?: Call): Promise<void> {
    checkKey(key, this.#name)
    checkCallOptions(call)
    await this.#counts.giveBack({ key, cost: Infinity, rate: this.#rate, call })
  }

  #requestOf(key: string, call: TakeOptions | undefined): LimiterRequest {
    checkKey(key, this.#name)
    const { cost = 1 } = checkCallOptions(call, takeKeys)
    return { key, cost: integerOption(cost, 'cost', this.#costBounds), rate: this.#rate, call }
  }

  async #takeWhenFree(
    key: string,
    cost: number,
    signal: AbortSignal,
    timeoutMs: number | undefined,
  ): Promise<Take> {
    // `signal` already enforces the caller's `timeoutMs`. `neverFailsFast` keeps waiting even in a known outage.
    const call = {
      signal,
      timeoutMs: timeoutMs === undefined ? undefined : Infinity,
      neverFailsFast: true,
    }
    const take = async (): Promise<Usage> =>
      this.#counts.take({ key, cost, rate: this.#rate, call })
    for (;;) {
      const taken = await take().catch((error: unknown) => {
        if (!signal.aborted) throw error
        const { code, message } = signal.reason as CoordinationError
        const { outcome } = error as CoordinationError
        const trouble = this.#sessions.storageTrouble
        const guess = this.#sessions.isStarting === true ? stillStarting : `perhaps ${noQuorum}`
        const silence = trouble ? `the service ${trouble.cause}` : guess
        const why = code === 'TIMEOUT' ? `. Its last take got no answer: ${silence}` : ''
        throw new CoordinationError(code, message + why, { outcome, cause: signal.reason })
      })
      if (taken.isAllowed) return takeOf(taken)
      await this.#sessions.clock.sleep(taken.retryAfterMs, signal)
    }
  }
}

function takeOf({ isAllowed, remaining, retryAfterMs }: Usage): Take {
  return { isAllowed, remaining, retryAfterMs }
}

function callOf(options: Call | undefined): Call {
  return { signal: options?.signal, timeoutMs: options?.timeoutMs }
}
