/**
 * Stops the writes of a lost handle's holder that the async context does not show. A helper that awaits anything before
 * `acquire` returns the handle to code outside its scope (handle-scope.ts). So any write that no ownership covers may be the holder's:
 *
 * - While the app has a handle, such a write is cancelled when the session ends. A process that was blocked writes before it learns of that.
 * - After a loss, such a write is refused until the handle's release. That lasts at most `refusalMs`, so that a forgotten handle cannot stop a service.
 *
 * Exempt are the stores, `forceRelease`, Conclave's own writes, and the HTTP requests that were accepted after the loss.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { EventEmitter } from 'node:events'
import { TransientSet } from '@conclave/core/internal'
import type { LinkedSignal } from '../abort-signals.ts'
import { localMsOf, type Clock } from '../clock.ts'
import { CallerValue } from './caller.ts'

export const refusalMs = 30_000
const requestEvents = ['http.server.request.start', 'http2.server.stream.start']

/** The losses of all apps are numbered from 1. */
let lossCount = 0
/** The calling code cannot be the holder in the losses up to this number. */
export const exemptUpTo = new CallerValue<number>()

/** Calls `fn` exempt from every loss. The bindings of callbacks and scopes still apply. */
export function unguarded<T>(fn: () => T): T {
  return exemptUpTo.begin(Infinity, fn)
}

interface LostHandle<Binding> {
  readonly binding: Binding
  readonly number: number
  readonly untilMs: number
  /** Aborts at the release. */
  readonly over: LinkedSignal
}

/** The handles of one app, each with the binding for writes outside its scope. */
export class HandleGuard<Binding> {
  readonly #clock: Clock
  readonly #held = new TransientSet<Binding>()
  /** The oldest first. Only the last one decides, so the others are dropped when they become the last. */
  readonly #lost: LostHandle<Binding>[] = []
  /** The paths of the stores. Needs no limit: each is a part of the program's set-up. */
  readonly #stores = new Set<string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Guards a handle until `over` aborts. Call the returned function when the handle is lost. */
  add(binding: Binding, over: LinkedSignal): () => void {
    this.#held.add(binding)
    over.onRelease(() => {
      this.#held.delete(binding)
      this.#latestLoss()
    })
    return () => {
      if (!this.#held.delete(binding)) return
      if (this.#latestLoss() === undefined)
        for (const name of requestEvents) subscribe(name, this.#onRequest)
      this.#lost.push({ binding, number: (lossCount += 1), untilMs: this.#nowMs + refusalMs, over })
    }
  }

  /** Exempts the writes to a store's map or limiter. Refusing them would fail every request. */
  addStore(path: string): void {
    this.#stores.add(path)
  }

  /** Returns the binding for a write that no ownership covers. Held handles share their session, so any of them will do. */
  bindingOf(path: string | undefined): Binding | undefined {
    if (this.#held.size === 0 && this.#lost.length === 0) return undefined
    const upTo = exemptUpTo.get() ?? 0
    if (upTo === Infinity || (path !== undefined && this.#stores.has(path))) return undefined
    const lost = this.#latestLoss()
    if (lost !== undefined && lost.number > upTo) return lost.binding
    const [held] = this.#held
    return held
  }

  get #nowMs(): number {
    return localMsOf(this.#clock)
  }

  /** Returns the latest loss that still refuses writes. */
  #latestLoss(): LostHandle<Binding> | undefined {
    for (let last; (last = this.#lost.at(-1)) !== undefined;) {
      if (!last.over.aborted && this.#nowMs < last.untilMs) return last
      this.#lost.pop()
      if (this.#lost.length === 0)
        for (const name of requestEvents) unsubscribe(name, this.#onRequest)
    }
    return undefined
  }

  readonly #onRequest = (message: unknown): void => {
    if (this.#latestLoss() === undefined) return
    const { request, stream } = message as Record<string, EventEmitter | undefined>
    exemptUpTo.enter(lossCount)
    const body = request ?? stream
    if (body !== undefined) exemptListeners(body, lossCount)
  }
}

/** Node emits the events of a request's body in the async context of its connection. */
function exemptListeners(body: EventEmitter, upTo: number): void {
  const emit = body.emit.bind(body)
  body.emit = (...event) => exemptUpTo.begin(upTo, () => emit(...event))
}
