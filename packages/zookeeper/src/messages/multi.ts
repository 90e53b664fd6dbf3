/** Codecs for ZooKeeper's batch requests, `multi` and `multiRead`, and their responses. */
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'
import { opcodes } from './headers.ts'
import {
  readGetChildrenResponse,
  readGetDataResponse,
  readWatchedPathRequest,
  writeGetChildrenResponse,
  writeGetDataResponse,
  writeWatchedPathRequest,
  type WatchedPathRequest,
} from './reads.ts'
import {
  readCreate2Response,
  readCreateRequest,
  readCreateResponse,
  readCreateTtlRequest,
  readSetDataRequest,
  readVersionedPathRequest,
  writeCreate2Response,
  writeCreateRequest,
  writeCreateResponse,
  writeCreateTtlRequest,
  writeSetDataRequest,
  writeVersionedPathRequest,
  type CreateRequest,
  type CreateTtlRequest,
  type SetDataRequest,
  type VersionedPathRequest,
} from './writes.ts'
import { readStat, writeStat, type WireStat } from './znode-fields.ts'

// The header before each part of a `multi` or `multiRead`, and after the last one.
//
//   int opcode | bool done | int error (-1 in requests)
//
// The last one is `-1 | true | -1`, and nothing follows it.

const none = -1

export function writeMultiHeader(writer: JuteWriter, opcode: number, error = none): void {
  writer.int(opcode)
  writer.bool(false)
  writer.int(error)
}

function writeMultiEnd(writer: JuteWriter): void {
  writer.int(none)
  writer.bool(true)
  writer.int(none)
}

/** Reads a header. Returns the opcode of the next part, or `undefined` at the end. */
function readMultiHeader(reader: JuteReader): number | undefined {
  const opcode = reader.int()
  const done = reader.bool()
  reader.int()
  return done ? undefined : opcode
}

/** Returns the error for an opcode that is not allowed in this place. */
function unexpectedPart(where: string, opcode: number): MalformedError {
  return new MalformedError('RECORD', `a ${where} cannot have a part with opcode ${String(opcode)}`)
}

// A transaction: several writes, all or none. Each one sees the effect of those before it.
//
//   request    { MultiHeader | record of its opcode }, MultiHeader with done
//              opcodes: create, create2, createContainer, createTtl, delete, setData, check
//   response   { MultiHeader | result }, MultiHeader with done
//
//   result     create: ustring path | create2, and for containers and TTLs too: ustring path, Stat |
//              setData: Stat | delete, check: nothing | error: int error, which its header has too
//
// If a part fails, the reply header has no error, and every result is an error: 0 before the failed
// part, its code there, runtimeInconsistency after it.

export type MultiPart =
  | {
      readonly opcode:
        | typeof opcodes.create
        | typeof opcodes.create2
        | typeof opcodes.createContainer
      readonly request: CreateRequest
    }
  | { readonly opcode: typeof opcodes.createTtl; readonly request: CreateTtlRequest }
  | { readonly opcode: typeof opcodes.delete; readonly request: VersionedPathRequest }
  | { readonly opcode: typeof opcodes.setData; readonly request: SetDataRequest }
  | { readonly opcode: typeof opcodes.check; readonly request: VersionedPathRequest }

export function writeMultiRequest(writer: JuteWriter, parts: readonly MultiPart[]): void {
  let dataBytes = 0
  for (const { request } of parts) dataBytes += 'data' in request ? (request.data?.length ?? 0) : 0
  writer.reserve(dataBytes)
  for (const part of parts) {
    writeMultiHeader(writer, part.opcode)
    switch (part.opcode) {
      case opcodes.create:
      case opcodes.create2:
      case opcodes.createContainer:
        writeCreateRequest(writer, part.request)
        break
      case opcodes.createTtl:
        writeCreateTtlRequest(writer, part.request)
        break
      case opcodes.setData:
        writeSetDataRequest(writer, part.request)
        break
      case opcodes.delete:
      case opcodes.check:
        writeVersionedPathRequest(writer, part.request)
    }
  }
  writeMultiEnd(writer)
}

export function readMultiRequest(reader: JuteReader): readonly MultiPart[] {
  const parts: MultiPart[] = []
  for (
    let opcode = readMultiHeader(reader);
    opcode !== undefined;
    opcode = readMultiHeader(reader)
  ) {
    parts.push(readPart(reader, opcode))
  }
  return parts
}

function readPart(reader: JuteReader, opcode: number): MultiPart {
  switch (opcode) {
    case opcodes.create:
    case opcodes.create2:
    case opcodes.createContainer:
      return { opcode, request: readCreateRequest(reader) }
    case opcodes.createTtl:
      return { opcode, request: readCreateTtlRequest(reader) }
    case opcodes.setData:
      return { opcode, request: readSetDataRequest(reader) }
    case opcodes.delete:
    case opcodes.check:
      return { opcode, request: readVersionedPathRequest(reader) }
    default:
      throw unexpectedPart('multi', opcode)
  }
}

