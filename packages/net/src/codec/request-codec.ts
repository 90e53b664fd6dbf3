/**
 * Encodes and decodes the write requests that peers forward to the leader. Only their shape is checked here. The leader
 * checks paths, sizes and permissions (leader/prepare.ts).
 */
import {
  anyVersion,
  forwardingBounds,
  unreachable,
  type AclEntry,
  type CreateMode,
  type CreateOperation,
  type DeleteOperation,
  type ForwardedRequest,
  type Identity,
  type Operation,
  type SessionId,
  type SessionMove,
  type SessionRequest,
  type SetAclOperation,
  type SetOperation,
  type WriteRequest,
} from '@conclave/core/internal'
import { readMembers, writeMembers, type Tuple } from '@conclave/runtime'
import { ProtocolError } from '../protocol-error.ts'
import { wire, wireTuple } from './token-reader.ts'

/** The first field of every request and operation. Numbers are never reused. */
const kinds = {
  create: 1,
  set: 2,
  delete: 3,
  check: 4,
  transaction: 5,
  'close-session': 6,
  reconfigure: 7,
  'set-acl': 8,
  /** From version 11 of the protocol. */
  batch: 9,
} as const
type Kind = keyof typeof kinds
const kindsByNumber = new Map<number, Kind>(
  Object.entries(kinds).map(([kind, number]) => [number, kind as Kind]),
)

/**
 * The mode of a znode is sent as its index in this list and a TTL, which is 0 for all modes except `ttl`.
 */
const modes = ['persistent', 'ephemeral', 'container', 'ttl'] as const
const { maxTextLength } = forwardingBounds
/**
 * Maximum number of operations in a transaction, and of entries in an ACL. The frame limits the fields of
 * all together.
 */
const maxItemCount = 131_072
const none: readonly never[] = []
const passwordBytes = 16
const surrogate = /\p{Surrogate}/u

/** Maximum size of a member in a message. */
const memberBytes = 300

/** Size of an ACL entry or identity without its text: three fields of a tuple. */
const entryBytes = 32

/**
 * Estimates the encoded size of a request, to decide which requests share a frame. Identities that it shares with
 * `before` cost nothing.
 */
export function weighForwarded(
  { identities, request }: ForwardedRequest,
  before: ForwardedRequest | undefined,
): number {
  const sharesIdentities = identities === before?.identities
  return weighRequest(request) + (sharesIdentities ? 0 : weighIdentities(identities))
}

export function weighIdentities(identities: readonly Identity[]): number {
  return identities.reduce(
    (total, one) => total + entryBytes + one.scheme.length + one.id.length,
    0,
  )
}

function weighRequest(request: WriteRequest): number {
  switch (request.type) {
    case 'transaction':
      return request.operations.reduce((total, operation) => total + weighOperation(operation), 64)
    case 'reconfigure':
      return 64 + memberBytes * request.members.length
    default:
      return weighOperation(request)
  }
}

function weighOperation(
  operation: Exclude<WriteRequest, { type: 'transaction' | 'reconfigure' }> | Operation,
): number {
  const path = 'path' in operation ? operation.path.length : 0
  const data = 'data' in operation ? (operation.data?.length ?? 0) : 0
  const acl = 'acl' in operation ? weighIdentities(operation.acl ?? none) : 0
  return 64 + path + data + acl
}

/**
 * Returns `[lists of identities, requests]`. All requests of a session have the same list, which can be
 * long. So each list is written once, and the requests refer to it by its index.
 */
export function writeForwardedRequests(requests: readonly ForwardedRequest[]): unknown[] {
  const listIndexes = new Map<readonly Identity[], number>()
  const tuples = requests.map(({ session, requestId, hostedSince, identities, request }) => {
    const shown = identities.length === 0 ? none : identities
    let listIndex = listIndexes.get(shown)
    if (listIndex === undefined) listIndexes.set(shown, (listIndex = listIndexes.size))
    return [session, requestId, hostedSince, listIndex, writeRequest(request)]
  })
  const lists = [...listIndexes.keys()].map((list) => list.map(({ scheme, id }) => [scheme, id]))
  return [lists, tuples]
}

export function readForwardedRequests(tuple: Tuple): readonly ForwardedRequest[] {
  const lists = tuple.list('identities').map(readIdentities)
  return tuple.list('requests').map((value) => readForwardedRequest(value, lists))
}

