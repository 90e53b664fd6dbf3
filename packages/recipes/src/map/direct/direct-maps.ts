/** What the direct maps of one app share: their values, the exchange with other processes, and the limits of their writes. */
import { CoordinationError, type Call } from '@conclave/core'
import { badOption } from '@conclave/runtime'
import { LRUCache } from 'lru-cache'
import type { DirectRouter } from '../../channels/direct-router.ts'
import { after, listen } from '../../support/abort-signals.ts'
import { unbound } from '../../support/calls/binding.ts'
import { PendingCall } from '../../support/calls/call-timeouts.ts'
import { Pacer } from '../../support/calls/pacer.ts'
import { localMsOf } from '../../support/clock.ts'
import { Fetcher } from './fetcher.ts'
import { HeldValues } from './held-values.ts'
import { Holders, type DirectMapsHost, type Wanted } from './holders.ts'
import { Invalidations } from './invalidations.ts'
import { ReadBacklog } from './read-backlog.ts'

/** An app uses at most this many maps at a time. Beyond it, the values of the one that was used least recently are dropped. */
const maxMapCount = 1_000
/** The limit of the values whose ids wait for the ensemble. */
const maxWritingBytes = 64 * 1024 * 1024
/** The longest wait for a value, also behind other transfers. In a burst, it begins once the fetch is no longer held back. */
const maxFetchMs = 4_000
const maxOpenFetches = 128

class Fetch {
  readonly wanted: Wanted
  readonly call: PendingCall<Uint8Array | undefined>
  readonly calledMs: number

  constructor(wanted: Wanted, call: Fetch['call'], calledMs: number) {
    this.wanted = wanted
    this.call = call
    this.calledMs = calledMs
  }

  get isSettled(): boolean {
    return this.call.isSettled
  }
}

export class DirectMaps {
  readonly invalidations: Invalidations
  readonly reads: ReadBacklog
  readonly #host: DirectMapsHost
  readonly #router: DirectRouter
  readonly #byName = new LRUCache<string, HeldValues>({ max: maxMapCount })
  readonly #holders: Holders
  readonly #fetcher: Fetcher
  readonly #fetches = new Pacer<Fetch>(maxOpenFetches, (fetch) => void this.#fetch(fetch))
  /** When a fetch has last ended without a value. */
  #missedMs = -Infinity
  #writingBytes = 0

  constructor(host: DirectMapsHost, router: DirectRouter) {
    this.#host = host
    this.#router = router
    this.invalidations = new Invalidations(host)
    this.reads = new ReadBacklog(host.clock)
    const find = ([map, key, id]: Wanted) => this.#byName.get(map)?.find(key, id)?.bytes
    this.#holders = new Holders(host, router, find)
    this.#fetcher = new Fetcher(this.#holders)
    host.drained.onRelease(() => this.#byName.clear())
  }

  /** Returns the values of a map, for one call. Throws `BAD_OPTION` if the app has used it with another limit. */
  use(name: string, maxBytes: number): HeldValues {
    let values = this.#byName.get(name)
    if (values === undefined) this.#byName.set(name, (values = new HeldValues(maxBytes)))
    if (values.maxBytes === maxBytes) return values
    const advice = `direct map ${name} already has ${values.maxBytes} bytes in this app; pass the same options in each call`
    throw badOption('maxBytes', maxBytes, advice)
  }

  /** Returns the id for a value that this process writes. */
  newId(): string {
    return this.#holders.address + this.#host.entropy.id()
  }

  /** Returns the local time at which a call that begins now has used up its `timeoutMs`. */
  deadlineOf(call: Call | undefined): number {
    const timeoutMs = call?.timeoutMs
    return typeof timeoutMs === 'number' ? localMsOf(this.#host.clock) + timeoutMs : Infinity
  }

  /** Returns a value of another process, or `undefined` if none sends it in time. Rejects only if the signal aborts. */
  fetch(
    wanted: Wanted,
    signal: AbortSignal | undefined,
    deadlineMs: number,
  ): Promise<Uint8Array | undefined> {
    const call = this.#begin<Uint8Array>(`a read of map ${wanted[0]}`, signal, deadlineMs)
    this.#fetches.add(new Fetch(wanted, call, localMsOf(this.#host.clock)))
    return call.promise
  }

  /** Waits until the others can fetch from this process, which they cannot right after its start. Never rejects. */
  async reachable(signal: AbortSignal | undefined, deadlineMs: number): Promise<void> {
    const { greeted } = this.#holders
    if (greeted === undefined) return
    await this.#wait(this.#begin<unknown>('set', signal, deadlineMs), greeted).catch(ignore)
  }

  /** Counts a value until the returned function is called. Throws `BUSY`. */
  reserve(what: string, bytes: number): () => void {
    if (this.#writingBytes + bytes > maxWritingBytes) {
      const message = `${what} was refused: values of direct maps with ${this.#writingBytes} bytes wait for the ensemble, and the limit is ${maxWritingBytes}; await some of them`
      throw new CoordinationError('BUSY', message, { outcome: 'not-applied' })
    }
    this.#writingBytes += bytes
    return () => void (this.#writingBytes -= bytes)
  }

  async #fetch({ wanted, call, calledMs }: Fetch): Promise<void> {
    // Fetches that are held back wait on only while those before them get their values.
    if (calledMs < this.#missedMs - maxFetchMs) call.resolve(undefined)
    else {
      const fetching = unbound(() => this.#fetcher.fetch(wanted))
      const bytes = await this.#wait(call, fetching).catch(() => null)
      if (bytes === undefined) this.#missedMs = localMsOf(this.#host.clock)
    }
    this.#fetches.leave()
  }

  /** Returns a call that resolves with `undefined` at the deadline. */
  #begin<T>(
    what: string,
    signal: AbortSignal | undefined,
    deadlineMs: number,
  ): PendingCall<T | undefined> {
    const { clock } = this.#host
    const call = new PendingCall<T | undefined>(what, undefined, ignore)
    if (deadlineMs < Infinity)
      after(clock, Math.max(0, deadlineMs - localMsOf(clock)), call.over, () =>
        call.resolve(undefined),
      )
    if (signal?.aborted === true) call.cancel(signal.reason)
    else if (signal) call.over.onRelease(listen(signal, () => call.cancel(signal.reason)))
    return call
  }

  /** Settles the call like the promise, or with `undefined` after `maxFetchMs`. */
  #wait<T>(call: PendingCall<T | undefined>, promise: Promise<T>): Promise<T | undefined> {
    if (!call.isSettled)
      after(this.#host.clock, maxFetchMs, call.over, () => call.resolve(undefined))
    promise.then(
      (result) => call.resolve(result),
      (error: unknown) => call.fail(error),
    )
    return this.#router.during(call.promise)
  }
}

function ignore(): void {
  // Nobody needs to know.
}
