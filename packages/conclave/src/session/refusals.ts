/** Errors of refused writes and watches: what was refused, where, and how to fix it. */
import {
  CoordinationError,
  formatMembers,
  type ErrorCode,
  type Limits,
  type Operation,
  type Reconfiguration,
  type Refusal,
  type WatchLimit,
  type WriteRequest,
} from '@conclave/core/internal'
import { processMemory } from '@conclave/runtime'
import { heapLimitText } from '../platform/heap-capacity.ts'
import { mibText } from '../platform/warning.ts'

/** Names a write in messages: `set /a`. */
export function describeWrite(request: WriteRequest): string {
  if (request.type === 'reconfigure') return `reconfigure to [${formatMembers(request.members)}]`
  if ('path' in request) return `${request.type} ${request.path}`
  return request.type === 'close-session' ? 'close session' : request.type
}

/** Returns the error of a write in a read-only session. */
export function readOnlyError(request: WriteRequest): CoordinationError {
  const what = describeWrite(request)
  const message = `${what} failed: the session is read-only; open one without readOnly for what writes`
  return new CoordinationError('NOT_READ_ONLY', message)
}

/** Returns the error of a watch that exceeds a limit of its session or its peer. */
export function tooManyWatches(path: string, limit: WatchLimit, bound: number): CoordinationError {
  const whose = limit === 'maxSessionWatches' ? 'the session has' : 'the sessions of this peer have'
  return new CoordinationError(
    'LIMIT_EXCEEDED',
    `watch ${path} failed: ${whose} limits.${limit} of ${String(bound)} watches already: end some, or watch a subtree`,
    { path },
  )
}

/**
 * Returns the error of a refused write, of which nothing was applied. `version` is the version that the refused
 * znode had before the write.
 */
export function refusalError(
  refusal: Refusal,
  request: WriteRequest,
  version: number | null,
): CoordinationError {
  if (request.type === 'reconfigure') return reconfigurationError(refusal.code, request)
  const { code, path, operation } = refusal
  const refused = request.type === 'transaction' ? request.operations[operation] : request
  const of =
    request.type === 'transaction' ? `operation ${String(operation)} of the transaction, ` : ''
  const what = `${of}${refused?.type ?? 'one'} ${path} was refused`
  const reason =
    code === 'BAD_VERSION'
      ? badVersion(refused, versionAt(refusal, request, version))
      : reasonOf(refusal, refused?.type)
  const isMemory = code === 'LIMIT_EXCEEDED' && refusal.limit === null
  return new CoordinationError(
    code,
    `${what}: ${reason}`,
    isMemory ? { path, reason, limit: 'memory' } : { path, reason },
  )
}

function reconfigurationError(code: ErrorCode, request: Reconfiguration): CoordinationError {
  return new CoordinationError(code, `${describeWrite(request)} was refused: ${adviceOf(code)}`)
}

function adviceOf(code: ErrorCode): string {
  switch (code) {
    case 'RECONFIG_IN_PROGRESS':
      return 'another change of the ensemble is under way; call again once that is committed'
    case 'BAD_VERSION':
      return 'the ensemble was changed meanwhile; look at status().members and decide again'
    case 'NEW_CONFIG_NO_QUORUM':
      return 'no quorum of its voters is synced with the leader; start those that are new, wait until each is ready(), and call again'
    case 'BAD_ARGUMENT':
      return 'it needs a voter at least, every id once, from 1 to 255, and a group for each voter or for none'
    default:
      return `see ${code} in docs/errors.md`
  }
}

function badVersion(refused: WriteRequest | Operation | undefined, actual: number | null): string {
  if (refused?.type === 'set-acl') {
    return `the ACL has another version than ${String(refused.version)}; read it again and decide again`
  }
  const expected = refused !== undefined && 'version' in refused ? refused.version : null
  const has = `the znode has ${actual === null ? 'another version' : `version ${String(actual)}`}`
  const not = expected === null ? '' : `, not ${String(expected)}`
  return `${has}${not}; read it again and decide again`
}