function readForwardedRequest(
  value: unknown,
  lists: readonly (readonly Identity[])[],
): ForwardedRequest {
  const tuple = wireTuple(value, 'a request')
  const forwarded = {
    session: tuple.count('session') as SessionId,
    requestId: tuple.count('request id'),
    hostedSince: tuple.zxid('hostedSince'),
    identities: tuple.choice('identities', lists),
    request: readRequest(tuple.tuple('content')),
  }
  tuple.end()
  return forwarded
}

export function writeSessionMove(move: SessionMove): unknown[] {
  return [move.session, move.replaces]
}

export function readSessionMove(value: unknown): SessionMove {
  const tuple = wireTuple(value, 'a session move')
  const move = { session: tuple.count('session') as SessionId, replaces: tuple.zxid('replaces') }
  tuple.end()
  return move
}

export function writeSessionRequest(request: SessionRequest): unknown[] {
  return [request.timeoutMs, request.password]
}

export function readSessionRequest(value: unknown): SessionRequest {
  const tuple = wireTuple(value, 'a session request')
  const request = { timeoutMs: tuple.durationMs('timeout'), password: tuple.bytes('password') }
  tuple.end()
  if (request.password.length !== passwordBytes) {
    throw new ProtocolError(
      'MESSAGE_MALFORMED',
      `the password of a session request has ${String(request.password.length)} bytes, not 16`,
    )
  }
  return request
}

function writeRequest(request: WriteRequest): unknown[] {
  switch (request.type) {
    case 'create':
      return [...writeOperation(request), request.parents]
    case 'delete':
      return [...writeOperation(request), request.recursive]
    case 'set':
      return writeOperation(request)
    case 'set-acl':
      return [
        kinds['set-acl'],
        checkedPath(request.path),
        request.acl.map(writeEntry),
        request.version,
      ]
    case 'batch':
      return [
        kinds.batch,
        checkedPath(request.path),
        request.data,
        request.acl?.map(writeEntry) ?? null,
      ]
    case 'transaction':
      return [kinds.transaction, writeOperations(request.operations)]
    case 'close-session':
      return [kinds['close-session']]
    case 'reconfigure':
      return [kinds.reconfigure, writeMembers(request.members, wire), request.version]
    default:
      return unreachable(request)
  }
}

function writeOperations(operations: readonly Operation[]): unknown[][] {
  if (operations.length > maxItemCount) {
    throw new ProtocolError(
      'MESSAGE_TOO_LONG',
      `a transaction of ${String(operations.length)} operations exceeds ${String(maxItemCount)}`,
    )
  }
  return operations.map(writeOperation)
}

function writeOperation(operation: Operation): unknown[] {
  const { type } = operation
  const path = checkedPath(operation.path)
  switch (type) {
    case 'create':
      return [
        kinds.create,
        path,
        operation.data,
        ...writeMode(operation.mode),
        operation.sequential,
        operation.acl === null ? null : operation.acl.map(writeEntry),
      ]
    case 'set':
      return [kinds.set, path, operation.data, operation.version]
    case 'delete':
      return [kinds.delete, path, operation.version]
    case 'check':
      return [kinds.check, path, operation.version]
    default:
      return unreachable(type)
  }
}

function writeEntry({ permissions, scheme, id }: AclEntry): unknown[] {
  return [permissions, scheme, id]
}

/** Checks a path. UTF-8 cannot encode a lone surrogate: it would arrive as another path. */
function checkedPath(path: string): string {
  if (path.length > maxTextLength) {
    throw new ProtocolError(
      'MESSAGE_TOO_LONG',
      `a path of ${String(path.length)} characters exceeds ${String(maxTextLength)}`,
    )
  }
  if (surrogate.test(path)) {
    throw new ProtocolError('MESSAGE_MALFORMED', 'a path with a lone surrogate cannot be sent')
  }
  return path
}

function readKind(tuple: Tuple): Kind {
  const number = tuple.count('kind')
  const kind = kindsByNumber.get(number)
  if (kind === undefined) {
    throw new ProtocolError(
      'MESSAGE_MALFORMED',
      `unknown kind of request ${String(number)}; run the same version on all peers`,
    )
  }
  return kind
}

function readRequest(tuple: Tuple): WriteRequest {
  const kind = readKind(tuple)
  const request = readRequestOf(kind, tuple)
  tuple.end()
  return request
}

