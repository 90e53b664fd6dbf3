/** Converts ZooKeeper's wire error codes to `CoordinationError`s, with the same messages as in local sessions. */
import {
  CoordinationError,
  errorCodes,
  type ErrorCode,
  type WriteRequest,
} from '@conclave/core/internal'
import {
  authenticationRequired,
  memoryFullError,
  wireErrorName,
  wireErrors,
  type NoAnswer,
} from '@conclave/zookeeper'
import { describeWrite, refusalError } from '../refusals.ts'
import type { SessionLife } from '../session-life.ts'

const codes = new Map<number, ErrorCode>(
  Object.entries(errorCodes).flatMap(([code, kind]) =>
    'wire' in kind ? [[kind.wire, code as ErrorCode] as const] : [],
  ),
)
codes.set(memoryFullError, 'LIMIT_EXCEEDED')
codes.set(wireErrors.throttledOp, 'BUSY')
codes.set(wireErrors.marshallingError, 'BAD_ARGUMENT')
codes.set(wireErrors.ephemeralOnLocalSession, 'UNIMPLEMENTED')
codes.set(wireErrors.sessionClosedRequireSaslAuth, 'NO_AUTH')

/** Returns our code for an error of a server, or `undefined` if the error says nothing about the request. */
export function codeOfWire(error: number): ErrorCode | undefined {
  return codes.get(error)
}

/** Returns true if the znode does not exist for this session: it is deleted, or the session may not read it. */
export function isAbsence(error: number): boolean {
  return error === wireErrors.noNode || error === wireErrors.noAuth
}

/** Returns the error of a refused write. In a transaction, `operation` is the refused one. */
export function writeRefusal(
  error: number,
  request: WriteRequest,
  path: string,
  operation = 0,
): CoordinationError {
  const code = codeOfWire(error)
  if (code === undefined) return unknownOutcome(error, `${request.type} ${path}`, path)
  if (error === wireErrors.sessionClosedRequireSaslAuth) {
    return readRefusal(error, describeWrite(request), path)
  }
  if (code === 'BAD_ARGUMENT') {
    const message = `${describeWrite(request)} was refused at ${path}: ${reasonOf(code)}`
    return new CoordinationError(code, message, { path })
  }
  return refusalError({ code, path, operation, limit: null }, request, null)
}

/** Returns the error of a refused read. */
export function readRefusal(error: number, what: string, path?: string): CoordinationError {
  // For a write, `operationTimeout` means an unknown outcome. A read is safe to retry, so report `BUSY`.
  const code = error === wireErrors.operationTimeout ? 'BUSY' : codeOfWire(error)
  const details = path === undefined ? {} : { path }
  if (code === undefined) return unknownOutcome(error, what, path)
  const isTurnedAway = error === wireErrors.sessionClosedRequireSaslAuth
  const reason = isTurnedAway ? authenticationRequired : reasonOf(code)
  return new CoordinationError(code, `${what} was refused: ${reason}`, details)
}

function reasonOf(code: ErrorCode): string {
  switch (code) {
    case 'NO_NODE':
      return 'there is no such znode; create it first'
    case 'NO_AUTH':
      return 'its ACL does not let this session read it; authenticate as one whom it names'
    case 'BAD_ARGUMENT':
      return 'the path is none that this can be done to, or it is more than the server takes, or the tree is full; correct the path, ask for less at a time, or delete znodes'
    case 'UNIMPLEMENTED':
      return 'the server does not know how, as those before ZooKeeper 3.6; take a later one'
    case 'BUSY':
      return 'the server has too many requests; try again'
    default:
      return `see ${code} in docs/errors.md`
  }
}

/** Returns the error of a call in which the server has failed without a reason, or was too busy. */
function unknownOutcome(error: number, what: string, path: string | undefined): CoordinationError {
  if (error === wireErrors.operationTimeout) {
    const message = `${what} failed: the server was too busy; read to know whether it was applied, then call again`
    return new CoordinationError('TIMEOUT', message, {
      outcome: 'unknown',
      ...(path === undefined ? {} : { path }),
    })
  }
  const name = wireErrorName(error) ?? 'which nobody knows'
  return new CoordinationError(
    'RESULT_LOST',
    `${what} failed: the server answered with ${String(error)}, ${name}; read to know what became of it`,
    { outcome: 'unknown', ...(path === undefined ? {} : { path }) },
  )
}

/** Returns the error of a scan or a watch that was refused or got no answer. */
export function failureOf(
  why: number | NoAnswer | CoordinationError,
  life: SessionLife,
  what: string,
  path: string,
): CoordinationError {
  if (why instanceof CoordinationError) return why
  if (typeof why === 'number') return readRefusal(why, what, path)
  return why === 'over' ? life.errorFor(what) : noAnswer(why, what, false, path)
}

/** Returns the error of a call that got no answer, while the session continues. */
export function noAnswer(
  why: Exclude<NoAnswer, 'over'>,
  what: string,
  isWrite: boolean,
  path: string | undefined,
): CoordinationError {
  const details = path === undefined ? {} : { path }
  if (why === 'too-long' && !isWrite) {
    const message = `${what} failed: the answer is longer than 32 MiB and than maxFrameBytes of connect(); spread the children over more parents, or read less at a time`
    return new CoordinationError('LIMIT_EXCEEDED', message, details)
  }
  const reason =
    why === 'lost'
      ? 'the connection was lost after it was sent, so it may be applied or not; read to know'
      : 'what the server answered cannot be read'
  return new CoordinationError('RESULT_LOST', `${what} failed: ${reason}`, {
    outcome: 'unknown',
    ...details,
  })
}
