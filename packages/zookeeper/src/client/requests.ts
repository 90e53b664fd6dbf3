/**
 * The requests of a client, and how their answers are read. All paths are full paths: see chroot.ts.
 * armed-watches.ts and authentications.ts make the requests for watches and credentials.
 */
import type { ReadResult, Stat, TransactionResult } from '@conclave/core'
import {
  openAcl,
  type AclEntry,
  type CreateOperation,
  type Operation,
  type Zxid,
} from '@conclave/core/internal'
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import { readBatchResponse, writeBatchRequest } from '../messages/batches.ts'
import {
  createFlags,
  readCreate2Response,
  writeCreateRequest,
  writeCreateTtlRequest,
  writeSetAclRequest,
  writeSetDataRequest,
  writeVersionedPathRequest,
  type CreateRequest,
} from '../messages/writes.ts'
import {
  readGetAclResponse,
  readGetAllChildrenNumberResponse,
  readGetChildren2Response,
  readGetChildrenResponse,
  readGetEphemeralsResponse,
  writeGetEphemeralsRequest,
  writePathRequest,
  writeWatchedPathRequest,
} from '../messages/reads.ts'
import {
  readMultiReadResponse,
  readMultiResponse,
  writeMultiReadRequest,
  writeMultiRequest,
  type MultiPart,
  type MultiResult,
} from '../messages/multi.ts'
import { refinedError, opcodes } from '../messages/headers.ts'
import { readStat } from '../messages/znode-fields.ts'
import type { RequestFrame } from './client-call.ts'
import { present, readingOf, readReading, statOfWire } from './readings.ts'

/** A request, and the function that reads its answer. */
export interface ClientRequest<T> extends RequestFrame {
  /** May throw `MalformedError`. */
  read(body: JuteReader, zxid: Zxid): T
}

export interface CreatedZnode {
  readonly path: string
  readonly stat: Stat
}

/** The result of one operation of a multi. Servers before ZooKeeper 3.9 send no stat of a new znode. */
export type MultiPartOutcome =
  | TransactionResult
  | { readonly type: 'create'; readonly path: string; readonly stat: undefined }

/** The result of a multi: one per operation, or the error of the first operation that failed. */
export type MultiOutcome =
  | {
      readonly type: 'committed'
      readonly zxid: Zxid
      readonly results: readonly MultiPartOutcome[]
    }
  | { readonly type: 'refused'; readonly index: number; readonly error: number }

/** Reads a znode. With `watch`, its next change sends one event. */
export function getRequest(path: string, watch = false): ClientRequest<ReadResult> {
  return {
    opcode: opcodes.getData,
    isWrite: false,
    write: (writer) => writeWatchedPathRequest(writer, { path, watch }),
    read: readReading,
  }
}

/** Reads several znodes atomically. Each result is the data and stat, or an error code. */
export function findAllRequest(
  paths: readonly string[],
): ClientRequest<readonly (ReadResult | number)[]> {
  const parts = paths.map((path) => {
    return { opcode: opcodes.getData, request: { path, watch: false } } as const
  })
  return {
    opcode: opcodes.multiRead,
    isWrite: false,
    write: (writer) => writeMultiReadRequest(writer, parts),
    read(body) {
      const results = readMultiReadResponse(body)
      return paths.map((path, at) => {
        const result = results[at]
        if (result?.opcode === opcodes.error) return result.error
        if (result?.opcode === opcodes.getData) return readingOf(result)
        throw new MalformedError('RECORD', `a multiRead has no answer for ${path}`)
      })
    },
  }
}

export function existsRequest(path: string, watch = false): ClientRequest<Stat> {
  return {
    opcode: opcodes.exists,
    isWrite: false,
    write: (writer) => writeWatchedPathRequest(writer, { path, watch }),
    read: (body) => statOfWire(readStat(body)),
  }
}

