/**
 * Tracks a client's watches and dispatches their events. A watcher is "armed" once it can receive events.
 *
 * All watchers of a path share one persistent watch on the server. The server drops its watches on disconnect, so the
 * client restores them (`setWatches2`) before any other request on the next connection. Changes in between are not
 * reported, so each watcher is notified of the gap.
 *
 * If any watcher of a path is recursive, the shared watch is recursive: servers before ZooKeeper 3.9 keep only one mode
 * per path.
 *
 * Servers before 3.6 have only one-shot watches. After the first refusal, the client stops requesting persistent
 * watches. Watchers then read with a one-shot watch, and read again whenever it fires.
 */
import { parentOf, TransientMap, type Zxid } from '@conclave/core/internal'
import {
  addWatchModes,
  eventTypes,
  readAddWatchResponse,
  watcherTypes,
  writeAddWatchRequest,
  writeRemoveWatchesRequest,
  writeSetWatches2Request,
  type SetWatches2Request,
  type WatcherEvent,
} from '../messages/watches.ts'
import { opcodes, wireErrors } from '../messages/headers.ts'
import { ClientCall, type NoAnswer } from './client-call.ts'
import type { ServerConnection } from './server-connection.ts'

/** A change of a znode. */
export type ZnodeEvent = 'created' | 'changed' | 'deleted'

/** Watches one path. */
export interface Watcher {
  readonly path: string
  /** True if it also watches all descendants of the path. */
  readonly isRecursive: boolean
  /** True if the watcher sets one-shot watches by reading. It also gets the events of other watches on the path. */
  readonly isReader?: boolean
  /** Called when events start. `zxid` is from the server's confirmation; `undefined` if no request was needed. */
  onArmed(zxid: Zxid | undefined): void
  /** `zxid` is `undefined` if the server is older than ZooKeeper 3.9. */
  onEvent(event: ZnodeEvent, path: string, zxid: Zxid | undefined): void
  /** The connection broke. Events are missing until the watcher reads again. */
  onBroken(): void
  /** Called if the watch failed or ended. `why` is the reply's error code, or the reason why no reply came. */
  onRefused(why: number | NoAnswer): void
}

interface ArmedPath {
  /** The watchers of the path. Events are reported to those that are armed. */
  readonly watchers: Map<Watcher, { isArmed: boolean }>
  /** The mode that was last requested, and the one that the server has confirmed. */
  requested: number | undefined
  confirmed: number | undefined
  /** The pending `addWatch` request. */
  call: ClientCall | undefined
  /** True if a request before `call` may have set the watch, so that cancelling `call` is not enough to remove it. */
  mayBeOnServer: boolean
}

/** Sends calls to the server; `Client` implements it. */
export interface CallSink {
  submit(call: ClientCall): void
  cancel(call: ClientCall): void
}

const eventOf = new Map<number, ZnodeEvent>([
  [eventTypes.created, 'created'],
  [eventTypes.changed, 'changed'],
  [eventTypes.deleted, 'deleted'],
])

export class ArmedWatches {
  readonly #calls: CallSink
  readonly #byPath = new TransientMap<string, ArmedPath>()
  /** False from a disconnect until the watches are restored. */
  #areOnServer = true
  /** True once a server has refused persistent watches. */
  #isOneShotOnly = false

  constructor(calls: CallSink) {
    this.#calls = calls
  }

  /**
   * Registers a watcher. It is armed at once if it sets its own one-shot watches, or if a confirmed watch already
   * covers it. Otherwise it is armed when the server confirms an `addWatch`.
   */
  add(watcher: Watcher): void {
    const { path, isRecursive, isReader = false } = watcher
    if (this.#isOneShotOnly && !isReader) {
      watcher.onRefused(wireErrors.unimplemented)
      return
    }
    const mode = isRecursive ? addWatchModes.persistentRecursive : addWatchModes.persistent
    let armed = this.#byPath.get(path)
    if (armed === undefined) {
      armed = {
        watchers: new Map(),
        requested: undefined,
        confirmed: undefined,
        call: undefined,
        mayBeOnServer: false,
      }
      this.#byPath.set(path, armed)
    }
    const isConfirmed = isReader || covers(armed.confirmed, mode)
    armed.watchers.set(watcher, { isArmed: isConfirmed })
    if (isConfirmed) {
      watcher.onArmed(undefined)
      if (!this.#areOnServer && !isReader) watcher.onBroken()
    } else if (!covers(armed.requested, mode)) this.#sendAddWatch(path, armed, mode)
  }

  /** Unregisters a watcher. After a path's last watcher, removes the watch from the server, if it may exist there. */
  remove(watcher: Watcher): void {
    const { path } = watcher
    const armed = this.#byPath.get(path)
    if (armed === undefined || !armed.watchers.delete(watcher) || armed.watchers.size > 0) return
    this.#byPath.delete(path)
    // A one-shot watch needs no removal: it fires at most once, and that event is dropped.
    if (watcher.isReader === true) return
    if (armed.call !== undefined && !armed.call.wasSent) {
      this.#calls.cancel(armed.call)
      if (!armed.mayBeOnServer) return
    }
    this.#calls.submit(
      new ClientCall(
        {
          opcode: opcodes.removeWatches,
          isWrite: false,
          write(writer) {
            writeRemoveWatchesRequest(writer, { path, watcherType: watcherTypes.any })
          },
        },
        // If the server has no such watch, there is nothing to do.
        { onAnswer: () => undefined, onNoAnswer: () => undefined },
      ),
    )
  }

