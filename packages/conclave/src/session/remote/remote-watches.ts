/** Creates and tracks the watches of a remote session. remote-watch.ts implements a single watch. */
import { TransientMap, type CoordinationError } from '@conclave/core/internal'
import type { Watch } from '@conclave/core'
import type { Chroot, Client } from '@conclave/zookeeper'
import { onAbort } from '@conclave/runtime'
import { endedWatch, SessionWatch } from '../session-watch.ts'
import { tooManyWatches } from '../refusals.ts'
import type { SessionLife } from '../session-life.ts'
import type { CheckedWatch } from '../../options/watch-options.ts'
import type { InOrder } from './in-order.ts'
import type { RemoteCalls } from './remote-calls.ts'
import { failureOf } from './remote-errors.ts'
import { RemoteWatch, type RemoteChange } from './remote-watch.ts'

export class RemoteWatches {
  readonly #client: Client
  readonly #calls: RemoteCalls
  readonly #life: SessionLife
  readonly #order: InOrder
  readonly #chroot: Chroot
  readonly #open = new TransientMap<SessionWatch<RemoteChange>, string>()
  /** True once a watch has reported a change. */
  #hasReported = false

  constructor(
    client: Client,
    calls: RemoteCalls,
    life: SessionLife,
    order: InOrder,
    chroot: Chroot,
  ) {
    this.#client = client
    this.#calls = calls
    this.#life = life
    this.#order = order
    this.#chroot = chroot
  }

  begin(path: string, { depth, from, bounds, signal }: CheckedWatch): Watch {
    const { maxSessionWatches, maxWatchBytes } = this.#calls.limits
    if (this.#open.size >= maxSessionWatches) {
      return endedWatch(tooManyWatches(path, 'maxSessionWatches', maxSessionWatches))
    }
    const watch: SessionWatch<RemoteChange> = new SessionWatch(
      bounds,
      (change) => {
        this.#hasReported = true
        return change
      },
      () => {
        forget?.()
        if (!this.#open.delete(watch)) return
        remote.end()
        this.#client.watches.remove(remote)
      },
      from === 'initial' ? undefined : from,
    )
    const forget = signal && onAbort(signal, () => void watch.return())
    const remote = new RemoteWatch(
      watch,
      {
        path,
        depth,
        from,
        hasSeenNothing: !this.#calls.hasAsked && !this.#hasReported,
        maxPending: bounds.changes,
        maxInitialBytes: maxWatchBytes,
      },
      {
        client: this.#client,
        chroot: this.#chroot,
        order: this.#order,
        onRefused: (why) => watch.end(failureOf(why, this.#life, `watch ${path}`, path)),
      },
    )
    this.#open.set(watch, path)
    this.#client.watches.add(remote)
    return watch
  }

  /** Ends all watches: with an error, or quietly if the application has closed the session. */
  endAll(errorOf?: (path: string) => CoordinationError): void {
    for (const [watch, path] of [...this.#open]) watch.end(errorOf?.(path))
  }
}