/** Returns the version that the refused operation saw: earlier operations may have changed it. */
function versionAt(
  { path, operation }: Refusal,
  request: WriteRequest,
  version: number | null,
): number | null {
  if (request.type !== 'transaction') return version
  let at = version
  for (const earlier of request.operations.slice(0, operation)) {
    if (earlier.type === 'create' && earlier.sequential) {
      // Only the leader knows which path this created.
      if (path.startsWith(earlier.path)) return null
    } else if (earlier.path === path) {
      if (earlier.type === 'create') at = 0
      else if (earlier.type === 'set' && at !== null) at += 1
    }
  }
  return at
}

/** Advice for limits that the leader checks. For all others: write less at a time. */
const adviceAt: Partial<Readonly<Record<keyof Limits, string>>> = {
  maxChildren: 'its parent has as many children as it may; spread them over more parents',
  maxZnodes: 'the tree has as many znodes as it may; delete some, or raise it on every peer',
  maxTreeBytes: 'the tree is as large as it may be; delete something, or raise it on every peer',
  maxDataBytes: 'keep large values elsewhere and their address here',
  maxPathLength: 'use shorter names',
  maxSessionEphemerals: 'spread ephemeral znodes over more sessions',
}

function beyond(limit: keyof Limits): string {
  return `it goes beyond limits.${limit}; ${adviceAt[limit] ?? 'write less at a time'}`
}

/** Cached, because it reads files. */
let memoryAdvice: string | undefined

/** Describes full memory. The leader's limits are unknown here, so show the local ones, which should be the same. */
function beyondMemory(): string {
  if (memoryAdvice !== undefined) return memoryAdvice
  const heap = `--max-old-space-size is ${heapLimitText()} in this process`
  const container = processMemory()?.()
  const here =
    container === undefined
      ? heap
      : `its limit is ${mibText(container.limitBytes)} in this container, and ${heap}`
  memoryAdvice = `the replicas' memory or heap has no capacity for more data (${here}); delete some, or start every peer's process with more`
  return memoryAdvice
}

function reasonOf(refusal: Refusal, type: WriteRequest['type'] | 'check' | undefined): string {
  switch (refusal.code) {
    case 'NO_NODE':
      return type === 'create'
        ? 'its parent does not exist; create that first, or pass parents: true'
        : 'there is no such znode; create it first'
    case 'NODE_EXISTS':
      return 'the znode exists; set it, or create it sequential'
    case 'NOT_EMPTY':
      return 'the znode has children; delete them first, or pass recursive: true'
    case 'NO_CHILDREN_FOR_EPHEMERALS':
      return 'its parent is ephemeral; create it below a persistent znode'
    case 'LIMIT_EXCEEDED':
      return refusal.limit === null ? beyondMemory() : beyond(refusal.limit)
    case 'QUOTA_EXCEEDED':
      return 'a hard quota on it, or on a path above, is used up; delete something below that, or raise it with setQuota'
    case 'NO_AUTH':
      return 'an ACL does not let this session do it; authenticate as one whom it names'
    case 'INVALID_ACL':
      return 'the ACL is empty, has a scheme or an id that cannot be, or names auth while nothing is proved'
    case 'BUSY':
      return 'too much is waiting at the leader; call again once some of it is answered'
    case 'SESSION_EXPIRED':
      return 'the session had expired; open a new one'
    case 'SESSION_CLOSED':
      return 'the session was closed; open a new one'
    case 'UNIMPLEMENTED':
      return 'the server does not know how; znodes with a TTL need extendedTypesEnabled there, containers and stats of what was created version 3.5'
    case 'BAD_ARGUMENT':
      return 'the path is none that this can be done to: the root and /zookeeper stay, and a path begins with /'
    default:
      return `see ${refusal.code} in docs/errors.md`
  }
}
