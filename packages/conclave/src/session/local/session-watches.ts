/**
 * Registers the watches of a local session with its host (the peer that serves it), and routes events to them.
 *
 * Invariants: W4, no change is missed between a read before `begin()` and the watch; W8, an ended watch leaves no state
 * behind.
 */
import type { CoordinationError, SessionId, WatchEvent, WatchLimit } from '@conclave/core/internal'
import type { Watch } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { onAbort } from '@conclave/runtime'
import type { SessionIdentities } from './session-identities.ts'
import type { SessionHost } from './session-host.ts'
import { publicChange } from './session-results.ts'
import { tooManyWatches } from '../refusals.ts'
import { SessionWatch } from '../session-watch.ts'
import type { CheckedWatch } from '../../options/watch-options.ts'

export class SessionWatches {
  readonly #host: SessionHost
  readonly #session: SessionId
  readonly #identities: SessionIdentities
  readonly #byNumber = new TransientMap<
    number,
    { readonly path: string; readonly watch: SessionWatch<WatchEvent> }
  >()
  #lastNumber = 0

  constructor(host: SessionHost, session: SessionId, identities: SessionIdentities) {
    this.#host = host
    this.#session = session
    this.#identities = identities
  }

  /** Starts a watch. Its initial changes are available `now`, or come `later` if the peer is in another thread. */
  begin(path: string, { depth, from, bounds, signal }: CheckedWatch): Watch {
    const first = this.#host.state.beginning(from ?? 'now', path, depth, this.#identities.list)
    const session = this.#session
    this.#lastNumber += 1
    const number = this.#lastNumber
    const onEnd = (): void => {
      forget?.()
      if (this.#byNumber.delete(number)) {
        this.#host.submit({ type: 'watch-removed', session, watch: number })
      }
      if (first !== undefined && 'later' in first) first.later.end()
    }
    const since = from === 'initial' ? undefined : from
    const watch = new SessionWatch(bounds, publicChange, onEnd, since)
    const forget = signal && onAbort(signal, () => void watch.return())
    this.#byNumber.set(number, { path, watch })
    this.#host.submit({ type: 'watch-added', session, watch: number, path, depth })
    if (first === undefined) return watch
    if ('later' in first) {
      watch.hold()
      first.later.start(watch)
    } else {
      watch.begin(first.now)
    }
    return watch
  }

  /** Gives a change to its watch. Ignores it if the watch has ended. */
  deliver(number: number, event: WatchEvent): void {
    this.#byNumber.get(number)?.watch.push(event)
  }

  /** Tells a watch that it has missed changes, by default because the host has installed a snapshot. */
  deliverGap(number: number, reason: 'snapshot' | 'overflow' = 'snapshot'): void {
    this.#byNumber.get(number)?.watch.pushGap(reason)
  }

  /** Fails a watch that the host has rejected because of a limit. */
  refuse(number: number, limit: WatchLimit): void {
    const refused = this.#byNumber.get(number)
    // Delete it first: the host never had this watch, so it must get no `watch-removed`.
    this.#byNumber.delete(number)
    refused?.watch.end(tooManyWatches(refused.path, limit, this.#host.limits[limit]))
  }

  /** Ends all watches: with an error, or quietly if the application has closed the session. */
  endAll(errorOf?: (path: string) => CoordinationError): void {
    const watches = [...this.#byNumber.values()]
    // Clear the list first: the host has forgotten the session, so it must get no `watch-removed`.
    this.#byNumber.clear()
    for (const { path, watch } of watches) watch.end(errorOf?.(path))
  }
}