function readRequestOf(kind: Kind, tuple: Tuple): WriteRequest {
  switch (kind) {
    case 'create': {
      // No object spread: V8 gives each such object a hidden class of its own, and all reads of it are slow.
      const { type, path, data, mode, sequential, acl } = readCreate(tuple)
      const parents = tuple.boolean('parents')
      return { type, path, data, mode, sequential, acl, parents }
    }
    case 'set':
      return readSet(tuple)
    case 'delete': {
      const { type, path, version } = readDelete(tuple)
      return { type, path, version, recursive: tuple.boolean('recursive') }
    }
    case 'transaction':
      return {
        type: 'transaction',
        operations: tuple.list('operations', maxItemCount).map(readOperation),
      }
    case 'set-acl':
      return readSetAcl(tuple)
    case 'batch':
      return {
        type: 'batch',
        path: readPath(tuple),
        data: tuple.bytes('data'),
        acl: readAcl(tuple),
      }
    case 'close-session':
      return { type: 'close-session' }
    case 'reconfigure':
      return {
        type: 'reconfigure',
        members: readMembers(tuple),
        version: tuple.integer('version', anyVersion, Number.MAX_SAFE_INTEGER),
      }
    case 'check':
      throw new ProtocolError('MESSAGE_MALFORMED', 'a check is only allowed in a transaction')
    default:
      return unreachable(kind)
  }
}

function readOperation(value: unknown): Operation {
  const tuple = wireTuple(value, 'an operation')
  const operation = readOperationOf(readKind(tuple), tuple)
  tuple.end()
  return operation
}

function readOperationOf(kind: Kind, tuple: Tuple): Operation {
  switch (kind) {
    case 'create':
      return readCreate(tuple)
    case 'set':
      return readSet(tuple)
    case 'delete':
      return readDelete(tuple)
    case 'check':
      return { type: 'check', path: readPath(tuple), version: readVersion(tuple) }
    case 'set-acl':
    case 'batch':
    case 'transaction':
    case 'close-session':
    case 'reconfigure':
      throw new ProtocolError('MESSAGE_MALFORMED', `a ${kind} is not allowed in a transaction`)
    default:
      return unreachable(kind)
  }
}

function readCreate(tuple: Tuple): CreateOperation {
  return {
    type: 'create',
    path: readPath(tuple),
    data: tuple.bytesOrNull('data'),
    mode: readMode(tuple),
    sequential: tuple.boolean('sequential'),
    acl: readAcl(tuple),
  }
}

function readAcl(tuple: Tuple): AclEntry[] | null {
  return tuple.listOrNull('acl', maxItemCount)?.map(readEntry) ?? null
}

function writeMode(mode: CreateMode): [word: number, ttlMs: number] {
  return typeof mode === 'object' ? [modes.indexOf('ttl'), mode.ttlMs] : [modes.indexOf(mode), 0]
}

function readMode(tuple: Tuple): CreateMode {
  const word = tuple.choice('mode', modes)
  const ttlMs = tuple.integer('TTL', -Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
  return word === 'ttl' ? { ttlMs } : word
}

function readSet(tuple: Tuple): SetOperation {
  return {
    type: 'set',
    path: readPath(tuple),
    data: tuple.bytesOrNull('data'),
    version: readVersion(tuple),
  }
}

function readSetAcl(tuple: Tuple): SetAclOperation {
  return {
    type: 'set-acl',
    path: readPath(tuple),
    acl: tuple.list('acl', maxItemCount).map(readEntry),
    version: readVersion(tuple),
  }
}

function readEntry(value: unknown): AclEntry {
  const tuple = wireTuple(value, 'an entry of an ACL')
  // Invalid permissions are accepted here. The leader refuses them.
  const permissions = readVersion(tuple, 'permissions')
  return { permissions, ...readIdentityOf(tuple) }
}

export function readIdentities(value: unknown): readonly Identity[] {
  const tuple = wireTuple(value, 'identities')
  const identities: Identity[] = []
  while (tuple.more) identities.push(readIdentityOf(tuple.tuple('identity')))
  return identities
}

function readIdentityOf(tuple: Tuple): Identity {
  const scheme = tuple.string('scheme', maxTextLength)
  const id = tuple.string('id', maxTextLength)
  tuple.end()
  return { scheme, id }
}

function readDelete(tuple: Tuple): DeleteOperation {
  return { type: 'delete', path: readPath(tuple), version: readVersion(tuple) }
}

function readPath(tuple: Tuple): string {
  return tuple.string('path', maxTextLength)
}

/** Reads any 32-bit integer: ZooKeeper's clients may ask for versions that no znode ever has. */
function readVersion(tuple: Tuple, field = 'version'): number {
  return tuple.integer(field, -(2 ** 31), 2 ** 31 - 1)
}
