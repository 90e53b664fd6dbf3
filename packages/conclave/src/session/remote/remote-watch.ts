/**
 * One watch of a session on a ZooKeeper server. The server's event has only a path, so the znode is read before the
 * change is reported. Later replies wait for that read, so that none shows a change before its event (W4). If a znode
 * changes faster than it can be read, its last state is reported once; its version shows the number of sets.
 *
 * Changes during a disconnection are lost: the watch then reports a `gap`.
 *
 * Servers before ZooKeeper 3.6 have no persistent watches: see one-shot-subtree.ts.
 */
import { parentOf, type CoordinationError, type Zxid } from '@conclave/core/internal'
import type { Change, Depth, ReadResult } from '@conclave/core'
import {
  ClientCall,
  getRequest,
  wireErrors,
  type Chroot,
  type Client,
  type NoAnswer,
  type Watcher,
  type ZnodeEvent,
} from '@conclave/zookeeper'
import type { SessionWatch } from '../session-watch.ts'
import type { InOrder, Position } from './in-order.ts'
import { OneShotSubtree } from './one-shot-subtree.ts'
import { isAbsence } from './remote-errors.ts'
import { SubtreeReading, type Subtree } from './subtree-reading.ts'

/** All changes except gaps. */
export type RemoteChange = Exclude<Change, { readonly type: 'gap' }>

export interface RemoteWatchOptions {
  /** The path without the chroot. */
  readonly path: string
  readonly depth: Depth
  /** Where the watch starts: with the existing znodes, after a zxid, or now (`undefined`). */
  readonly from: 'initial' | Zxid | undefined
  /**
   * True if the session has made no request and received no change yet. It then has no state that could be stale when
   * the server registers the watch, so no gap is needed.
   */
  readonly hasSeenNothing: boolean
  /** Maximum number of events that wait for their reads. */
  readonly maxPending: number
  /** Maximum size of the existing znodes that the watch begins with. */
  readonly maxInitialBytes: number
}

export interface RemoteWatchDependencies {
  readonly client: Client
  readonly chroot: Chroot
  readonly order: InOrder
  /** Ends the watch, because it was refused. */
  onRefused(why: number | NoAnswer | CoordinationError): void
}

/** Events of one path that wait for their reads. */
interface PendingPath {
  count: number
  deletedCount: number
  /** The `mzxid` that was reported last. */
  reportedZxid: Zxid | undefined
}

export class RemoteWatch implements Watcher {
  readonly path: string
  readonly isRecursive: boolean
  readonly #options: RemoteWatchOptions
  readonly #dependencies: RemoteWatchDependencies
  readonly #watch: SessionWatch<RemoteChange>
  /** The last zxid that the session had seen when the watch began, or after its last gap. */
  #seenZxid: Zxid
  /** The client's count of lost connections when the watch began. */
  #breakCount: number
  readonly #pending = new Map<string, PendingPath>()
  readonly #inFlight = new Map<ClientCall, Position>()
  /** False if the last event was dropped. */
  #hasCapacity = true
  /** False until the existing znodes were read, if the watch begins with them. */
  #hasBegun: boolean
  #initialLoad: SubtreeReading | undefined
  #oneShots: OneShotSubtree | undefined

  constructor(
    watch: SessionWatch<RemoteChange>,
    options: RemoteWatchOptions,
    dependencies: RemoteWatchDependencies,
  ) {
    this.#watch = watch
    this.#options = options
    this.#dependencies = dependencies
    this.path = dependencies.chroot.whole(options.path)
    this.isRecursive = options.depth !== 'node'
    const { from } = options
    const { lastZxid, breakCount } = dependencies.client
    this.#hasBegun = from !== 'initial'
    this.#seenZxid = typeof from === 'number' ? from : lastZxid
    this.#breakCount = breakCount
  }

  /** Frees everything after the end of the watch. */
  end(): void {
    this.#initialLoad?.cancel()
    this.#oneShots?.cancel()
    this.#cancelInFlight()
  }

