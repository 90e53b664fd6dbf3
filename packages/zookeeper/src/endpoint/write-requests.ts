/**
 * Converts writes between ZooKeeper's protocol and the core. Invalid values are not refused here: the
 * leader refuses them, in the order of requests.
 */
import type {
  AclEntry,
  BatchRequest,
  CreateMode,
  CreateOperation,
  Operation,
  OperationResult,
  SetAclOperation,
  SetOperation,
  WriteResult,
} from '@conclave/core/internal'
import type { WireAcl } from '../messages/znode-fields.ts'
import {
  createFlags,
  readSetDataRequest,
  type CreateRequest,
  type CreateTtlRequest,
  type SetAclRequest,
  type SetDataRequest,
} from '../messages/writes.ts'
import { readBatchRequest } from '../messages/batches.ts'
import type { JuteReader } from '../jute/reader.ts'
import { opcodes, wireErrors } from '../messages/headers.ts'
import type { MultiPart, MultiResult } from '../messages/multi.ts'
import { MalformedError } from '../jute/malformed-error.ts'

/** Represents invalid create flags as an invalid TTL, so that the leader rejects the request. */
const noMode: CreateMode = { ttlMs: -1 }

/** Returns the path of a request. As in ZooKeeper, a request without one cannot be parsed. */
export function pathOf(path: string | null): string {
  if (path !== null) return path
  throw new MalformedError('RECORD', 'the path of a request is null')
}

/** Maps a null path to the invalid empty path, for the requests where ZooKeeper treats both alike. */
function validatedPath(path: string | null): string {
  return path ?? ''
}

/**
 * Converts an ACL. A null ACL becomes empty, and so does an id with a lone surrogate, which encoding would otherwise
 * turn into a different id. The leader rejects both empty values.
 */
function aclOf(acl: WireAcl): readonly AclEntry[] {
  return (acl ?? []).map(({ permissions, scheme, id }) => {
    const isText = id?.isWellFormed() === true
    return { permissions, scheme: scheme ?? '', id: isText ? id : '' }
  })
}

export function createOperationOf(
  opcode: number,
  request: CreateRequest | CreateTtlRequest,
): CreateOperation {
  const { path, data, acl, flags } = request
  const sequential =
    flags === createFlags.persistentSequential ||
    flags === createFlags.ephemeralSequential ||
    flags === createFlags.persistentSequentialWithTtl
  return {
    type: 'create',
    path: pathOf(path),
    data,
    mode: modeOf(opcode, flags, 'ttlMs' in request ? Number(request.ttlMs) : null),
    sequential,
    acl: aclOf(acl),
  }
}

function modeOf(opcode: number, flags: number, ttlMs: number | null): CreateMode {
  if (ttlMs !== null) {
    return isTtl(flags) && Number.isSafeInteger(ttlMs) ? { ttlMs } : noMode
  }
  if (!isPlain(flags)) return noMode
  // As in ZooKeeper, the opcode makes a container, not the flags: `create` makes a persistent znode.
  if (opcode === opcodes.createContainer) return 'container'
  const isEphemeral = flags === createFlags.ephemeral || flags === createFlags.ephemeralSequential
  return isEphemeral ? 'ephemeral' : 'persistent'
}

function isTtl(flags: number): boolean {
  return (
    flags === createFlags.persistentWithTtl || flags === createFlags.persistentSequentialWithTtl
  )
}

/** Returns true for valid flags without a TTL. */
function isPlain(flags: number): boolean {
  return flags >= createFlags.persistent && flags <= createFlags.container
}

/**
 * Converts a part of a multi to the meaning that it has in ZooKeeper. In a multi, the flags decide what is
 * created, not the opcode: a container, or a znode without a TTL even if one is given. With invalid flags,
 * the whole multi cannot be parsed.
 */
export function normalizedPart(part: MultiPart): MultiPart {
  const { opcode, request } = part
  switch (opcode) {
    case opcodes.create:
    case opcodes.create2:
    case opcodes.createContainer:
      if (!isPlain(request.flags)) {
        throw new MalformedError(
          'RECORD',
          `a create has the invalid flags ${String(request.flags)}`,
        )
      }
      return request.flags === createFlags.container ? containerPart(request) : part
    case opcodes.createTtl: {
      const { path, data, acl, flags } = request
      const plain = { path, data, acl, flags }
      if (flags === createFlags.container) return containerPart(plain)
      return isTtl(flags) ? part : { opcode: opcodes.create, request: plain }
    }
    default:
      return part
  }
}

function containerPart(request: CreateRequest): MultiPart {
  return { opcode: opcodes.createContainer, request }
}

/** Reads a `setData`, and the batch that can follow one of the empty path. */
export function setOrBatchOf(reader: JuteReader): SetOperation | BatchRequest {
  const set = readSetDataRequest(reader)
  if (set.path !== '' || reader.remaining === 0) return setOperationOf(set)
  const { path, data, acl } = readBatchRequest(reader)
  return { type: 'batch', path: pathOf(path), data: data ?? new Uint8Array(), acl: aclOf(acl) }
}

function setOperationOf({ path, data, version }: SetDataRequest): SetOperation {
  return { type: 'set', path: validatedPath(path), data, version }
}

export function setAclOperationOf({ path, acl, version }: SetAclRequest): SetAclOperation {
  return { type: 'set-acl', path: validatedPath(path), acl: aclOf(acl), version }
}

export function operationOf(part: MultiPart): Operation {
  switch (part.opcode) {
    case opcodes.create:
    case opcodes.create2:
    case opcodes.createContainer:
    case opcodes.createTtl:
      return createOperationOf(part.opcode, part.request)
    case opcodes.delete:
      return { type: 'delete', path: pathOf(part.request.path), version: part.request.version }
    case opcodes.setData:
      return setOperationOf(part.request)
    case opcodes.check:
      return {
        type: 'check',
        path: validatedPath(part.request.path),
        version: part.request.version,
      }
  }
}

/** Converts the results of a committed multi. */
export function multiResultsOf(
  parts: readonly MultiPart[],
  result: WriteResult & { readonly type: 'transaction' },
): readonly MultiResult[] {
  return result.results.map((one, index) => multiResultOf(parts[index]?.opcode, one))
}

function multiResultOf(opcode: number | undefined, result: OperationResult): MultiResult {
  switch (result.type) {
    case 'create':
      if (opcode === opcodes.create) return { opcode, path: result.path }
      return { opcode: opcodes.create2, path: result.path, stat: result.stat }
    case 'set':
    case 'set-acl':
      return { opcode: opcodes.setData, stat: result.stat }
    case 'delete':
      return { opcode: opcodes.delete }
    case 'check':
      return { opcode: opcodes.check }
  }
}

/** Returns the results of a refused multi, whose part at `failed` has the error. */
export function multiErrorsOf(
  parts: readonly MultiPart[],
  failed: number,
  error: number,
): readonly MultiResult[] {
  return parts.map((_part, index) => {
    const other = index > failed ? wireErrors.runtimeInconsistency : wireErrors.ok
    return { opcode: opcodes.error, error: index === failed ? error : other }
  })
}
