/**
 * Resolves the host names of connections, one at a time. Node.js has two threads for all lookups of a process, and a
 * lookup cannot be cancelled. During a DNS outage, unthrottled lookups would pile up, and starve those of the
 * application.
 */
import dns from 'node:dns'
import type { LookupFunction } from 'node:net'
import { nextMicrotask, machineClock, type Clock } from '@conclave/runtime'

type Callback = Parameters<LookupFunction>[2]
type Answer = Parameters<Callback>

/** A pending lookup. `waiting` maps each connection's `isWanted` function to its callback. */
interface Query {
  readonly options: dns.LookupOptions
  readonly waiting: Map<() => boolean, Callback>
}

/** Once a lookup takes this long, connections use the cached answer instead, to meet their connect deadline. */
const slowMs = 1_000
/** The cache size: as many names as discovery may return. */
const maxAnswers = 1_000

export class HostLookups {
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #lookUp: LookupFunction
  /** The pending lookups by name, in FIFO order. The first is running. */
  readonly #queries = new Map<string, Query>()
  /** The last answer for each name, the oldest first, and whether it was slow. */
  readonly #answers = new Map<string, { readonly answer: Answer; readonly wasSlow: boolean }>()
  /** When the running lookup started; `undefined` if none is running. */
  #begunMs: number | undefined

  constructor(
    clock: Pick<Clock, 'nowMs'> = machineClock,
    lookUp: LookupFunction = (host, options, callback) => dns.lookup(host, options, callback),
  ) {
    this.#clock = clock
    this.#lookUp = lookUp
  }

  /**
   * Returns the `lookup` option for one connection. While DNS is slow, it answers from the cache if it can. `isWanted`
   * must return false once the connection attempt is abandoned.
   */
  for(isWanted: () => boolean): LookupFunction {
    return (host, options, callback) => {
      const query: Query = this.#queries.get(host) ?? { options, waiting: new Map() }
      this.#queries.set(host, query)
      for (const one of query.waiting.keys()) if (!one()) query.waiting.delete(one)
      const last = this.#answers.get(host)
      const isSlow = this.#clock.nowMs() - (this.#begunMs ?? Infinity) > slowMs
      const usesCache = last !== undefined && (isSlow || last.wasSlow)
      // The name is looked up in any case, for the next connection.
      query.waiting.set(isWanted, usesCache ? () => undefined : callback)
      if (usesCache) nextMicrotask(() => callback(...last.answer))
      this.#next()
    }
  }

  #next(): void {
    if (this.#begunMs !== undefined) return
    for (const [host, query] of this.#queries) {
      if ([...query.waiting.keys()].some((isWanted) => isWanted())) return this.#run(host, query)
      // Drop a lookup that nobody waits for, so that it cannot keep the process alive.
      this.#queries.delete(host)
    }
  }

  #run(host: string, { options, waiting }: Query): void {
    const begunMs = this.#clock.nowMs()
    this.#begunMs = begunMs
    this.#lookUp(host, options, (...answer) => {
      const [error] = answer
      this.#begunMs = undefined
      this.#queries.delete(host)
      // Keep the cached answer only through a temporary DNS failure.
      if (error?.code !== 'EAI_AGAIN') this.#answers.delete(host)
      if (error === null) {
        this.#answers.set(host, { answer, wasSlow: this.#clock.nowMs() - begunMs > slowMs })
      }
      const [oldest = ''] = this.#answers.keys()
      if (this.#answers.size > maxAnswers) this.#answers.delete(oldest)
      for (const callback of waiting.values()) callback(...answer)
      this.#next()
    })
  }
}

/** For all peers with discovery in this thread. */
export const hostLookups = new HostLookups()
