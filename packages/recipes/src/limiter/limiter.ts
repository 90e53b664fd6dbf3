/** A rate limit for each key, over all members. taker.ts decides, and table/ stores the result. */
import { CoordinationError, type Call } from '@conclave/core'
import { callKeys, checkCallOptions, checkOptions, integerOption } from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import { codeOf } from '../support/error-codes.ts'
import { noQuorum } from '../support/wait-timeout.ts'
import { checkKey } from '../table/layout.ts'
import type { Change, Room } from '../table/plan.ts'
import { roomOf, type SizeLimits, type Table, type Tables } from '../table/table.ts'
import { Taker, type Rate, type Take } from './taker.ts'

const limitBounds = { min: 1, max: Number.MAX_SAFE_INTEGER, what: 'a number of takes' }
const windowBounds = { min: 1, max: 2 ** 40 - 1, what: 'a time in ms' }
const takeKeys = ['cost', ...callKeys]

/** Options of a limiter. Give all processes the same. */
export interface LimiterOptions extends SizeLimits {
  /** How much a key may take within any window of `perMs`, from 1. Required. */
  readonly limit: number
  /** The length of the window, in ms, by the clock of the ensemble's leader. Required. */
  readonly perMs: number
}

/** Options of `take` and `wait`. Without `timeoutMs`, both give up after 4 s without an answer of the ensemble. */
export interface TakeOptions extends Call {
  /** How much to take, from 1 to `limit`. Default: 1. */
  readonly cost?: number | undefined
}

/** What all `Limiter` objects of one name and app share. */
interface Local {
  readonly taker: Taker
  /** For each key with calls of `wait`: resolves when the last of them lets another go, with what it expects to remain. */
  readonly lines: Map<string, Promise<number>>
}

const locals = new WeakMap<Table, Local>()
const forget: Change<undefined> = {
  isStrict: true,
  apply: () => ({ entry: undefined, result: undefined }),
}

/** Allows each key `limit` in any window of `perMs`, over all processes. Get it from `app.limiter`. */
export class Limiter {
  readonly #tables: Tables
  readonly #name: string
  readonly #path: string
  readonly #rate: Rate
  readonly #room: Room

  /** @internal Call `app.limiter`. */
  constructor(tables: Tables, name: string, path: string, options: LimiterOptions) {
    this.#name = `limiter ${name}`
    checkOptions(options, ['limit', 'perMs', 'maxKeys', 'maxBytes'], this.#name)
    const { limit, perMs } = { ...options }
    this.#rate = {
      limit: integerOption(limit, 'limit', limitBounds),
      perMs: integerOption(perMs, 'perMs', windowBounds),
    }
    this.#room = roomOf(options)
    this.#tables = tables
    this.#path = path
  }

  /**
   * Takes `cost` for the key if the limit allows it. A refusal takes nothing, and writes nothing. Rejects with
   * `LIMIT_EXCEEDED` for a new key if the limiter is full.
   */
  async take(key: string, options?: TakeOptions): Promise<Take> {
    return this.#take(key, this.#costOf(key, options), options)
  }

  /** Waits until the limit allows `cost` for the key, and takes it. The calls of one process go in their order. */
  async wait(key: string, options?: TakeOptions): Promise<Take> {
    const cost = this.#costOf(key, options)
    const { lines } = localOf(this.#table)
    const ahead = lines.get(key) ?? Promise.resolve(0)
    let letNextGo: (remaining: number | Promise<number>) => void = () => undefined
    const own = new Promise<number>((resolve) => (letNextGo = resolve))
    lines.set(key, own)
    void own.then(() => lines.get(key) === own && lines.delete(key))
    const what = `wait of ${this.#name}`
    try {
      return await this.#tables.host.sessions.during(what, callOf(options), async (signal) => {
        const remaining = await orAborted(ahead, signal)
        // Those that there is room for share a write.
        if (remaining >= cost) letNextGo(remaining - cost)
        const taken = await this.#takeWhenFree(key, cost, signal, options?.timeoutMs)
        letNextGo(taken.remaining)
        return taken
      })
    } catch (error) {
      // Without a quorum all try at once, or each would wait for the timeouts of those before it.
      const isSilent = codeOf(error) === 'TIMEOUT' && options?.timeoutMs === undefined
      letNextGo(isSilent ? Infinity : ahead)
      throw error
    }
  }

  /** Forgets what the key has taken, for example after a successful login. */
  async reset(key: string, call?: Call): Promise<void> {
    checkKey(key, this.#name)
    checkCallOptions(call)
    const table = this.#table
    await table.change(`reset of ${this.#name}`, table.store.layout.pathOf(key), forget, call)
  }

  get #table(): Table {
    return this.#tables.use(this.#name, this.#path)
  }

  #costOf(key: string, options: TakeOptions | undefined): number {
    checkKey(key, this.#name)
    const { cost = 1 } = checkCallOptions(options, takeKeys)
    return integerOption(cost, 'cost', { min: 1, max: this.#rate.limit, what: 'a part of limit' })
  }

  #take(key: string, cost: number, call: Call | undefined): Promise<Take> {
    const table = this.#table
    const { taker } = localOf(table)
    const change: Change<Take> = {
      apply: (entry, time) => taker.take(key, cost, this.#rate, entry, time),
      // Nothing lists the keys of a limiter, so an entry need not have its key: the hash in its name is enough.
      adds: { key: '', room: this.#room, bytes: key.length, isSmall: true },
      isStrict: false,
    }
    return table.change(`take of ${this.#name}`, table.store.layout.pathOf(key), change, call)
  }

  async #takeWhenFree(
    key: string,
    cost: number,
    signal: AbortSignal,
    timeoutMs: number | undefined,
  ): Promise<Take> {
    // The signal has the caller's limit.
    const call = {
      signal,
      timeoutMs: timeoutMs === undefined ? undefined : Infinity,
      isPatient: true,
    }
    for (;;) {
      const taken = await this.#take(key, cost, call).catch((error: unknown) => {
        if (!signal.aborted) throw error
        const { code, message } = signal.reason as CoordinationError
        const { outcome } = error as CoordinationError
        const why = code === 'TIMEOUT' ? `. Its last take got no answer: perhaps ${noQuorum}` : ''
        throw new CoordinationError(code, message + why, { outcome, cause: signal.reason })
      })
      if (taken.isAllowed) return taken
      await this.#tables.host.clock.sleep(taken.retryAfterMs, signal)
    }
  }
}

function localOf(table: Table): Local {
  const local = locals.get(table) ?? {
    taker: new Taker(table.store.host.entropy),
    lines: new Map(),
  }
  locals.set(table, local)
  return local
}

function callOf(options: Call | undefined): Call {
  return { signal: options?.signal, timeoutMs: options?.timeoutMs }
}