/** Reads the names of the children, in no particular order. */
export function childrenRequest(path: string): ClientRequest<string[]> {
  return {
    opcode: opcodes.getChildren,
    isWrite: false,
    write: (writer) => writeWatchedPathRequest(writer, { path, watch: false }),
    read: (body) => texts(readGetChildrenResponse(body)),
  }
}

/** Reads the names of the children and the cversion. The next change of the list sends one event. */
export function watchedChildrenRequest(path: string): ClientRequest<{
  readonly names: readonly string[]
  readonly cversion: number
  readonly czxid: number
}> {
  return {
    opcode: opcodes.getChildren2,
    isWrite: false,
    write: (writer) => writeWatchedPathRequest(writer, { path, watch: true }),
    read(body) {
      const { names, stat } = readGetChildren2Response(body)
      return { names: texts(names), cversion: stat.cversion, czxid: Number(stat.czxid) }
    },
  }
}

export function aclRequest(
  path: string,
): ClientRequest<{ readonly acl: readonly AclEntry[]; readonly stat: Stat }> {
  return {
    opcode: opcodes.getAcl,
    isWrite: false,
    write: (writer) => writePathRequest(writer, { path }),
    read(body) {
      const { acl, stat } = readGetAclResponse(body)
      const entries = (acl ?? []).map(({ permissions, scheme, id }) => {
        return { permissions, scheme: scheme ?? '', id: id ?? '' }
      })
      return { acl: entries, stat: statOfWire(stat) }
    },
  }
}

/** Reads the paths of this session's ephemerals that start with the prefix. */
export function ephemeralsRequest(prefixPath: string): ClientRequest<string[]> {
  return {
    opcode: opcodes.getEphemerals,
    isWrite: false,
    write: (writer) => writeGetEphemeralsRequest(writer, { prefixPath }),
    read: (body) => texts(readGetEphemeralsResponse(body)),
  }
}

export function countRequest(path: string): ClientRequest<number> {
  return {
    opcode: opcodes.getAllChildrenNumber,
    isWrite: false,
    write: (writer) => writePathRequest(writer, { path }),
    read: readGetAllChildrenNumberResponse,
  }
}

/** Waits until the server has applied all earlier commits. Returns the zxid that it has applied. */
export function syncRequest(): ClientRequest<Zxid> {
  return {
    opcode: opcodes.sync,
    isWrite: false,
    write: (writer) => writePathRequest(writer, { path: '/' }),
    read: (_body, zxid) => zxid,
  }
}

/**
 * A `sync` before a linearizable read. A Conclave peer skips it if its whole tree is current (C12). Other servers ignore the
 * bool at the end of the frame.
 */
export function syncForReadRequest(): ClientRequest<Zxid> {
  const sync = syncRequest()
  const write: RequestFrame['write'] = (writer) => {
    sync.write(writer)
    writer.bool(true)
  }
  return { ...sync, write }
}

export function createRequest(operation: CreateOperation): ClientRequest<CreatedZnode> {
  const part = createPart(operation)
  return {
    opcode: part.opcode,
    isWrite: true,
    write(writer) {
      if (part.opcode === opcodes.createTtl) writeCreateTtlRequest(writer, part.request)
      else writeCreateRequest(writer, part.request)
    },
    read(body) {
      const { path, stat } = readCreate2Response(body)
      return { path: present(path, 'the path'), stat: statOfWire(stat) }
    },
  }
}

export function setRequest(
  path: string,
  data: Uint8Array | null,
  version: number,
): ClientRequest<Stat> {
  return {
    opcode: opcodes.setData,
    isWrite: true,
    write: (writer) => writeSetDataRequest(writer, { path, data, version }),
    read: (body) => statOfWire(readStat(body)),
  }
}

/** The answer is `undefined` if the batch was applied, but the server no longer has its results. */
export function batchRequest(
  path: string,
  data: Uint8Array,
  acl: readonly AclEntry[] | null,
): ClientRequest<ReadResult | undefined> {
  return {
    opcode: opcodes.setData,
    isWrite: true,
    write: (writer) => writeBatchRequest(writer, { path, data, acl: acl ?? openAcl }),
    read(body) {
      const found = readBatchResponse(body)
      return found && { data: found.data ?? new Uint8Array(), stat: statOfWire(found.stat) }
    },
  }
}