  /** Reports an event to the watchers of the path, and to recursive watchers of its ancestors. */
  onEvent({ type, path }: WatcherEvent, zxid: Zxid | undefined): void {
    // Only one-shot watchers need `childrenChanged`, to read the list again. Persistent watches report each child.
    const isListChange = type === eventTypes.childrenChanged && this.#isOneShotOnly
    const event = isListChange ? 'changed' : eventOf.get(type)
    if (event === undefined || path === null || !path.startsWith('/')) return
    this.#dispatch(path, path, event, zxid)
    for (let above = path; above.length > 1;) {
      above = parentOf(above)
      this.#dispatch(above, path, event, zxid)
    }
  }

  /** Notifies the watchers of a disconnect, on which the server drops all watches. */
  onBroken(): void {
    this.#areOnServer = false
    for (const { watchers } of [...this.#byPath.values()]) {
      for (const [watcher, { isArmed }] of [...watchers]) if (isArmed) watcher.onBroken()
    }
  }

  /** Sets all confirmed watches again, on a new connection. */
  restore(connection: ServerConnection, relativeZxid: Zxid, maxBytes: number): void {
    this.#areOnServer = true
    const none = { relativeZxid, data: [], exist: [], child: [] }
    let batch = { ...none, persistent: [] as string[], persistentRecursive: [] as string[] }
    let bytes = 0
    const send = (): void => {
      if (bytes > 0) sendBatch(connection, batch)
      batch = { ...none, persistent: [], persistentRecursive: [] }
      bytes = 0
    }
    for (const [path, { confirmed }] of this.#byPath) {
      if (confirmed === undefined) continue
      if (confirmed === addWatchModes.persistent) batch.persistent.push(path)
      else batch.persistentRecursive.push(path)
      bytes += 4 + 3 * path.length
      if (bytes >= maxBytes) send()
    }
    send()
  }

  /** Fails all watchers, because the server lacks persistent watches or the session has ended. */
  refuseAll(why: number | NoAnswer): void {
    if (why === wireErrors.unimplemented) this.#isOneShotOnly = true
    const paths = [...this.#byPath.values()]
    this.#byPath.clear()
    for (const { call } of paths) if (call !== undefined) this.#calls.cancel(call)
    for (const { watchers } of paths) {
      for (const watcher of watchers.keys()) watcher.onRefused(why)
    }
  }

  #sendAddWatch(path: string, armed: ArmedPath, mode: number): void {
    armed.requested = mode
    const call = new ClientCall(
      {
        opcode: opcodes.addWatch,
        isWrite: false,
        write(writer) {
          writeAddWatchRequest(writer, { path, mode })
        },
      },
      {
        onAnswer: ({ error, zxid, body }) => {
          const refusal = error === wireErrors.ok ? readAddWatchResponse(body) : error
          if (refusal === wireErrors.ok) this.#onConfirmed(path, armed, mode, zxid)
          else if (refusal === wireErrors.unimplemented) this.refuseAll(refusal)
          else this.#refuse(path, armed, refusal)
        },
        onNoAnswer: (why) => {
          this.#refuse(path, armed, why)
        },
      },
    )
    const former = armed.call
    // The new request supersedes the previous one.
    if (former?.wasSent === false) this.#calls.cancel(former)
    armed.mayBeOnServer ||= former?.wasSent === true || armed.confirmed !== undefined
    armed.call = call
    this.#calls.submit(call)
  }

  #onConfirmed(path: string, armed: ArmedPath, mode: number, zxid: Zxid): void {
    if (this.#byPath.get(path) !== armed) return
    armed.confirmed = mode
    armed.call = undefined
    for (const [watcher, state] of [...armed.watchers]) {
      if (state.isArmed || (watcher.isRecursive && mode === addWatchModes.persistent)) continue
      state.isArmed = true
      watcher.onArmed(zxid)
    }
  }

  #refuse(path: string, armed: ArmedPath, why: number | NoAnswer): void {
    if (this.#byPath.get(path) !== armed) return
    this.#byPath.delete(path)
    for (const watcher of armed.watchers.keys()) watcher.onRefused(why)
  }

  #dispatch(at: string, path: string, event: ZnodeEvent, zxid: Zxid | undefined): void {
    const armed = this.#byPath.get(at)
    if (armed === undefined) return
    for (const [watcher, { isArmed }] of [...armed.watchers]) {
      if (isArmed && (at === path || watcher.isRecursive)) watcher.onEvent(event, path, zxid)
    }
  }
}

function sendBatch(connection: ServerConnection, batch: SetWatches2Request): void {
  connection.restoreWatches(opcodes.setWatches2, (writer) => {
    writeSetWatches2Request(writer, batch)
  })
}

/** Returns true if a watch of this mode also reports everything that `wanted` would. */
function covers(mode: number | undefined, wanted: number): boolean {
  return mode === wanted || mode === addWatchModes.persistentRecursive
}
