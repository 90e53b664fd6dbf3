/** Codecs for the watch requests and watch events of ZooKeeper's client protocol. */
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

// A watch event. The server sends it without a request, after a reply header with the xid -1.
//
//   int type | int state (3, connected) | ustring path

/** The types of events that a server sends. */
export const eventTypes = { created: 1, deleted: 2, changed: 3, childrenChanged: 4 } as const

/** The state in every event of a server: connected. */
export const connectedState = 3

export interface WatcherEvent {
  /** One of `eventTypes`. */
  readonly type: number
  readonly state: number
  readonly path: string | null
}

export function writeWatcherEvent(writer: JuteWriter, type: number, path: string): void {
  writer.int(type)
  writer.int(connectedState)
  writer.string(path)
}

export function readWatcherEvent(reader: JuteReader): WatcherEvent {
  return { type: reader.int(), state: reader.int(), path: reader.string() }
}

// Sets a persistent watch on a path. The znode need not exist.
//
//   request    ustring path | int mode
//   response   int error (0): a record, not only the header; without it, the Java client disconnects

export const addWatchModes = { persistent: 0, persistentRecursive: 1 } as const

export interface AddWatchRequest {
  readonly path: string | null
  /** One of `addWatchModes`. */
  readonly mode: number
}

export function writeAddWatchRequest(writer: JuteWriter, request: AddWatchRequest): void {
  writer.string(request.path)
  writer.int(request.mode)
}

export function readAddWatchRequest(reader: JuteReader): AddWatchRequest {
  return { path: reader.string(), mode: reader.int() }
}

export function writeAddWatchResponse(writer: JuteWriter, error: number): void {
  writer.int(error)
}

export function readAddWatchResponse(reader: JuteReader): number {
  return reader.int()
}

// Removes watches (`removeWatches`), or checks whether there are any (`checkWatches`).
//
//   request    ustring path | int watcherType
//   response   no record; the error noWatcher if there is no watch of that type

/** The types of watches that a request applies to. */
export const watcherTypes = {
  children: 1,
  data: 2,
  any: 3,
  persistent: 4,
  persistentRecursive: 5,
} as const

export interface RemoveWatchesRequest {
  readonly path: string | null
  /** One of `watcherTypes`. */
  readonly watcherType: number
}

export function writeRemoveWatchesRequest(writer: JuteWriter, request: RemoveWatchesRequest): void {
  writer.string(request.path)
  writer.int(request.watcherType)
}

export function readRemoveWatchesRequest(reader: JuteReader): RemoveWatchesRequest {
  return { path: reader.string(), watcherType: reader.int() }
}

// Sets the watches of an earlier connection again. The server sends an event for each change since
// `relativeZxid`, then the reply. `setWatches2` has two more lists.
//
//   request    long relativeZxid | vector<ustring> data | vector<ustring> exist | vector<ustring> child |
//              setWatches2: vector<ustring> persistent | vector<ustring> persistentRecursive
//   response   nothing

type Paths = readonly (string | null)[] | null

export interface SetWatchesRequest {
  readonly relativeZxid: Long
  readonly data: Paths
  readonly exist: Paths
  readonly child: Paths
}

export function writeSetWatchesRequest(writer: JuteWriter, request: SetWatchesRequest): void {
  writer.long(request.relativeZxid)
  writer.strings(request.data)
  writer.strings(request.exist)
  writer.strings(request.child)
}

export function readSetWatchesRequest(reader: JuteReader): SetWatchesRequest {
  return {
    relativeZxid: reader.long(),
    data: reader.strings(),
    exist: reader.strings(),
    child: reader.strings(),
  }
}

export interface SetWatches2Request extends SetWatchesRequest {
  readonly persistent: Paths
  readonly persistentRecursive: Paths
}

export function writeSetWatches2Request(writer: JuteWriter, request: SetWatches2Request): void {
  writeSetWatchesRequest(writer, request)
  writer.strings(request.persistent)
  writer.strings(request.persistentRecursive)
}

export function readSetWatches2Request(reader: JuteReader): SetWatches2Request {
  return {
    relativeZxid: reader.long(),
    data: reader.strings(),
    exist: reader.strings(),
    child: reader.strings(),
    persistent: reader.strings(),
    persistentRecursive: reader.strings(),
  }
}