  /** Called once the server has registered the watch. Starts to load the existing znodes, if they are wanted. */
  onArmed(zxid: Zxid | undefined): void {
    const { from, path, depth, maxInitialBytes } = this.#options
    const { client, chroot } = this.#dependencies
    if (from !== 'initial') {
      this.#onWatchedFrom(zxid ?? (from === undefined ? this.#seenZxid : client.lastZxid))
      return
    }
    this.#initialLoad = new SubtreeReading(
      client,
      { path, depth, chroot, maxBytes: maxInitialBytes },
      {
        onRead: (subtree, readAt) => this.#deliverSnapshot(subtree, readAt),
        onFailed: (error) => this.#dependencies.onRefused(error),
      },
    )
  }

  /** Handles an event. `whole` is the server's path, which includes the chroot. */
  onEvent(event: ZnodeEvent, whole: string, zxid: Zxid | undefined): void {
    const path = this.#dependencies.chroot.own(whole)
    if (path === undefined) return
    if (this.#initialLoad !== undefined) this.#initialLoad.onEvent(event, path)
    else if (this.#covers(path)) this.#readAndDeliver(event, path, whole, zxid)
  }

  /** Handles a lost connection: restarts the initial load if it is running, and otherwise reports a gap. */
  onBroken(): void {
    this.#cancelInFlight()
    this.#pending.clear()
    if (this.#initialLoad !== undefined) {
      this.#initialLoad.restart()
      return
    }
    this.#seenZxid = this.#dependencies.client.lastZxid
    this.#dependencies.order.run(() => this.#watch.pushGap('reconnected'))
  }

  /** Ends the watch, or falls back to one-shot watches if the server has no persistent ones. */
  onRefused(why: number | NoAnswer): void {
    const dependencies = this.#dependencies
    if (why !== wireErrors.unimplemented) {
      dependencies.onRefused(why)
      return
    }
    const { client, order, chroot } = dependencies
    const { path, depth, maxPending, maxInitialBytes } = this.#options
    // An old server's first `unimplemented` reply also closes the connection. Ignore that one disconnection.
    this.#breakCount = Math.min(client.breakCount, this.#breakCount + 1)
    this.#initialLoad?.cancel()
    this.#initialLoad = undefined
    this.#oneShots = new OneShotSubtree(
      client,
      order,
      { path, depth, chroot, maxBytes: maxInitialBytes },
      {
        onRead: (subtree, readAt) => this.#deliverSnapshot(subtree, readAt),
        onFailed: (error) => dependencies.onRefused(error),
      },
      {
        wantsSnapshot: !this.#hasBegun,
        maxPending,
        onWatching: (zxid) => this.#onWatchedFrom(zxid),
        onChange: (change) => this.#watch.push(change),
        onOverflow: () => this.#watch.pushGap('overflow'),
        onBroken: () => this.onBroken(),
      },
    )
  }

  /** Reports a gap if there were changes before the server began to watch. */
  #onWatchedFrom(zxid: Zxid): void {
    const { from, hasSeenNothing } = this.#options
    // After a reconnect the watch was registered late, and may have missed a change that the application waits for.
    const isSameConnection = this.#dependencies.client.breakCount === this.#breakCount
    if (typeof from !== 'number' && hasSeenNothing && isSameConnection) return
    const reason = from === this.#seenZxid ? 'forgotten' : 'reconnected'
    if (zxid > this.#seenZxid) this.#watch.pushGap(reason)
  }

  #deliverSnapshot(subtree: Subtree, readAt: Zxid): void {
    this.#initialLoad = undefined
    this.#hasBegun = true
    this.#dependencies.order.run(() => this.#watch.begin(snapshotsOf(subtree, readAt)))
  }

  #covers(path: string): boolean {
    const { depth, path: root } = this.#options
    if (depth !== 'children' || path === root) return true
    return path.length > 1 && parentOf(path) === root
  }

  /**
   * Reserves the event's position in the delivery order, reads the znode, and then reports the change. With
   * `maxPending` reads in flight, events are dropped instead, and one gap is reported for them.
   */
  #readAndDeliver(event: ZnodeEvent, path: string, whole: string, zxid: Zxid | undefined): void {
    const { order, client } = this.#dependencies
    const hadCapacity = this.#hasCapacity
    this.#hasCapacity = this.#inFlight.size < this.#options.maxPending
    if (!this.#hasCapacity) {
      if (hadCapacity) order.run(() => this.#watch.pushGap('overflow'))
      return
    }
    const pending = this.#pending.get(path) ?? {
      count: 0,
      deletedCount: 0,
      reportedZxid: undefined,
    }
    this.#pending.set(path, pending)
    pending.count += 1
    if (event === 'deleted') pending.deletedCount += 1
    const position = order.hold()
    if (event === 'deleted' && zxid !== undefined) {
      position.fill(() => this.#deliver(event, path, pending, undefined, zxid))
      return
    }
    const request = getRequest(whole)
    const call = new ClientCall(request, {
      onAnswer: ({ error, zxid: readAt, body }) => {
        const reading = error === wireErrors.ok ? request.read(body, readAt) : undefined
        this.#inFlight.delete(call)
        position.fill(() => {
          this.#deliver(event, path, pending, reading, readAt)
          // The server was too busy to answer.
          if (reading === undefined && !isAbsence(error)) this.#watch.pushGap('overflow')
        })
      },
      onNoAnswer: () => {
        this.#inFlight.delete(call)
        // The connection is lost, and that causes a gap.
        position.fill(() => undefined)
      },
    })
    this.#inFlight.set(call, position)
    client.submit(call)
  }

  /**
   * Reports one event, unless a pending deletion of the path supersedes it, or the same version was already reported.
   */
  #deliver(
    event: ZnodeEvent,
    path: string,
    pending: PendingPath,
    reading: ReadResult | undefined,
    zxid: Zxid,
  ): void {
    pending.count -= 1
    if (pending.count === 0 && this.#pending.get(path) === pending) this.#pending.delete(path)
    if (event === 'deleted') {
      pending.deletedCount -= 1
      pending.reportedZxid = undefined
      this.#watch.push({ type: 'deleted', path, zxid })
      return
    }
    if (pending.deletedCount > 0 || reading === undefined) return
    const { mzxid } = reading.stat
    if (pending.reportedZxid === mzxid) return
    pending.reportedZxid = mzxid
    this.#watch.push({ type: event, path, zxid: mzxid, ...reading })
  }

  #cancelInFlight(): void {
    const asked = [...this.#inFlight]
    this.#inFlight.clear()
    for (const [call, position] of asked) {
      this.#dependencies.client.cancel(call)
      position.fill(() => undefined)
    }
  }
}

function* snapshotsOf(subtree: Subtree, zxid: Zxid): Generator<Change> {
  for (const [path, { data, stat }] of subtree) yield { type: 'snapshot', path, zxid, data, stat }
}
