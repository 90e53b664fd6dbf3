/** Codecs for the write requests of ZooKeeper's client protocol, and their responses. */
import type { Long } from '../jute/long.ts'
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

// Creates a znode: `create`, `create2`, `createContainer`, and `createTtl`, which has one more field.
//
//   request          ustring path | buffer data | vector<ACL> acl | int flags | createTtl: long ttlMs
//   response         create: ustring path
//                    create2, createContainer, createTtl: ustring path | Stat
//
// The path in the response includes the ten digits of a sequential znode.

/** The kind of znode to create. */
export const createFlags = {
  persistent: 0,
  ephemeral: 1,
  persistentSequential: 2,
  ephemeralSequential: 3,
  container: 4,
  persistentWithTtl: 5,
  persistentSequentialWithTtl: 6,
} as const

export interface CreateRequest {
  readonly path: string | null
  readonly data: Uint8Array | null
  readonly acl: WireAcl
  /** One of `createFlags`. */
  readonly flags: number
}

export function writeCreateRequest(writer: JuteWriter, request: CreateRequest): void {
  writer.string(request.path)
  writer.buffer(request.data)
  writeAcl(writer, request.acl)
  writer.int(request.flags)
}

export function readCreateRequest(reader: JuteReader): CreateRequest {
  return {
    path: reader.string(),
    data: reader.writtenData(),
    acl: readAcl(reader),
    flags: reader.int(),
  }
}

export interface CreateTtlRequest extends CreateRequest {
  readonly ttlMs: Long
}

export function writeCreateTtlRequest(writer: JuteWriter, request: CreateTtlRequest): void {
  writeCreateRequest(writer, request)
  writer.long(request.ttlMs)
}

export function readCreateTtlRequest(reader: JuteReader): CreateTtlRequest {
  return {
    path: reader.string(),
    data: reader.writtenData(),
    acl: readAcl(reader),
    flags: reader.int(),
    ttlMs: reader.long(),
  }
}

export function writeCreateResponse(writer: JuteWriter, path: string): void {
  writer.string(path)
}

export function readCreateResponse(reader: JuteReader): string | null {
  return reader.string()
}

export interface Create2Response {
  readonly path: string | null
  readonly stat: WireStat
}

export function writeCreate2Response(writer: JuteWriter, path: string, stat: WireStat): void {
  writer.string(path)
  writeStat(writer, stat)
}

export function readCreate2Response(reader: JuteReader): Create2Response {
  return { path: reader.string(), stat: readStat(reader) }
}

// Deletes a znode that has no children.
//
//   request    ustring path | int version (-1: any)
//   response   nothing
//
// Clients cannot send `deleteContainer`, which ZooKeeper's leader uses to delete empty containers.

/** Also the request of `check`. */
export interface VersionedPathRequest {
  readonly path: string | null
  readonly version: number
}

export function writeVersionedPathRequest(writer: JuteWriter, request: VersionedPathRequest): void {
  writer.string(request.path)
  writer.int(request.version)
}

export function readVersionedPathRequest(reader: JuteReader): VersionedPathRequest {
  return { path: reader.string(), version: reader.int() }
}

// Replaces the data of a znode.
//
//   request    ustring path | buffer data | int version (-1: any)
//   response   Stat

export interface SetDataRequest {
  readonly path: string | null
  readonly data: Uint8Array | null
  readonly version: number
}

export function writeSetDataRequest(writer: JuteWriter, request: SetDataRequest): void {
  writer.string(request.path)
  writer.buffer(request.data)
  writer.int(request.version)
}

export function readSetDataRequest(reader: JuteReader): SetDataRequest {
  return { path: reader.string(), data: reader.writtenData(), version: reader.int() }
}

// Replaces the access control list of a znode.
//
//   request    ustring path | vector<ACL> acl | int version (the stat's aversion; -1: any)
//   response   Stat

export interface SetAclRequest {
  readonly path: string | null
  readonly acl: WireAcl
  readonly version: number
}

export function writeSetAclRequest(writer: JuteWriter, request: SetAclRequest): void {
  writer.string(request.path)
  writeAcl(writer, request.acl)
  writer.int(request.version)
}

export function readSetAclRequest(reader: JuteReader): SetAclRequest {
  return { path: reader.string(), acl: readAcl(reader), version: reader.int() }
}

// Checks the version of a znode. It only exists as a part of a multi.
//
//   request    ustring path | int version (-1: any)
//   response   nothing

// Changes the members of the ensemble: by lists of joining and leaving members, or by a complete list.
//
//   request    ustring joining | ustring leaving | ustring newMembers | long version (-1: any)
//   response   as for `getData`: the configuration as text, and the stat of /zookeeper/config

export interface ReconfigRequest {
  readonly joining: string | null
  readonly leaving: string | null
  readonly newMembers: string | null
  readonly version: Long
}

export function writeReconfigRequest(writer: JuteWriter, request: ReconfigRequest): void {
  writer.string(request.joining)
  writer.string(request.leaving)
  writer.string(request.newMembers)
  writer.long(request.version)
}

export function readReconfigRequest(reader: JuteReader): ReconfigRequest {
  return {
    joining: reader.string(),
    leaving: reader.string(),
    newMembers: reader.string(),
    version: reader.long(),
  }
}
