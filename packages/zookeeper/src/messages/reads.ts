/** Codecs for the read requests of ZooKeeper's client protocol, and their responses. */
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'
import {
  readAcl,
  readStat,
  writeAcl,
  writeStat,
  type WireAcl,
  type WireStat,
} from './znode-fields.ts'

// Checks whether a znode exists. With `watch`, its next change or creation sends one event.
//
//   request    ustring path | bool watch
//   response   Stat

/** Also the request of `getData` and `getChildren`. */
export interface WatchedPathRequest {
  readonly path: string | null
  readonly watch: boolean
}

export function writeWatchedPathRequest(writer: JuteWriter, request: WatchedPathRequest): void {
  writer.string(request.path)
  writer.bool(request.watch)
}

export function readWatchedPathRequest(reader: JuteReader): WatchedPathRequest {
  return { path: reader.string(), watch: reader.bool() }
}

// Reads the data and stat of a znode. With `watch`, its next change sends one event.
//
//   request    ustring path | bool watch
//   response   buffer data | Stat
//
// `reconfig` has the same response, with the new configuration as text.

export interface GetDataResponse {
  readonly data: Uint8Array | null
  readonly stat: WireStat
}

export function writeGetDataResponse(
  writer: JuteWriter,
  data: Uint8Array | null,
  stat: WireStat,
): void {
  writer.buffer(data)
  writeStat(writer, stat)
}

export function readGetDataResponse(reader: JuteReader): GetDataResponse {
  return { data: reader.buffer(), stat: readStat(reader) }
}

// Reads the names of the children, in no particular order. With `watch`, the next change of the list
// sends one event.
//
//   request    ustring path | bool watch
//   response   getChildren: vector<ustring> names
//              getChildren2: vector<ustring> names | Stat

export function writeGetChildrenResponse(writer: JuteWriter, names: readonly string[]): void {
  writer.strings(names)
}

export function readGetChildrenResponse(reader: JuteReader): readonly (string | null)[] | null {
  return reader.strings()
}

export interface GetChildren2Response {
  readonly names: readonly (string | null)[] | null
  readonly stat: WireStat
}

export function writeGetChildren2Response(
  writer: JuteWriter,
  names: readonly string[],
  stat: WireStat,
): void {
  writer.strings(names)
  writeStat(writer, stat)
}

export function readGetChildren2Response(reader: JuteReader): GetChildren2Response {
  return { names: reader.strings(), stat: readStat(reader) }
}

// Reads the access control list of a znode.
//
//   request    ustring path
//   response   vector<ACL> acl | Stat

/** Also the request of `getAllChildrenNumber` and `sync`. */
export interface PathRequest {
  readonly path: string | null
}

export function writePathRequest(writer: JuteWriter, request: PathRequest): void {
  writer.string(request.path)
}

export function readPathRequest(reader: JuteReader): PathRequest {
  return { path: reader.string() }
}

export interface GetAclResponse {
  readonly acl: WireAcl
  readonly stat: WireStat
}

export function writeGetAclResponse(writer: JuteWriter, acl: WireAcl, stat: WireStat): void {
  writeAcl(writer, acl)
  writeStat(writer, stat)
}

export function readGetAclResponse(reader: JuteReader): GetAclResponse {
  return { acl: readAcl(reader), stat: readStat(reader) }
}

// Counts all descendants of a znode.
//
//   request    ustring path
//   response   int count

export function writeGetAllChildrenNumberResponse(writer: JuteWriter, count: number): void {
  writer.int(count)
}

export function readGetAllChildrenNumberResponse(reader: JuteReader): number {
  return reader.int()
}

// Reads the paths of the session's ephemeral znodes that start with a prefix.
//
//   request    ustring prefixPath (null, "" and "/" mean all paths)
//   response   vector<ustring> paths

export interface GetEphemeralsRequest {
  readonly prefixPath: string | null
}

export function writeGetEphemeralsRequest(writer: JuteWriter, request: GetEphemeralsRequest): void {
  writer.string(request.prefixPath)
}

export function readGetEphemeralsRequest(reader: JuteReader): GetEphemeralsRequest {
  return { prefixPath: reader.string() }
}

export function writeGetEphemeralsResponse(writer: JuteWriter, paths: readonly string[]): void {
  writer.strings(paths)
}

export function readGetEphemeralsResponse(reader: JuteReader): readonly (string | null)[] | null {
  return reader.strings()
}

// Waits until the server has applied all earlier commits. The path has no effect, and is sent back.
//
//   request    ustring path
//   response   ustring path

export function writeSyncResponse(writer: JuteWriter, path: string | null): void {
  writer.string(path)
}

export function readSyncResponse(reader: JuteReader): string | null {
  return reader.string()
}

// Reads the identities that the connection has proved.
//
//   request    nothing
//   response   vector<ClientInfo>, where that is `ustring authScheme | ustring user`

export interface ClientInfo {
  readonly scheme: string | null
  readonly user: string | null
}

const leastInfoBytes = 8

export function writeWhoAmIResponse(writer: JuteWriter, infos: readonly ClientInfo[] | null): void {
  writer.int(infos === null ? -1 : infos.length)
  for (const { scheme, user } of infos ?? []) {
    writer.string(scheme)
    writer.string(user)
  }
}

export function readWhoAmIResponse(reader: JuteReader): readonly ClientInfo[] | null {
  const count = reader.count(leastInfoBytes)
  if (count < 0) return null
  const infos: ClientInfo[] = []
  for (let index = 0; index < count; index += 1) {
    infos.push({ scheme: reader.string(), user: reader.string() })
  }
  return infos
}