export type MultiResult =
  | { readonly opcode: typeof opcodes.create; readonly path: string | null }
  | {
      readonly opcode: typeof opcodes.create2
      readonly path: string | null
      readonly stat: WireStat
    }
  | { readonly opcode: typeof opcodes.setData; readonly stat: WireStat }
  | { readonly opcode: typeof opcodes.delete | typeof opcodes.check }
  | { readonly opcode: typeof opcodes.error; readonly error: number }

export function writeMultiResponse(writer: JuteWriter, results: readonly MultiResult[]): void {
  for (const result of results) {
    writeMultiHeader(writer, result.opcode, result.opcode === opcodes.error ? result.error : 0)
    switch (result.opcode) {
      case opcodes.create:
        writeCreateResponse(writer, result.path ?? '')
        break
      case opcodes.create2:
        writeCreate2Response(writer, result.path ?? '', result.stat)
        break
      case opcodes.setData:
        writeStat(writer, result.stat)
        break
      case opcodes.error:
        writer.int(result.error)
        break
      case opcodes.delete:
      case opcodes.check:
    }
  }
  writeMultiEnd(writer)
}

export function readMultiResponse(reader: JuteReader): readonly MultiResult[] {
  const results: MultiResult[] = []
  for (
    let opcode = readMultiHeader(reader);
    opcode !== undefined;
    opcode = readMultiHeader(reader)
  ) {
    results.push(readResult(reader, opcode))
  }
  return results
}

function readResult(reader: JuteReader, opcode: number): MultiResult {
  switch (opcode) {
    case opcodes.create:
      return { opcode, path: readCreateResponse(reader) }
    case opcodes.create2:
      return { opcode, ...readCreate2Response(reader) }
    case opcodes.setData:
      return { opcode, stat: readStat(reader) }
    case opcodes.delete:
    case opcodes.check:
      return { opcode }
    case opcodes.error:
      return { opcode, error: reader.int() }
    default:
      throw unexpectedPart('response to a multi', opcode)
  }
}

// Several reads in the same state. Each has its own result. No watches are set, even if a part asks for one.
//
//   request    { MultiHeader | record of its opcode }, MultiHeader with done
//              opcodes: getData, getChildren
//   response   { MultiHeader | result }, MultiHeader with done
//
//   result     getData: buffer data, Stat | getChildren: vector<ustring> names |
//              error: int error, which its header has too

export interface MultiReadPart {
  readonly opcode: typeof opcodes.getData | typeof opcodes.getChildren
  readonly request: WatchedPathRequest
}

export function writeMultiReadRequest(writer: JuteWriter, parts: readonly MultiReadPart[]): void {
  for (const part of parts) {
    writeMultiHeader(writer, part.opcode)
    writeWatchedPathRequest(writer, part.request)
  }
  writeMultiEnd(writer)
}

export function readMultiReadRequest(reader: JuteReader): readonly MultiReadPart[] {
  const parts: MultiReadPart[] = []
  for (
    let opcode = readMultiHeader(reader);
    opcode !== undefined;
    opcode = readMultiHeader(reader)
  ) {
    if (opcode !== opcodes.getData && opcode !== opcodes.getChildren)
      throw unexpectedPart('multiRead', opcode)
    parts.push({ opcode, request: readWatchedPathRequest(reader) })
  }
  return parts
}

export type MultiReadResult =
  | {
      readonly opcode: typeof opcodes.getData
      readonly data: Uint8Array | null
      readonly stat: WireStat
    }
  | { readonly opcode: typeof opcodes.getChildren; readonly names: readonly string[] }
  | { readonly opcode: typeof opcodes.error; readonly error: number }

export function writeMultiReadResponse(
  writer: JuteWriter,
  results: readonly MultiReadResult[],
): void {
  for (const result of results) {
    writeMultiHeader(writer, result.opcode, result.opcode === opcodes.error ? result.error : 0)
    if (result.opcode === opcodes.getData) writeGetDataResponse(writer, result.data, result.stat)
    else if (result.opcode === opcodes.getChildren) writeGetChildrenResponse(writer, result.names)
    else writer.int(result.error)
  }
  writeMultiEnd(writer)
}

export function readMultiReadResponse(reader: JuteReader): readonly MultiReadResult[] {
  const results: MultiReadResult[] = []
  for (
    let opcode = readMultiHeader(reader);
    opcode !== undefined;
    opcode = readMultiHeader(reader)
  ) {
    if (opcode === opcodes.getData) results.push({ opcode, ...readGetDataResponse(reader) })
    else if (opcode === opcodes.getChildren) {
      const names = readGetChildrenResponse(reader) ?? []
      results.push({ opcode, names: names.map((name) => name ?? '') })
    } else if (opcode === opcodes.error) results.push({ opcode, error: reader.int() })
    else throw unexpectedPart('response to a multiRead', opcode)
  }
  return results
}