export function deleteRequest(path: string, version: number): ClientRequest<undefined> {
  return {
    opcode: opcodes.delete,
    isWrite: true,
    write: (writer) => writeVersionedPathRequest(writer, { path, version }),
    read: () => undefined,
  }
}

export function setAclRequest(
  path: string,
  acl: readonly AclEntry[],
  version: number,
): ClientRequest<Stat> {
  return {
    opcode: opcodes.setAcl,
    isWrite: true,
    write: (writer) => writeSetAclRequest(writer, { path, acl, version }),
    read: (body) => statOfWire(readStat(body)),
  }
}

export function multiRequest(operations: readonly Operation[]): ClientRequest<MultiOutcome> {
  const parts = operations.map(partOf)
  return {
    opcode: opcodes.multi,
    isWrite: true,
    write: (writer) => writeMultiRequest(writer, parts),
    read(body, zxid) {
      const results = readMultiResponse(body)
      const index = results.findIndex((one) => one.opcode === opcodes.error && one.error !== 0)
      const failed = results[index]
      if (failed?.opcode === opcodes.error)
        return { type: 'refused', index, error: refinedError(failed.error, body) }
      return {
        type: 'committed',
        zxid,
        results: operations.map((operation, at) => resultOf(operation, results[at])),
      }
    },
  }
}

/** Converts the result of an operation. Throws if the result is for another kind of operation. */
function resultOf(operation: Operation, result: MultiResult | undefined): MultiPartOutcome {
  if (operation.type === 'create' && result?.opcode === opcodes.create2) {
    const path = present(result.path, 'the path')
    return { type: 'create', path, stat: statOfWire(result.stat) }
  }
  if (operation.type === 'create' && result?.opcode === opcodes.create) {
    return { type: 'create', path: present(result.path, 'the path'), stat: undefined }
  }
  if (operation.type === 'set' && result?.opcode === opcodes.setData) {
    return { type: 'set', stat: statOfWire(result.stat) }
  }
  const { type } = operation
  const isPlain = type === 'delete' || type === 'check'
  if (isPlain && result?.opcode === opcodes[type]) return { type }
  throw new MalformedError('RECORD', `the answer to a ${type} in a multi has another type`)
}

function partOf(operation: Operation): MultiPart {
  switch (operation.type) {
    case 'create':
      return createPart(operation)
    case 'set': {
      const { path, data, version } = operation
      return { opcode: opcodes.setData, request: { path, data, version } }
    }
    case 'delete':
    case 'check': {
      const { path, version } = operation
      const opcode = operation.type === 'delete' ? opcodes.delete : opcodes.check
      return { opcode, request: { path, version } }
    }
  }
}

/** Builds a create request. Avoids object spread, which gives each object its own V8 hidden class and slows access. */
function createPart(operation: CreateOperation): MultiPart & { readonly request: CreateRequest } {
  const { path, data, mode, sequential } = operation
  const acl = operation.acl ?? openAcl
  if (typeof mode === 'object') {
    const { persistentWithTtl, persistentSequentialWithTtl } = createFlags
    const flags = sequential ? persistentSequentialWithTtl : persistentWithTtl
    return { opcode: opcodes.createTtl, request: { path, data, acl, flags, ttlMs: mode.ttlMs } }
  }
  const opcode = mode === 'container' ? opcodes.createContainer : opcodes.create2
  const flags =
    sequential && mode !== 'container' ? createFlags[`${mode}Sequential`] : createFlags[mode]
  return { opcode, request: { path, data, acl, flags } }
}

function texts(values: readonly (string | null)[] | null): string[] {
  return (values ?? []).map((value) => present(value, 'a name'))
}
